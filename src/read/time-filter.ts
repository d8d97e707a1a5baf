/** The options `since`, `until`, `key` and `where` of one reading: which records it wants, and what it has spent on the others. */
import type { TimeRange } from '../record/frame-times.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import type { RecordContent } from '../record/record-walk.ts';
import { ContentFilter } from '../text/content-filter.ts';
import { timestampOf } from '../units/values.ts';
import type { FilterOptions } from './read-options.ts';

export function hasFilter({ since, until, key, where }: FilterOptions): boolean {
  return since !== undefined || until !== undefined || key !== undefined || where !== undefined;
}

export class TimeFilter {
  readonly since: number;
  readonly until: number;
  /** A time in `from` is found among all records, so nothing with this time or a later one may be skipped. */
  sought: number = Infinity;
  /** Bytes that were decoded and dropped, and a charge for each look at time bounds. */
  passedBytes: number = 0;
  readonly #content: ContentFilter | undefined;

  constructor(since: number, until: number, content?: ContentFilter) {
    this.#content = content;
    this.since = since;
    this.until = until;
  }

  /** `undefined` for a reading without a filter. */
  static of(options: FilterOptions): TimeFilter | undefined {
    if (!hasFilter(options)) return undefined;
    const { since, until } = options;
    return new TimeFilter(
      since === undefined ? -Infinity : timestampOf(since),
      until === undefined ? Infinity : timestampOf(until),
      ContentFilter.of(options),
    );
  }

  /** Whether it wants every time within these bounds. */
  covers({ firstTimestamp, lastTimestamp }: TimeRange): boolean {
    return firstTimestamp >= this.since && lastTimestamp < this.until;
  }

  /** Whether records within these bounds have to be read. */
  needs({ firstTimestamp, lastTimestamp }: TimeRange): boolean {
    if (lastTimestamp === -Infinity) return false;
    const first = Math.max(firstTimestamp, this.since);
    return (first <= lastTimestamp && first < this.until) || lastTimestamp >= this.sought;
  }

  /** For a record that is in no batch. */
  admits(view: DataView, record: RecordContent): boolean {
    return this.includes(record.timestamp) && this.#content?.includes(view, record) !== false;
  }

  /** The matching records of a forward batch. */
  apply(batch: RecordBatch): RecordBatch {
    const timely = batch.between(this.since, this.until);
    const matches = this.#content?.apply(timely) ?? timely;
    if (matches !== batch) this.passedBytes += batch.frameBytes * (1 - matches.length / batch.length);
    return matches;
  }
}
