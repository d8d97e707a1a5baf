/** The options `since` and `until` of one reading: which records it wants, and what it has spent on the others. */
import type { TimeRange } from '../record/frame-times.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import { timestampOf } from '../units/values.ts';
import type { ReadOptions } from './read-options.ts';

export type TimeOptions = Pick<ReadOptions, 'since' | 'until'>;

export function hasTimeFilter({ since, until }: TimeOptions): boolean {
  return since !== undefined || until !== undefined;
}

export class TimeFilter {
  readonly since: number;
  readonly until: number;
  /** A time in `from` is found among all records, so nothing with this time or a later one may be skipped. */
  sought: number = Infinity;
  /** Bytes that were decoded and dropped, and a charge for each look at time bounds. */
  passedBytes: number = 0;

  constructor(since: number, until: number) {
    this.since = since;
    this.until = until;
  }

  /** `undefined` for a reading without a filter. */
  static of(options: TimeOptions): TimeFilter | undefined {
    if (!hasTimeFilter(options)) return undefined;
    const { since, until } = options;
    return new TimeFilter(
      since === undefined ? -Infinity : timestampOf(since),
      until === undefined ? Infinity : timestampOf(until),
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

  /** The matching records of a forward batch. */
  apply(batch: RecordBatch): RecordBatch {
    const matches = batch.between(this.since, this.until);
    if (matches !== batch) this.passedBytes += batch.frameBytes * (1 - matches.length / batch.length);
    return matches;
  }
}
