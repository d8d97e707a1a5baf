/** Applies the filter of a read, and counts the bytes read that did not match. */
import { ABSENT } from '../record/frame-format.ts';
import type { TimeRange } from '../record/frame-times.ts';
import { headerCount, innerKeyBytes, KEY_PREFIX_BYTES, keyFieldBytes } from '../record/header-format.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import { keyBytes } from '../record/record-input.ts';
import { contentBytes, type RecordContent } from '../record/record-walk.ts';
import { ContentFilter, type Where } from '../text/content-filter.ts';
import { boundOf } from '../units/place.ts';
import { checkTimeUnit } from '../units/seconds.ts';
import type { BoundInput } from '../units/values.ts';

/** Which records a read returns. The read's `limit` on the number of records counts only those that match. */
export interface FilterOptions {
  /**
   * Only records with this timestamp or a later one, wherever they lie in the range of offsets that is read. A number
   * is milliseconds since 1970. One from 1e9 to below 1e10 looks like seconds, and is refused. Default no bound.
   */
  readonly since?: BoundInput;
  /**
   * Only records with an earlier timestamp than this, which takes the same forms as `since`. It does not end a read
   * that follows the stream, because a record with an earlier timestamp may still be appended. Default no bound.
   */
  readonly until?: BoundInput;
  /** Only records with this key, tombstones too; with `null`, only those without a key. Default all. */
  readonly key?: string | Uint8Array | null | undefined;
  /**
   * Only records whose value is a JSON object with fields that meet all of these conditions, such as
   * `{ city: ['Oslo', 'Bern'], 'user.id': 7, level: { gte: 50 } }`. Default all.
   */
  readonly where?: Where | undefined;
  /**
   * Only records whose value has this text, or all of these texts, as it is stored or once its JSON escapes are
   * decoded. The value need not be JSON. Letter case counts. Default all.
   */
  readonly contains?: string | readonly string[] | undefined;
}

/** Code that passes a filter on, or asks whether there is one, goes by this list. */
export const FILTER_OPTIONS: readonly (keyof FilterOptions)[] = ['since', 'until', 'key', 'where', 'contains'];

export function hasFilter(options: FilterOptions): boolean {
  return FILTER_OPTIONS.some((name) => options[name] !== undefined);
}

/** Whether the filter looks at more than times. */
export function hasContentFilter(options: FilterOptions): boolean {
  return FILTER_OPTIONS.some((name) => name !== 'since' && name !== 'until' && options[name] !== undefined);
}

/** Returns only the filter of a read's options, to pass it on to another read. */
export function filterIn(options: FilterOptions): FilterOptions {
  return Object.fromEntries(FILTER_OPTIONS.map((name) => [name, options[name]]));
}

/** Validates the filter in a caller's options. Throws `ERR_MILLRACE_INVALID_ARGUMENT` naming the option. */
export function checkFilter(options: FilterOptions): void {
  checkTimeUnit('since', options.since);
  checkTimeUnit('until', options.until);
  ReadFilter.of(options);
}

export class ReadFilter {
  /** A search narrows these bounds while it runs, as it learns which times it can still use. */
  since: number;
  until: number;
  /**
   * If the read starts at a time, this is that time until the cursor has found the first record at or after it, and
   * otherwise `Infinity`. That record need not match the filter, so no run or chunk that reaches this time may be
   * skipped.
   */
  sought: number = Infinity;
  /**
   * The bytes that were read and did not match, including those of Bloom chunks, plus a fixed amount for each run that
   * was skipped unread.
   */
  passedBytes: number = 0;
  /** Whether the filter looks at keys or values, and not only at times. */
  readonly isByContent: boolean;
  /** The key that a record must have. It is `null` if a record must have no key, and `undefined` if any will do. */
  readonly key: Uint8Array | null | undefined;
  /**
   * One list for each condition that only strings can meet. A record matches only if it has a string of each list as a
   * JSON value, at any depth and once its escapes are decoded. No record matches if a list is empty.
   */
  readonly requiredStrings: readonly (readonly string[])[];
  readonly #content: ContentFilter | undefined;

