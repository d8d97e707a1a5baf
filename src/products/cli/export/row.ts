/** A record as a row of an export. Each column has one type, so a stray record cannot break a query of the others. */
import { isUtf8 } from 'node:buffer';
import { MillraceError } from '../../../errors/millrace-error.ts';
import type { RecordBatch } from '../../../index.ts';
import { JsonProblem, scanJson } from '../../../text/json-scanner.ts';
import type { AccessedRecord } from '../store-access.ts';

/** A string if it is UTF-8. */
export type Content = string | Buffer | null;

/** It shares no memory with its record. */
export interface Row {
  readonly offset: number;
  readonly timestamp: number;
  readonly key: Content;
  /** The value on one line, if it is JSON. It is never parsed, so numbers keep their digits. */
  readonly json: string | null;
  /** The value, unless `json` is exactly that. */
  readonly original: Content;
  readonly headers: readonly (readonly [name: string, value: Content])[];
}

/** A file format. Each part of the file that it gives out is valid until the next. */
export interface Encoder {
  add(stream: string, batch: RecordBatch): Iterable<Uint8Array>;
  end(): Uint8Array;
}

/** Many readers of JSON recurse. */
const LIMITS = { maxDepth: 500, maxValues: Infinity };
const SCALAR = /^(?:true|false|-?\d[\d.e+-]*)$/i;
const CLOSERS: Readonly<Record<string, string>> = { '{': '}', '[': ']', '"': '"' };
/** Captures half a surrogate pair, for which DuckDB refuses the whole file. */
const ESCAPES = /\\(?:\\|ud[89ab]..\\ud[c-f]..|(ud[89a-f]..))/gi;
const [YEAR_1, YEAR_10000] = [-62_135_596_800_000, 253_402_300_800_000];

/** What `use` makes of the record's row. */
export function withRow<T>(stream: string, record: AccessedRecord, use: (row: Row) => T): T {
  try {
    return use(rowOf(record));
  } catch (cause) {
    if (!/Invalid string length|Cannot create a string longer/.test(String(cause))) throw cause;
    const { offset } = record;
    throw new MillraceError(
      'ERR_MILLRACE_RECORD_TOO_LARGE',
      `record ${offset} of ${JSON.stringify(stream)} is too large for a string: leave it out with --from and --to`,
      { details: { stream, offset }, cause },
    );
  }
}

function rowOf(record: AccessedRecord): Row {
  const { offset, timestamp, key, value, headers } = record;
  const content = contentOf(value);
  const json = typeof content === 'string' ? jsonOf(content, value as Buffer) : null;
  return {
    offset,
    timestamp,
    key: contentOf(key),
    json,
    original: json === content ? null : content,
    headers: headers.map(([name, header]) => [name, contentOf(header)]),
  };
}

/** Whether SQL has a date for it. */
export function isDate(timestamp: number): boolean {
  return timestamp >= YEAR_1 && timestamp < YEAR_10000;
}

function contentOf(bytes: Buffer | null): Content {
  return bytes && (isUtf8(bytes) ? bytes.toString() : Buffer.from(bytes));
}

/** JSON's own `null` counts as text: it would look like a tombstone. */
function jsonOf(text: string, bytes: Buffer): string | null {
  const trimmed = text.trim();
  const closer = CLOSERS[trimmed.charAt(0)];
  // Spares most plain text the cost of an exception.
  if (closer === undefined ? !SCALAR.test(trimmed) : !trimmed.endsWith(closer)) return null;
  try {
    scanJson(text.startsWith('\ufeff') ? bytes.subarray(3) : bytes, undefined, LIMITS);
  } catch (error) {
    if (error instanceof JsonProblem) return null;
    throw error;
  }
  const line = trimmed.replace(/[\r\n]/g, '');
  if (!/\\ud/i.test(line)) return line;
  return line.replace(ESCAPES, (escape, half) => (half === undefined ? escape : '\\ufffd'));
}
