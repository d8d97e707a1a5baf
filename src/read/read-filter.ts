/** The `since`, `until`, `key` and `where` of a reading: what it wants, and what it has spent on other records. */
import { ABSENT } from '../record/frame-format.ts';
import type { TimeRange } from '../record/frame-times.ts';
import { headerCount, innerKeyBytes, KEY_PREFIX_BYTES, keyFieldBytes } from '../record/header-format.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import { keyBytes } from '../record/record-input.ts';
import { contentBytes, type RecordContent } from '../record/record-walk.ts';
import { FieldConditions, type Where } from '../text/content-filter.ts';
import { boundOf } from '../units/place.ts';
import { checkTimeUnit } from '../units/seconds.ts';
import type { BoundInput } from '../units/values.ts';

/** Which records a read returns. `limit` counts those that match. */
export interface FilterOptions {
  /**
   * Only records with this timestamp or a later one, wherever they lie between `from` and `to`. A number from 1e9 to
   * below 1e10 looks like seconds, and is refused. Default no bound.
   */
  readonly since?: BoundInput;
  /**
   * Only records with an earlier timestamp than this; otherwise as `since`. It does not end a reading with `follow`,
   * because such a record may still be appended. Default no bound.
   */
  readonly until?: BoundInput;
  /** Only records with this key, tombstones too; with `null`, only those without a key. Default all. */
  readonly key?: string | Uint8Array | null | undefined;
  /**
   * Only records whose value is a JSON object with these fields, such as `{ city: ['Oslo', 'Bern'], 'user.id': 7 }`.
   * They are compared as by `===` after `JSON.parse`, and a missing field equals nothing. Default all.
   */
  readonly where?: Where | undefined;
}

export const FILTER_OPTIONS: readonly (keyof FilterOptions)[] = ['since', 'until', 'key', 'where'];

export function hasFilter({ since, until, key, where }: FilterOptions): boolean {
  return since !== undefined || until !== undefined || key !== undefined || where !== undefined;
}

/** For the options of a caller. Throws `ERR_MILLRACE_INVALID_ARGUMENT` naming the option. */
export function checkFilter(options: FilterOptions): void {
  checkTimeUnit('since', options.since);
  checkTimeUnit('until', options.until);
  ReadFilter.of(options);
}

export class ReadFilter {
  readonly since: number;
  readonly until: number;
  /** A time in `from` is found among all records, so nothing with this time or a later one may be skipped. */
  sought: number = Infinity;
  /** Bytes that were decoded and dropped, and a charge for each look at time bounds. */
  passedBytes: number = 0;
  /** Whether it asks for more than times. No index tells where such records lie. */
  readonly isByContent: boolean;
  readonly #key: Uint8Array | null | undefined;
  readonly #where: FieldConditions | undefined;

  private constructor({ since, until, key, where }: FilterOptions) {
    this.since = since === undefined ? -Infinity : boundOf(since, 'since');
    this.until = until === undefined ? Infinity : boundOf(until, 'until');
    this.isByContent = key !== undefined || where !== undefined;
    const bytes = key === undefined ? undefined : keyBytes(key);
    this.#key = bytes && Buffer.from(bytes);
    this.#where = where === undefined ? undefined : new FieldConditions(where);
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
    const { timestamp, contentAt, keyWord } = record;
    if (timestamp < this.since || timestamp >= this.until) return false;
    if (!this.isByContent) return true;
    const content = Buffer.from(view.buffer, view.byteOffset + contentAt, contentBytes(record));
    const hasKey =
      headerCount(keyWord) > 0
        ? this.#isKey(content, KEY_PREFIX_BYTES, innerKeyBytes(view, contentAt))
        : this.#isKey(content, 0, keyWord === ABSENT ? -1 : keyWord);
    return hasKey && (this.#where?.includes(content.subarray(keyFieldBytes(keyWord))) ?? true);
  }

  /** The matching records of a forward batch. */
  apply(batch: RecordBatch): RecordBatch {
    const timely = this.since > -Infinity || this.until < Infinity ? batch.between(this.since, this.until) : batch;
    const keyed = this.#key === undefined ? timely : this.#withKey(timely);
    const matches = this.#where?.apply(keyed) ?? keyed;
    if (matches !== batch) this.passedBytes += batch.frameBytes * (1 - matches.length / batch.length);
    return matches;
  }

  #withKey(batch: RecordBatch): RecordBatch {
    const matches: number[] = [];
    for (let cursor = batch.cursor(), index = 0; cursor.next(); index += 1)
      if (this.#isKey(cursor.bytes, cursor.keyAt, cursor.keyBytes)) matches.push(index);
    return batch.pick(matches);
  }

  /** A `length` of -1 stands for no key. */
  #isKey(bytes: Buffer, at: number, length: number): boolean {
    const key = this.#key;
    if (key === undefined || key === null) return key === undefined || length < 0;
    if (length !== key.length) return false;
    // From the end, where keys with a common prefix differ. A call of `compare` costs more than most keys do.
    for (let index = length - 1; index >= 0; index -= 1) if (bytes[at + index] !== key[index]) return false;
    return true;
  }
}
