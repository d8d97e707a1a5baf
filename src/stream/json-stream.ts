/** A stream whose values are JSON: objects go in and come out, and the bytes between are those of the stream. */
import type { AppendCondition } from '../append/expected-offset.ts';
import { invalid } from '../errors/argument-checks.ts';
import { takeNoOptions } from '../errors/ignored-options.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { copyOptions } from '../errors/option-names.ts';
import { NO_HEADERS } from '../record/header-format.ts';
import type { StreamRecord } from '../record/record-batch.ts';
import type { AppendOptions, RecordInput } from '../record/record-input.ts';
import type { Publisher } from '../tracking/publisher.ts';
import type { AppendControl } from './append-control.ts';
import { endable } from '../read/endable.ts';
import { checkReadOptions, READ_OPTIONS, type ReadOptions } from '../read/read-options.ts';
import type { StreamInfo } from '../read/stream-info.ts';
import { type JsonInput, jsonInputs, storedValue } from './json-input.ts';
import { JsonPublisher } from './json-publisher.ts';

/** A record whose value was parsed. `null` values are tombstones. */
export interface JsonRecord<T> extends Omit<StreamRecord, 'value' | 'key' | 'headers'> {
  /** The key as text; `null` without one. */
  readonly key: string | null;
  /** In order, with their values as UTF-8 text. Read binary ones through the `Stream`. */
  readonly headers: readonly [name: string, value: string | null][];
  /** The parsed value; `null` marks a tombstone. */
  readonly value: T | null;
}

/** How the JSON view is read. */
export interface JsonReadOptions extends ReadOptions {
  /**
   * At a record that is not valid JSON, `error` (default) ends the reading with `ERR_MILLRACE_INVALID_ARGUMENT`, and
   * `skip` goes on. A function is called with the unparsed record and awaited, and the reading goes on unless it
   * throws. Skipped records do not count towards `limit`.
   */
  readonly onInvalid?: 'error' | 'skip' | ((record: StreamRecord, error: MillraceError) => unknown);
}

/** What it needs of a stream. */
export interface JsonTarget {
  append(value: string | null, options?: AppendOptions & AppendCondition & AppendControl): Promise<number>;
  appendMany(records: readonly RecordInput[], options?: AppendCondition & AppendControl): Promise<number>;
  read(options?: ReadOptions): AsyncIterableIterator<StreamRecord>;
  get(offset: number): Promise<StreamRecord | undefined>;
  info(): Promise<StreamInfo>;
  storeOffset(reference: string, offset: number, options?: { readonly durable?: boolean }): Promise<void>;
  queryOffset(reference: string): Promise<number | undefined>;
  publisher(reference: string): Publisher;
}

/**
 * The JSON view of a stream, by `stream.json<Order>()`. The type is what the caller says it is: values are parsed, not
 * checked. Reading a record that is no JSON throws `ERR_MILLRACE_INVALID_ARGUMENT` with its offset.
 */
export class JsonStream<T> {
  readonly #stream: JsonTarget;

  static {
    takeNoOptions('stream', this.prototype, ['get', 'info', 'queryOffset', 'publisher']);
  }

  /** @internal */
  constructor(stream: JsonTarget) {
    this.#stream = stream;
  }

  /** @internal */
  get target(): JsonTarget {
    return this.#stream;
  }

  /** As `Stream.append`. A `null` value is the JSON text `null`; `TOMBSTONE` writes a tombstone. */
  async append(value: T, options?: AppendOptions & AppendCondition & AppendControl): Promise<number> {
    return this.#stream.append(storedValue(value, options), options);
  }

  /** As `Stream.appendMany`, of records with a value and, where given, a key, headers and a timestamp. */
  async appendMany(records: readonly JsonInput<T>[], options?: AppendCondition & AppendControl): Promise<number> {
    return this.#stream.appendMany(jsonInputs(records), options);
  }

  /** As `Stream.read`. */
  read(options?: JsonReadOptions): AsyncGenerator<JsonRecord<T>, undefined> {
    let records: AsyncIterableIterator<StreamRecord> | undefined;
    const read: Read = (plain) => (records = this.#stream.read(plain));
    const maySkip = typeof options === 'object' && options !== null && 'onInvalid' in options;
    const generator = maySkip ? validRecords<T>(read, options) : parsedRecords<T>(read, options);
    return options?.follow === true ? endable(generator, () => records?.return?.()) : generator;
  }

  /** As `Stream.get`. */
  async get(offset: number): Promise<JsonRecord<T> | undefined> {
    const record = await this.#stream.get(offset);
    return record && parsed<T>(record);
  }

  /** As `Stream.storeOffset`. */
  storeOffset(reference: string, offset: number, options?: { readonly durable?: boolean }): Promise<void> {
    return this.#stream.storeOffset(reference, offset, options);
  }

  /** As `Stream.queryOffset`. */
  queryOffset(reference: string): Promise<number | undefined> {
    return this.#stream.queryOffset(reference);
  }

  /** As `Stream.publisher`, for JSON values. */
  publisher(reference: string): JsonPublisher<T> {
    return new JsonPublisher(this.#stream.publisher(reference));
  }

  /** As `Stream.info`. */
  info(): Promise<StreamInfo> {
    return this.#stream.info();
  }
}

type Read = (options?: ReadOptions) => AsyncIterable<StreamRecord>;

async function* parsedRecords<T>(read: Read, options?: ReadOptions): AsyncGenerator<JsonRecord<T>, undefined> {
  for await (const record of read(options)) yield parsed<T>(record);
}

async function* validRecords<T>(read: Read, given: JsonReadOptions): AsyncGenerator<JsonRecord<T>, undefined> {
  const { onInvalid = 'error', ...options } = copyOptions(given, [...READ_OPTIONS, 'onInvalid']);
  if (onInvalid !== 'error' && onInvalid !== 'skip' && typeof onInvalid !== 'function') {
    throw invalid("option onInvalid must be 'error', 'skip' or a function");
  }
  if (onInvalid === 'error' || options.limit === 0) return yield* parsedRecords<T>(read, options);
  checkReadOptions(options);
  let left = options.limit ?? Infinity;
  for await (const record of read({ ...options, limit: Infinity })) {
    let valid: JsonRecord<T>;
    try {
      valid = parsed<T>(record);
    } catch (error) {
      if (!(error instanceof MillraceError)) throw error;
      if (onInvalid !== 'skip') await onInvalid(record, error);
      continue;
    }
    yield valid;
    if (--left === 0) break;
  }
  return undefined;
}

function parsed<T>(record: StreamRecord): JsonRecord<T> {
  const { offset, timestamp, value, key, headers, epoch } = record;
  return {
    offset,
    timestamp,
    key: key === null ? null : key.toString(),
    value: value === null ? null : parse<T>(record, value),
    headers: headers.length === 0 ? NO_HEADERS : headers.map(([name, bytes]) => [name, bytes && bytes.toString()]),
    epoch,
  };
}

function parse<T>({ offset }: StreamRecord, value: Buffer): T {
  try {
    return JSON.parse(value.toString()) as T;
  } catch (cause) {
    const message =
      `the record at offset ${offset} is not valid JSON: read it with stream.read(), ` +
      "or pass over it with read({ onInvalid: 'skip' })";
    throw new MillraceError('ERR_MILLRACE_INVALID_ARGUMENT', message, { details: { offset }, cause });
  }
}
