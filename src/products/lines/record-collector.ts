/** Keeps the records of an input in memory, to be appended all at once or not at all. */
import { MillraceError } from '../../errors/millrace-error.ts';
import type { RecordInput } from '../../index.ts';
import { isBareValue, PackedValues, RecordSpool } from '../../internal.ts';
import { LINE_BYTES_DEFAULT } from '../../limits/limits.ts';
import type { AppendTarget } from './bounded-appender.ts';

/** Records and headers together. They are placed without a pause, and an input's size says little about how many. */
export const ITEMS_MAX = 500_000;

export class RecordCollector implements AppendTarget {
  readonly records: RecordSpool = new RecordSpool();
  readonly #maxBytes: number;
  #bytes = 0;
  #items = 0;

  /** `maxBytes` is of keys, values and headers together. */
  constructor(maxBytes: number = LINE_BYTES_DEFAULT) {
    this.#maxBytes = maxBytes;
  }

  /** Resolves with the index of the first. Throws `ERR_MILLRACE_BATCH_TOO_LARGE`. */
  appendOrThrow(records: readonly RecordInput[] | PackedValues): Promise<number> {
    const first = this.records.length;
    for (const record of records instanceof PackedValues ? records.values() : records) {
      this.#bytes += this.records.push(record);
      this.#items += 1 + (isBareValue(record) ? 0 : (record.headers?.length ?? 0));
      if (this.#items > ITEMS_MAX) throw tooMany('records and headers', ITEMS_MAX);
      if (this.#bytes > this.#maxBytes) throw this.#tooLarge();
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
