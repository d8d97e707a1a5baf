/** The `since`, `until`, `key` and `where` of a reading: what it wants, and what it has spent on other records. */
import type { TimeRange } from '../record/frame-times.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import type { RecordContent } from '../record/record-walk.ts';
import { ContentFilter, type ContentOptions } from '../text/content-filter.ts';
import { type TimeInput, timestampOf } from '../units/values.ts';

/** Which records a read returns. `limit` counts those that match. */
export interface FilterOptions extends ContentOptions {
  /** Only records with this timestamp or a later one, wherever they lie between `from` and `to`. Default no bound. */
  readonly since?: TimeInput;
  /**
   * Only records with an earlier timestamp than this; otherwise as `since`. It does not end a reading with `follow`,
   * because such a record may still be appended. Default no bound.
   */
  readonly until?: TimeInput;
}

export const FILTER_OPTIONS: readonly (keyof FilterOptions)[] = ['since', 'until', 'key', 'where'];

export function hasFilter({ since, until, key, where }: FilterOptions): boolean {
  return since !== undefined || until !== undefined || key !== undefined || where !== undefined;
}

export class ReadFilter {
  readonly since: number;
  readonly until: number;
  /** A time in `from` is found among all records, so nothing with this time or a later one may be skipped. */
  sought: number = Infinity;
  /** Bytes that were decoded and dropped, and a charge for each look at time bounds. */
  passedBytes: number = 0;
  readonly #content: ContentFilter | undefined;

  private constructor(options: FilterOptions) {
    const { since, until } = options;
    this.since = since === undefined ? -Infinity : timestampOf(since, 'since');
    this.until = until === undefined ? Infinity : timestampOf(until, 'until');
    this.#content = ContentFilter.of(options);
  }

  /** `undefined` for a reading without a filter. Throws `ERR_MILLRACE_INVALID_ARGUMENT` naming the option. */
  static of(options: FilterOptions): ReadFilter | undefined {
    return hasFilter(options) ? new ReadFilter(options) : undefined;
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
    return (
      record.timestamp >= this.since && record.timestamp < this.until && this.#content?.includes(view, record) !== false
    );
  }

  /** The matching records of a forward batch. */
  apply(batch: RecordBatch): RecordBatch {
    const timely = batch.between(this.since, this.until);
    const matches = this.#content?.apply(timely) ?? timely;
    if (matches !== batch) this.passedBytes += batch.frameBytes * (1 - matches.length / batch.length);
    return matches;
  }
}
