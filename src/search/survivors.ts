/** Matches may wait long for their turn. This leaves out those that were trimmed, truncated or deleted meanwhile. */
import { unlessGone } from '../coordinator/unless-gone.ts';
import { FRAME_BYTES_TARGET } from '../limits/limits.ts';
import { withoutLosing } from '../read/lost-objects.ts';
import type { StreamRecord } from '../record/record-batch.ts';
import { lookUpRecord } from '../stream/record-lookup.ts';
import type { Scope } from './scope.ts';
import type { SearchRecord } from './search-options.ts';
import { lookUp, type SearchedStream } from './stretch.ts';

/** Another process may have removed records unannounced. A search asks again after this many polls, about a second. */
const OUTDATED_POLLS = 10;

export class Survivors {
  readonly #scope: Scope;
  readonly #leading: () => SearchedStream[];
  /** The moment before the first record was read. Like the `moment` of an end, it counts `Removals.truncations`. */
  readonly #began: number;
  /** By stream id and epoch, what `#endOf` has found. */
  readonly #ends = new Map<string, { readonly moment: number; readonly offset: number }>();

  /** `leading` returns streams whose turn comes soon. A lookup includes them, which saves a request for each. */
  constructor(scope: Scope, leading: () => SearchedStream[]) {
    this.#scope = scope;
    this.#leading = leading;
    this.#began = scope.context.removals.truncations.now();
  }

  /** Returns the records that still exist. `streams` has the stream of each record. */
  async among(records: readonly SearchRecord[], streams: readonly SearchedStream[]): Promise<SearchRecord[]> {
    const { truncations } = this.#scope.context.removals;
    if (streams.some((stream) => this.#isOutdated(stream))) {
      const outdated = [...new Set([...streams, ...this.#leading()])].filter((stream) => this.#isOutdated(stream));
      const ranges = outdated.map((stream) => ({ stream, from: 0, to: Infinity }));
      await lookUp(this.#scope, ranges, 1);
    }
    const survivors: SearchRecord[] = [];
    for (let at = 0; at < records.length; at += 1) {
      const record = records[at] as SearchRecord;
      const stream = streams[at] as SearchedStream;
      if (record.offset < stream.logStart) continue;
      const isTruncated = truncations.hasChangedSince(stream.streamId, this.#began);
      if (!isTruncated || record.offset < (await this.#endOf(stream, record.epoch))) survivors.push(record);
    }
    return survivors;
  }

  /** Whether the stream's log start must be looked up again. */
  #isOutdated({ streamId, trimsSeen, pollsSeen }: SearchedStream): boolean {
    const { count, own, trims } = this.#scope.context.removals;
    return count - own - pollsSeen >= OUTDATED_POLLS || trims.hasChangedSince(streamId, trimsSeen);
  }

  /**
   * The offset from which truncations have removed the stream's records of this epoch. A store forgets the truncations
   * of a stream that nobody has open, and a read-only one may never have seen them. But epochs ascend with the offsets,
   * so this bisects the stream for its first record of a later epoch. A gap can only make the result too high.
   */
  async #endOf(stream: SearchedStream, epoch: number): Promise<number> {
    const { context } = this.#scope;
    const { truncations } = context.removals;
    const name = `${stream.streamId} ${epoch}`;
    const known = this.#ends.get(name);
    if (known !== undefined && !truncations.hasChangedSince(stream.streamId, known.moment)) return known.offset;
    const moment = truncations.now();
    const range = { stream, from: 0, to: Infinity };
    while (range.to === Infinity && range.from !== Infinity) await lookUp(this.#scope, [range], 1);
    while (range.from < range.to) {
      const middle = Math.floor((range.from + range.to) / 2);
      const find = (): Promise<StreamRecord | undefined> => lookUpRecord(context, stream, middle, find);
      const record = await unlessGone(withoutLosing(context.coordinator, find), undefined);
      if (record !== undefined && record.epoch > epoch) range.to = middle;
      else range.from = middle + 1;
      await this.#scope.pause(FRAME_BYTES_TARGET);
    }
    this.#ends.set(name, { moment, offset: range.to });
    return range.to;
  }
}
