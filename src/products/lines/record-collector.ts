/** Keeps the records of an input in memory, to be appended all at once or not at all. */
import { MillraceError } from '../../errors/millrace-error.ts';
import { StagedRecords } from '../../internal.ts';
import { LINE_BYTES_DEFAULT } from '../../limits/limits.ts';
import { type AppendTarget, listOf, type Records } from './bounded-appender.ts';

/** Records and headers together. They are placed without a pause, and an input's size says little about how many. */
export const ITEMS_MAX = 500_000;

export class RecordCollector implements AppendTarget {
  readonly records: StagedRecords = new StagedRecords(0);
  readonly #maxBytes: number;

  /** `maxBytes` is of keys, values and headers together. */
  constructor(maxBytes: number = LINE_BYTES_DEFAULT) {
    this.#maxBytes = maxBytes;
  }

  /** Resolves with the index of the first. Throws `ERR_MILLRACE_BATCH_TOO_LARGE`. */
  appendOrThrow(records: Records): Promise<number> {
    const all = this.records;
    const first = all.length;
    const isStaged = records instanceof StagedRecords;
    const items = records.length + (isStaged ? records.headers : 0);
    if (this.#excess(items, isStaged ? records.userBytes : records.valueBytes) === undefined) all.addAll(records);
    else {
      // The error tells of the first record beyond the limit, however the input was chunked.
      for (const record of listOf(records)) {
        all.push(record);
        const error = this.#excess(0, 0);
        if (error !== undefined) throw error;
      }
    }
    return Promise.resolve(first);
  }

  /** The error, if there were so many more items and bytes. */
  #excess(items: number, more: number): MillraceError | undefined {
    const { length, headers, userBytes } = this.records;
    const bytes = userBytes + more;
    if (length + headers + items > ITEMS_MAX) return tooMany('records and headers', ITEMS_MAX);
    if (bytes <= this.#maxBytes) return undefined;
    return new MillraceError(
      'ERR_MILLRACE_BATCH_TOO_LARGE',
      `input that is stored atomically must have at most ${this.#maxBytes} bytes: split it`,
      { details: { bytes, maxBatchBytes: this.#maxBytes } },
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
