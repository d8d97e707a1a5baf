/** Parses what a stream, a feed or a search reads, and applies `onInvalid`. */
import { isUtf8 } from 'node:buffer';
import { throwIfAborted } from '../errors/aborted.ts';
import { invalid } from '../errors/argument-checks.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import { copyOptions } from '../errors/option-names.ts';
import { endable } from '../read/endable.ts';
import { NO_HEADERS } from '../record/header-format.ts';
import type { StreamRecord } from '../record/record-batch.ts';

/** A record whose value was parsed. `null` values are tombstones. */
export interface JsonRecord<T> extends Omit<StreamRecord, 'value' | 'key' | 'headers'> {
  /** The key as text; `null` without one. A record whose key is not UTF-8 is invalid. */
  readonly key: string | null;
  /** In order, with their values as UTF-8 text. Read binary ones through the `Stream`. */
  readonly headers: readonly [name: string, value: string | null][];
  /** The parsed value; `null` marks a tombstone. */
  readonly value: T | null;
}

interface PlainOptions {
  readonly limit?: number;
  readonly follow?: boolean;
  readonly signal?: AbortSignal;
}

/** Of the read without parsing. */
export interface OptionRules<Options> {
  readonly names: ReadonlySet<string>;
  check(options: Options): void;
}

type OnInvalid<Raw> = 'error' | 'skip' | ((record: Raw, error: MillraceError) => unknown);
type Given<Options, Raw> = (Options & { readonly onInvalid?: OnInvalid<Raw> }) | undefined;

interface RawBatch<Raw> {
  readonly length: number;
  readonly caughtUp: boolean;
  record(index: number): Raw;
}

export function readJson<Options extends PlainOptions, Raw, Item>(
  rules: OptionRules<Options>,
  given: NoInfer<Given<Options, Raw>>,
  read: (options: Options | undefined) => AsyncIterableIterator<Raw>,
  parse: (record: Raw) => Item,
): AsyncGenerator<Item, undefined> {
  let records: AsyncIterableIterator<Raw> | undefined;
  const generator = validRecords(rules, given, (options) => (records = read(options)), parse);
  return given?.follow === true ? endable(generator, () => records?.return?.()) : generator;
}

export function readJsonBatches<Options extends PlainOptions, Raw, Item, Batch>(
  rules: OptionRules<Options>,
  given: NoInfer<Given<Options, Raw>>,
  read: (options: Options | undefined, wanted: () => number) => AsyncIterableIterator<RawBatch<Raw>>,
  parse: (record: Raw) => Item,
  batchOf: (records: Item[], caughtUp: boolean) => Batch,
): AsyncGenerator<Batch, undefined> {
  let batches: AsyncIterableIterator<RawBatch<Raw>> | undefined;
  const generator = validBatches(rules, given, (options, wanted) => (batches = read(options, wanted)), parse, batchOf);
  return given?.follow === true ? endable(generator, () => batches?.return?.()) : generator;
}

async function* validRecords<Options extends PlainOptions, Raw, Item>(
  rules: OptionRules<Options>,
  given: NoInfer<Given<Options, Raw>>,
  read: (options: Options | undefined) => AsyncIterable<Raw>,
  parse: (record: Raw) => Item,
): AsyncGenerator<Item, undefined> {
  const { options, onInvalid, limit } = split<Options, Raw>(rules, given);
  let left = limit;
  for await (const record of read(options)) {
    const item = attempt(parse, record);
    if (item instanceof MillraceError) await passOver(record, item, onInvalid);
    else {
      yield item;
      if (--left === 0) return;
    }
  }
}

