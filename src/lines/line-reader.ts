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
  readonly names: OptionNames;
  readonly warn: Warn;
}

/** `undefined` when lines are values as they are, and need no reader. */
export function lineReader({ format, keyField, maxRecordBytes, names, warn }: ReaderOptions): LineReader | undefined {
  if (format === 'lines' && keyField === undefined) return undefined;
  const field = Buffer.from(keyField ?? '');
  const advice = `; ${names.lines} stores lines unparsed`;
  let warning: string | undefined;
  return (bytes, line) => {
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
