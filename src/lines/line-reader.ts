/** How lines that are parsed become records. */
import { MillraceError } from '../errors/millrace-error.ts';
import { KEY_BYTES_MAX } from '../limits/limits.ts';
import { recordTooLarge } from '../record/record-input.ts';
import type { OptionNames, Warn } from './input-forms.ts';
import { afterSpace } from './json-scanner.ts';
import { keyedRecord } from './keyed-record.ts';
import { type LineRecord, recordOf } from './record-line.ts';
import { secondsWarning } from './seconds-warning.ts';

/** What a line is. */
export type LineFormat =
  /** An object with `value`, and maybe `key` and `timestamp`. */
  | 'records'
  /** The value itself. */
  | 'lines';

export const LINE_FORMATS: readonly LineFormat[] = ['lines', 'records'];

/** The record of a line, which may be a view of it; `undefined` for a blank one. `line` is its number, from 1. */
export type LineReader = (bytes: Buffer, line: number) => LineRecord | undefined;

export interface ReaderOptions {
  readonly format: LineFormat;
  /** Take the key from this field of the JSON object that the value is. */
  readonly keyField?: string | undefined;
  /** Of key and value together. */
  readonly maxRecordBytes: number;
  /** Nothing is decoded or skipped. */
  readonly raw?: boolean;
  readonly names: OptionNames;
  readonly warn: Warn;
}

/** `undefined` when lines are values as they are, and need no reader. */
export function lineReader(options: ReaderOptions): LineReader | undefined {
  const { format, keyField, maxRecordBytes, raw, names, warn } = options;
  if (format === 'lines' && keyField === undefined) return undefined;
  const field = Buffer.from(keyField ?? '');
  const advice = `; ${names.lines} stores lines unparsed`;
  let warning: string | undefined;
  return (given, line) => {
    // Of files that were concatenated, each may begin with a byte order mark.
    const isMarked = given[0] === 0xef && given[1] === 0xbb && given[2] === 0xbf && raw !== true;
    const bytes = isMarked ? given.subarray(3) : given;
    if (afterSpace(bytes, 0) === bytes.length) return undefined;
    const record: LineRecord = format === 'records' ? recordOf(bytes, line, advice) : keyedRecord(bytes, field, line);
    checkSize(record, line, maxRecordBytes);
    if (warning === undefined) {
      warning = secondsWarning(record.timestamp);
      if (warning !== undefined) warn(`line ${line}: ${warning}`);
    }
    return record;
  };
}

/** The store would refuse the whole batch, and what that holds of the lines in front depends on the chunks. */
function checkSize({ key, value }: LineRecord, line: number, maxRecordBytes: number): void {
  const keyBytes = key?.length ?? 0;
  const bytes = keyBytes + (value?.length ?? 0);
  if (keyBytes <= KEY_BYTES_MAX && bytes <= maxRecordBytes) return;
  const { message, details } =
    keyBytes > KEY_BYTES_MAX
      ? { message: `key of ${keyBytes} bytes exceeds the limit of ${KEY_BYTES_MAX}`, details: {} }
      : recordTooLarge(bytes, maxRecordBytes);
  throw new MillraceError('ERR_MILLRACE_RECORD_TOO_LARGE', `line ${line}: ${message}`, {
    details: { ...details, line },
  });
}
