/** A stream whose values are JSON: objects go in and come out, and the bytes between are those of the stream. */
import type { AppendCondition } from '../append/expected-offset.ts';
import { invalid } from '../errors/argument-checks.ts';
import { takeNoOptions } from '../errors/ignored-options.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { NO_HEADERS } from '../record/header-format.ts';
import type { StreamRecord } from '../record/record-batch.ts';
import { type AppendOptions, checkRecordObject, type RecordInput } from '../record/record-input.ts';
import { copyRecord, plainRecord, snapshotKey, snapshotRecords } from '../record/record-snapshot.ts';
import type { AppendControl } from './append-control.ts';
import { endable } from '../read/endable.ts';
import type { ReadOptions } from '../read/read-options.ts';
import type { StreamInfo } from '../read/stream-info.ts';

/** A record whose value was parsed. `null` values are tombstones. */
export interface JsonRecord<T> extends Omit<StreamRecord, 'value' | 'key' | 'headers'> {
  /** The key as text; `null` without one. */
  readonly key: string | null;
  /** In order, with their values as UTF-8 text. Read binary ones through the `Stream`. */
  readonly headers: readonly [name: string, value: string | null][];
  /** The parsed value; `null` marks a tombstone. */
  readonly value: T | null;
}

/** One record of `appendMany`. */
export interface JsonInput<T> extends AppendOptions {
  /** What is written as JSON; it must not be `undefined`. */
  readonly value: T;
}

/** What it needs of a stream. */
export interface JsonTarget {
  append(value: string, options?: AppendOptions & AppendCondition & AppendControl): Promise<number>;
  appendMany(records: readonly RecordInput[], options?: AppendCondition & AppendControl): Promise<number>;
  read(options?: ReadOptions): AsyncIterableIterator<StreamRecord>;
  get(offset: number): Promise<StreamRecord | undefined>;
  info(): Promise<StreamInfo>;
}

/**
 * The JSON view of a stream, by `stream.json<Order>()`. The type is what the caller says it is: values are parsed, not
 * checked. Reading a record that is no JSON throws `ERR_MILLRACE_INVALID_ARGUMENT` with its offset.
 */
export class JsonStream<T> {
  readonly #stream: JsonTarget;

  static {
    takeNoOptions('stream', this.prototype, ['get', 'info']);
  }

  /** @internal */
  constructor(stream: JsonTarget) {
    this.#stream = stream;
  }

  /** @internal */
  get target(): JsonTarget {
    return this.#stream;
  }

  /** As `Stream.append`. A `null` value is the JSON text `null`, not a tombstone. */
  async append(value: T, options?: AppendOptions & AppendCondition & AppendControl): Promise<number> {
    return this.#stream.append(textOf(value), options);
  }

  /** As `Stream.appendMany`, of records with a value and, where given, a key, headers and a timestamp. */
  async appendMany(records: readonly JsonInput<T>[], options?: AppendCondition & AppendControl): Promise<number> {
    return this.#stream.appendMany(jsonInputs(records), options);
  }

  /** As `Stream.read`. */
  read(options?: ReadOptions): AsyncGenerator<JsonRecord<T>, undefined> {
    let records: AsyncIterableIterator<StreamRecord> | undefined;
    const generator = parsedRecords<T>(() => (records = this.#stream.read(options)));
    return options?.follow === true ? endable(generator, () => records?.return?.()) : generator;
  }

  /** As `Stream.get`. */
  async get(offset: number): Promise<JsonRecord<T> | undefined> {
    const record = await this.#stream.get(offset);
    return record && parsed<T>(record);
  }

  /** As `Stream.info`. */
  info(): Promise<StreamInfo> {
    return this.#stream.info();
  }
}

/** Snapshots of the records, with their values as JSON text. */
export function jsonInputs(records: readonly JsonInput<unknown>[]): RecordInput[] {
  return snapshotRecords(records, (record) => {
    if (typeof record === 'object' && record !== null && !('value' in record)) {
      throw invalid('a JSON record must be an object with a value, such as { value: { id: 1 } }');
    }
    checkRecordObject(record);
    const { key, headers, timestamp, value } = record;
    const input = plainRecord(textOf(value), snapshotKey(key, headers), timestamp);
    // The next record's `toJSON` may fill the same key buffer.
    return typeof key === 'object' ? copyRecord(input) : input;
  });
}

function textOf(value: unknown): string {
  let text: unknown;
  try {
    text = JSON.stringify(value);
  } catch (error) {
    throw invalid(`value cannot be serialized as JSON: ${String(error)}`);
  }
  if (typeof text === 'string') return text;
  throw invalid(`value of type ${typeof value} cannot be serialized as JSON`);
}

async function* parsedRecords<T>(read: () => AsyncIterable<StreamRecord>): AsyncGenerator<JsonRecord<T>, undefined> {
  for await (const record of read()) yield parsed<T>(record);
}

function parsed<T>(record: StreamRecord): JsonRecord<T> {
  const { value, key, headers } = record;
  return {
    ...record,
    key: key === null ? null : key.toString(),
    value: value === null ? null : parse<T>(record, value),
    headers: headers.length === 0 ? NO_HEADERS : headers.map(([name, bytes]) => [name, bytes && bytes.toString()]),
  };
}

function parse<T>({ offset }: StreamRecord, value: Buffer): T {
  try {
    return JSON.parse(value.toString()) as T;
  } catch (cause) {
    const message = `the record at offset ${offset} is not valid JSON: read it with stream.read()`;
    throw new MillraceError('ERR_MILLRACE_INVALID_ARGUMENT', message, { details: { offset }, cause });
  }
}
