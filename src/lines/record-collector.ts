/** Keeps the records of an input in memory, to be appended all at once or not at all. */
import { MillraceError } from '../errors/millrace-error.ts';
import { LINE_BYTES_DEFAULT } from '../limits/limits.ts';
import { PackedValues } from '../record/packed-values.ts';
import { exactValueRoom, isBareValue, type RecordInput } from '../record/record-input.ts';
import type { AppendTarget } from './bounded-appender.ts';

/** Records and headers together. Their objects take memory that the size of an input says little about. */
export const ITEMS_MAX = 500_000;
/** About what the objects and views of one take. */
const ITEM_BYTES = 256;

export class RecordCollector implements AppendTarget {
  readonly records: RecordInput[] = [];
  readonly #maxBytes: number;
  #bytes = 0;
  #items = 0;

  /** `maxBytes` is of keys, values and headers together. */
  constructor(maxBytes: number = LINE_BYTES_DEFAULT) {
    this.#maxBytes = maxBytes;
  }

  /** The memory that the records take beside their bytes. */
  get objectBytes(): number {
    return this.#items * ITEM_BYTES;
  }

  /** Resolves with the index of the first. Throws `ERR_MILLRACE_BATCH_TOO_LARGE`. */
  appendOrThrow(records: readonly RecordInput[] | PackedValues): Promise<number> {
    const first = this.records.length;
    for (const record of records instanceof PackedValues ? records.kept().values() : records) {
      const { value, key = null, headers: given } = isBareValue(record) ? { value: record } : record;
      const headers = given ?? [];
      this.#bytes += exactValueRoom(value) + exactValueRoom(key);
      for (const [name, content] of headers) this.#bytes += exactValueRoom(name) + exactValueRoom(content);
      this.#items += 1 + headers.length;
      if (this.#items > ITEMS_MAX) throw tooMany('records and headers', ITEMS_MAX);
      if (this.#bytes > this.#maxBytes) throw this.#tooLarge();
      this.records.push(record);
    }
    return Promise.resolve(first);
  }

  #tooLarge(): MillraceError {
    return new MillraceError(
      'ERR_MILLRACE_BATCH_TOO_LARGE',
      `input that is stored atomically must have at most ${this.#maxBytes} bytes: split it`,
      { details: { bytes: this.#bytes, maxBatchBytes: this.#maxBytes } },
    );
  }
}

/** `what` is in the plural. */
export function tooMany(what: string, maxCount: number): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_BATCH_TOO_LARGE',
    `input that is stored atomically must have at most ${maxCount} ${what}: split it`,
    { details: { maxCount } },
  );
}
