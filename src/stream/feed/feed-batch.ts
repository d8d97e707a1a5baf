/** A feed, batch by batch. */
import { Reading } from '../../read/reading.ts';
import { isPromise, type Soon } from '../../read/steps.ts';
import { type BatchRecord, ListBatch } from '../../record/list-batch.ts';
import type { FeedWindow } from './feed-window.ts';
import type { FeedRecord } from './read-options.ts';

/** Records of a feed, in the order of their positions. */
export class FeedBatch<
  Item extends BatchRecord & Pick<FeedRecord, 'position' | 'stream'> = FeedRecord,
> extends ListBatch<Item> {
  /** Position of record 0. */
  readonly firstPosition: number = this.position(0);
  /** The `from` at which reading goes on: one past the position of the last record. */
  readonly nextPosition: number = this.position(this.length - 1) + 1;

  /** Position of record `index`. */
  position(index: number): number {
    return this.record(index).position;
  }

  /** Name of the stream of record `index`. */
  stream(index: number): string {
    return this.record(index).stream;
  }
}

/** @internal */
export class FeedBatches extends Reading<FeedBatch> {
  readonly #windows: Reading<FeedWindow>;

  constructor(windows: Reading<FeedWindow>) {
    super();
    this.#windows = windows;
  }

  pull(): Soon<FeedBatch | undefined> {
    const next = this.#windows.pull();
    return isPromise(next) ? next.then(takeBatch) : takeBatch(next);
  }

  end(): void {
    this.#windows.end();
  }
}

function takeBatch(window: FeedWindow | undefined): FeedBatch | undefined {
  if (window === undefined) return undefined;
  const records: FeedRecord[] = [];
  while (records.length < window.length) records.push(window.record(records.length));
  return new FeedBatch(records, window.isCaughtUp);
}