/** An error or a call of `onInvalid` comes after the records in front of its cause, as it does without batches. */
async function* validBatches<Options extends PlainOptions, Raw, Item, Batch>(
  rules: OptionRules<Options>,
  given: NoInfer<Given<Options, Raw>>,
  read: (options: Options | undefined, wanted: () => number) => AsyncIterable<RawBatch<Raw>>,
  parse: (record: Raw) => Item,
  batchOf: (records: Item[], caughtUp: boolean) => Batch,
): AsyncGenerator<Batch, undefined> {
  const { options, onInvalid, limit } = split<Options, Raw>(rules, given);
  let left = limit;
  for await (const batch of read(options, () => left)) {
    const items = Array.from({ length: batch.length }, (_, at) => attempt(parse, batch.record(at)));
    const last = items.findLastIndex((item) => !(item instanceof MillraceError));
    let valid: Item[] = [];
    for (let at = 0; at < items.length; at += 1) {
      if (valid.length === 0) throwIfAborted(options?.signal);
      const item = items[at] as Item | MillraceError;
      if (item instanceof MillraceError) {
        await passOver(batch.record(at), item, onInvalid);
        continue;
      }
      valid.push(item);
      if (--left > 0 && at < last && (onInvalid === 'skip' || !(items[at + 1] instanceof MillraceError))) continue;
      yield batchOf(valid, batch.caughtUp && at === (onInvalid === 'error' ? items.length - 1 : last));
      if (left === 0) return;
      valid = [];
    }
  }
}

/** Where records may be skipped, the limit is taken from the plain read, so that only valid ones count. */
function split<Options extends PlainOptions, Raw>(
  rules: OptionRules<Options>,
  given: Given<Options, Raw>,
): { options: Options | undefined; onInvalid: OnInvalid<Raw>; limit: number } {
  if (typeof given !== 'object' || given === null || !('onInvalid' in given)) {
    return { options: given, onInvalid: 'error', limit: Infinity };
  }
  const { onInvalid = 'error', ...rest } = copyOptions(given, [...rules.names, 'onInvalid']);
  const options = rest as Options;
  if (onInvalid !== 'error' && onInvalid !== 'skip' && typeof onInvalid !== 'function') {
    throw invalid("option onInvalid must be 'error', 'skip' or a function");
  }
  if (onInvalid === 'error' || options.limit === 0) return { options, onInvalid, limit: Infinity };
  rules.check(options);
  return { options: { ...options, limit: Infinity }, onInvalid, limit: options.limit ?? Infinity };
}

function attempt<Raw, Item>(parse: (record: Raw) => Item, record: Raw): Item | MillraceError {
  try {
    return parse(record);
  } catch (error) {
    if (error instanceof MillraceError) return error;
    throw error;
  }
}

function passOver<Raw>(record: Raw, error: MillraceError, onInvalid: OnInvalid<Raw>): unknown {
  if (onInvalid === 'error') throw error;
  return onInvalid === 'skip' ? undefined : onInvalid(record, error);
}

export function parsed<T>(record: StreamRecord): JsonRecord<T> {
  const { offset, timestamp, value, key, headers, epoch } = record;
  return {
    offset,
    timestamp,
    key: key === null ? null : keyText(record, key),
    value: value === null ? null : parseValue<T>(record, value),
    headers: headers.length === 0 ? NO_HEADERS : headers.map(([name, bytes]) => [name, bytes && bytes.toString()]),
    epoch,
  };
}

/** Decoding replaces what is not UTF-8 with U+FFFD, which would make different keys equal. */
function keyText(record: StreamRecord, key: Buffer): string {
  const text = key.toString();
  if (text.includes('\uFFFD') && !isUtf8(key)) throw invalidRecord(record, 'has a key that is not UTF-8');
  return text;
}

function parseValue<T>(record: StreamRecord, value: Buffer): T {
  try {
    return JSON.parse(value.toString()) as T;
  } catch (cause) {
    throw invalidRecord(record, 'is not valid JSON', { cause });
  }
}

function invalidRecord(
  { offset, stream, position }: StreamRecord & { stream?: string; position?: number },
  problem: string,
  options?: ErrorOptions,
): MillraceError {
  const inStream = stream === undefined ? `offset ${offset}` : `offset ${offset} of ${stream}`;
  const place = position === undefined ? inStream : `position ${position} (${inStream})`;
  const source = position === undefined ? 'stream' : 'feed';
  const isSearched = stream !== undefined && position === undefined;
  const message =
    `the record at ${place} ${problem}: read it with ${source}.read(), ` +
    `or pass over it with ${isSearched ? 'json' : 'read'}({ onInvalid: 'skip' })`;
  const details = { offset, ...(stream !== undefined && { stream }), ...(position !== undefined && { position }) };
  return new MillraceError('ERR_MILLRACE_INVALID_ARGUMENT', message, { details, ...options });
}