  /** Without any option it passes every record. Throws as `of` does. */
  constructor(options: FilterOptions) {
    const { since, until, key } = options;
    this.since = since === undefined ? -Infinity : boundOf(since, 'since');
    this.until = until === undefined ? Infinity : boundOf(until, 'until');
    const bytes = key === undefined ? undefined : keyBytes(key);
    this.key = bytes && Buffer.from(bytes);
    this.#content = ContentFilter.of(options.where, options.contains);
    this.isByContent = key !== undefined || this.#content !== undefined;
    this.requiredStrings = this.#content?.requiredStrings ?? [];
  }

  /** Returns `undefined` if the options have no filter. Throws `ERR_MILLRACE_INVALID_ARGUMENT` naming a bad option. */
  static of(options: FilterOptions): ReadFilter | undefined {
    return hasFilter(options) ? new ReadFilter(options) : undefined;
  }

  /** Whether every timestamp within these bounds passes `since` and `until`. */
  covers({ firstTimestamp, lastTimestamp }: TimeRange): boolean {
    return firstTimestamp >= this.since && lastTimestamp < this.until;
  }

  /** Whether a run or chunk with these time bounds must be read, because it may hold a match or reaches `sought`. */
  needs({ firstTimestamp, lastTimestamp }: TimeRange): boolean {
    if (lastTimestamp === -Infinity) return false;
    const first = Math.max(firstTimestamp, this.since);
    return (first <= lastTimestamp && first < this.until) || lastTimestamp >= this.sought;
  }

  /** Whether one encoded record matches. Feeds use this, because they keep single records, not batches. */
  admits(view: DataView, record: RecordContent): boolean {
    const { timestamp, contentAt, keyWord } = record;
    if (timestamp < this.since || timestamp >= this.until) return false;
    if (!this.isByContent) return true;
    const content = Buffer.from(view.buffer, view.byteOffset + contentAt, contentBytes(record));
    const hasKey =
      headerCount(keyWord) > 0
        ? this.#isKey(content, KEY_PREFIX_BYTES, innerKeyBytes(view, contentAt))
        : this.#isKey(content, 0, keyWord === ABSENT ? -1 : keyWord);
    if (!hasKey || this.#content === undefined) return hasKey;
    return record.valueBytes >= 0 && this.#content.includes(content.subarray(keyFieldBytes(keyWord)));
  }

  /** Returns the matching records of a batch, which must be in ascending order. */
  apply(batch: RecordBatch): RecordBatch {
    const timely = this.since > -Infinity || this.until < Infinity ? batch.between(this.since, this.until) : batch;
    const keyed = this.key === undefined ? timely : this.#withKey(timely);
    const matches = this.#content?.apply(keyed) ?? keyed;
    if (matches !== batch) this.passedBytes += batch.frameBytes * (1 - matches.length / batch.length);
    return matches;
  }

  #withKey(batch: RecordBatch): RecordBatch {
    const matches: number[] = [];
    for (let cursor = batch.cursor(), index = 0; cursor.next(); index += 1)
      if (this.#isKey(cursor.bytes, cursor.keyAt, cursor.keyBytes)) matches.push(index);
    return batch.pick(matches);
  }

  /** Whether the `length` bytes at `at` pass the filter's `key`. A `length` of -1 stands for a record without a key. */
  #isKey(bytes: Buffer, at: number, length: number): boolean {
    const key = this.key;
    if (key === undefined || key === null) return key === undefined || length < 0;
    if (length !== key.length) return false;
    // The loop starts at the end, where keys with a common prefix differ. For most keys the loop is faster than a call
    // of `Buffer.compare`.
    for (let index = length - 1; index >= 0; index -= 1) if (bytes[at + index] !== key[index]) return false;
    return true;
  }
}
