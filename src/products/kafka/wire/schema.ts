/** Describes Kafka's messages. One description reads and writes every version, and gives the TypeScript type. */
import { flat, textBytes } from '../../../base/write-text.ts';
import { ProtocolViolation, type WireReader } from './reader.ts';
import { totalBytes, type WireWriter } from './writer.ts';

export interface Type<T> {
  read(reader: WireReader): T;
  write(writer: WireWriter, value: T): void;
  /** What a version that lacks the field reads, and what is written for a field that is left out. */
  readonly fallback: T;
}

/** A type with a length in front, which can say null. */
export interface Sized<T> extends Type<T> {
  readonly orNull: Type<T | null>;
}

export type ValueOf<Described> = Described extends Type<infer T> ? T : never;

/** A value to write: any field may be left out. */
export type Draft<T> = T extends Uint8Array
  ? Uint8Array
  : T extends readonly (infer Element)[]
    ? readonly Draft<Element>[]
    : T extends object
      ? { readonly [Name in keyof T]?: Draft<T[Name]> | undefined }
      : T;

const STRING_BYTES_MAX = 32_767;
const INT64_MAX: bigint = 2n ** 63n - 1n;

function integer(width: 1 | 2 | 4): Type<number> {
  return {
    read: (reader) => reader.bytes.readIntBE(reader.take(width), width),
    write: (writer, value) => writer.integer(value, width),
    fallback: 0,
  };
}

export const int8: Type<number> = integer(1);
export const int16: Type<number> = integer(2);
export const int32: Type<number> = integer(4);

export const bigInt64: Type<bigint> = {
  read: (reader) => reader.bytes.readBigInt64BE(reader.take(8)),
  write: (writer, value) => writer.bigInteger(value),
  fallback: 0n,
};

/** Rounded beyond 2^53. A value that must come back unchanged needs `bigInt64`. */
export const int64: Type<number> = {
  read: (reader) => reader.int64(),
  write: (writer, value) => writer.bigInteger(value > INT64_MAX ? INT64_MAX : BigInt(value)),
  fallback: 0,
};

export const bool: Type<boolean> = {
  read: (reader) => int8.read(reader) !== 0,
  write: (writer, value) => writer.integer(value ? 1 : 0, 1),
  fallback: false,
};

/** As 32 hexadecimal digits. The fallback, all zeros, means none. */
export const uuid: Type<string> = {
  read: (reader) => reader.view(16).toString('hex'),
  write: (writer, value) => writer.raw(Buffer.from(flat(value), 'hex')),
  fallback: '0'.repeat(32),
};

function sized<T>(
  width: 2 | 4,
  fallback: T,
  readBody: (reader: WireReader, length: number) => T,
  write: (writer: WireWriter, value: T) => void,
): Sized<T> {
  const orNull: Type<T | null> = {
    read: (reader) => {
      const length = reader.length(width);
      return length < 0 ? null : readBody(reader, length);
    },
    write: (writer, value) => (value === null ? writer.length(-1, width) : write(writer, value)),
    fallback: null,
  };
  const read = (reader: WireReader): T => {
    const value = orNull.read(reader);
    if (value === null) throw new ProtocolViolation('a field that is not nullable is null');
    return value;
  };
  return { read, write, fallback, orNull };
}

export const string: Sized<string> = sized(
  2,
  '',
  (reader, length) => {
    const text = length > STRING_BYTES_MAX ? undefined : reader.text(length);
    // Bytes that are not UTF-8 grow when they are replaced, and many strings are sent back.
    if (text !== undefined && (3 * length <= STRING_BYTES_MAX || textBytes(text) <= STRING_BYTES_MAX)) return text;
    throw new ProtocolViolation(`a string is longer than ${STRING_BYTES_MAX} bytes`);
  },
  (writer, value) => {
    // Only an error message that quotes a request can be longer.
    const length = Math.min(textBytes(value), STRING_BYTES_MAX);
    writer.length(length, 2);
    writer.text(value, length);
  },
);

/** Reads a view of the request. Copy it to keep it after the response. */
export const bytes: Sized<Buffer> = sized<Buffer>(
  4,
  Buffer.alloc(0),
  (reader, length) => reader.view(length),
  (writer, value) => chunks.write(writer, [value]),
);

/** As `bytes`, in pieces. */
export const chunks: Sized<readonly Uint8Array[]> = sized<readonly Uint8Array[]>(
  4,
  [],
  (reader, length) => [reader.view(length)],
  (writer, value) => {
    writer.length(totalBytes(value), 4);
    for (const chunk of value) writer.raw(chunk);
  },
);

export function array<T>(element: Type<T>): Sized<readonly T[]> {
  return sized<readonly T[]>(
    4,
    [],
    (reader, length) => {
      reader.countElements(length);
      const values: T[] = [];
      while (values.length < length) values.push(element.read(reader));
      return values;
    },
    (writer, values) => {
      writer.length(values.length, 4);
      for (const value of values) element.write(writer, value);
    },
  );
}

/** Tagged fields are skipped, and none is written. */
export function struct<Fields extends Record<string, Type<unknown>>>(
  fields: Fields,
): Type<{ readonly [Name in keyof Fields]: ValueOf<Fields[Name]> }> {
  type Value = { readonly [Name in keyof Fields]: ValueOf<Fields[Name]> };
  const entries = Object.entries(fields);
  return {
    read: (reader) => {
      const value: Record<string, unknown> = {};
      for (const [name, type] of entries) value[name] = type.read(reader);
      reader.skipTags();
      return value as Value;
    },
    write: (writer, value) => {
      for (const [name, type] of entries) type.write(writer, value[name] === undefined ? type.fallback : value[name]);
      writer.noTags();
    },
    fallback: Object.fromEntries(entries.map(([name, type]) => [name, type.fallback])) as Value,
  };
}

/** A field of the versions `first` to `last`. */
export function between<T>(first: number, last: number, type: Type<T>, fallback: T = type.fallback): Type<T> {
  return {
    read: (reader) => (reader.version >= first && reader.version <= last ? type.read(reader) : fallback),
    write: (writer, value) => {
      if (writer.version >= first && writer.version <= last) type.write(writer, value);
    },
    fallback,
  };
}

export function since<T>(first: number, type: Type<T>, fallback: T = type.fallback): Type<T> {
  return between(first, Infinity, type, fallback);
}
