/** A batch of records that are objects already, with the accessors of `RecordBatch`. */
import { invalid, shown } from '../errors/argument-checks.ts';

/** A record with parsed or unparsed content. */
export type BatchRecord = Readonly<
  Record<'offset' | 'timestamp' | 'epoch', number> & Record<'key' | 'value' | 'headers', unknown>
>;

/** What the batches of feeds and of JSON views have in common. Their records stay valid. */
export class ListBatch<Item extends BatchRecord> implements Iterable<Item> {
  readonly #records: readonly Item[];
  /** Number of records, at least 1. */
  readonly length: number;
  /** Whether it reaches the end that its stream or feed had when the reader last looked. */
  readonly caughtUp: boolean;

  /** @internal */
  constructor(records: readonly Item[], caughtUp: boolean) {
    this.#records = records;
    this.length = records.length;
    this.caughtUp = caughtUp;
  }

  /** Record `index`, 0 <= index < length. Throws `ERR_MILLRACE_INVALID_ARGUMENT` otherwise, as all that take one. */
  record(index: number): Item {
    const record = Number.isInteger(index) ? this.#records[index] : undefined;
    if (record === undefined) throw invalid(`there is no record ${shown(index)} in a batch of ${this.length}`);
    return record;
  }

  /** Offset of record `index`. */
  offset(index: number): number {
    return this.record(index).offset;
  }

  /** Timestamp of record `index`. */
  timestamp(index: number): number {
    return this.record(index).timestamp;
  }

  /** Epoch of record `index`. */
  epoch(index: number): number {
    return this.record(index).epoch;
  }

  /** Value of record `index`. */
  value(index: number): Item['value'] {
    return this.record(index).value;
  }

  /** Key of record `index`. */
  key(index: number): Item['key'] {
    return this.record(index).key;
  }

  /** Headers of record `index`. */
  headers(index: number): Item['headers'] {
    return this.record(index).headers;
  }

  /** Record by record. */
  [Symbol.iterator](): Iterator<Item> {
    return this.#records[Symbol.iterator]();
  }
}
