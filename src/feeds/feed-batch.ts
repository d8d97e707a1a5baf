/** The batches that `Feed.readBatches` yields, and the iterator that fills them from a reader's windows. */
import { Reading } from '../read/reading.ts';
import { isPromise, type Soon } from '../read/steps.ts';
import { type BatchRecord, ListBatch } from '../record/list-batch.ts';
import type { SkippingWindow } from './skip-removed/skipping-window.ts';
import type { FeedRecord } from './read-options.ts';

/** Records of a feed, in the order of their positions. */
export class FeedBatch<
  Item extends BatchRecord & Pick<FeedRecord, 'position' | 'stream'> = FeedRecord,
> extends ListBatch<Item> {
  /** Position of record 0. */
  readonly firstPosition: number = this.position(0);
  /** One past the position of the last record. A later read that starts here continues after this batch. */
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
  readonly #windows: Reading<SkippingWindow>;
  readonly #take: (window: SkippingWindow | undefined) => FeedBatch | undefined;

  /**
   * `wanted` limits the size of each batch. When a record is taken from a window, the caller is told of the records
   * that it has missed just before that one. So records must not be taken before the caller wants them.
   */
  constructor(windows: Reading<SkippingWindow>, wanted: () => number = () => Infinity) {
    super();
    this.#windows = windows;
    this.#take = (window) => window && takeBatch(window, wanted());
  }

  pull(): Soon<FeedBatch | undefined> {
    const next = this.#windows.pull();
    return isPromise(next) ? next.then(this.#take) : this.#take(next);
  }

  end(): void {
    this.#windows.end();
  }
}

function takeBatch(window: SkippingWindow, most: number): FeedBatch {
  const records: FeedRecord[] = [];
  while (records.length < most && records.length < window.length) records.push(window.record(records.length));
  return new FeedBatch(records, window.isCaughtUp);
}
