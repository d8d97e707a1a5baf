/** How lines that are parsed become records. */
import { isMillraceError } from '../errors/millrace-error.ts';
import { expiredWarning } from '../errors/expired-warning.ts';
import { checkRecordLimits } from '../record/header-input.ts';
import { checkTimestampUnit } from '../record/record-input.ts';
import { type FieldOptions, fieldRecordReader } from './field-record.ts';
import type { Warn } from './input-forms.ts';
import type { LineHeaders } from './json-content.ts';
import { refuse, type Where } from './json-line.ts';
import { afterSpace } from './json-scanner.ts';
import { type LineRecord, recordOf } from './record-line.ts';

/** What a line is. */
export type LineFormat =
  /** An object with `value`, and maybe `key`, `timestamp` and `headers`. */
  | 'records'
  /** The value itself. */
  | 'lines'
  /** The value itself, as `JsonSplitter` has split it from JSON. */
  | 'json';

export const LINE_FORMATS: readonly LineFormat[] = ['lines', 'json', 'records'];

/** The record of a line, which may be a view of it; `undefined` for a blank one. `line` is its number, from 1. */
export type LineReader = (bytes: Buffer, line: number) => LineRecord | undefined;

export interface ReaderOptions extends FieldOptions {
  readonly format: LineFormat;
  readonly warn: Warn;
  /** The stream's `retention.maxAge`, for timestamps that have expired. */
  readonly maxAge?: number | undefined;
  /** Every record gets these, behind its own. */
  readonly headers?: LineHeaders | undefined;
  /** Of key, value and headers together. */
  readonly maxRecordBytes: number;
  /** Nothing is decoded or skipped. */
  readonly raw?: boolean;
  /** Of a publisher's input, in which each record takes an id. */
  readonly firstPublishingId?: number | undefined;
}

/** The publishing id of the last record that was read. */
export interface LastId {
  id: number | undefined;
}

/** Whether each line has to be a JSON object. */
export function parsesLines({ format, keyField, timestampField, naming }: ReaderOptions): boolean {
  return format === 'records' || (keyField ?? timestampField ?? naming) !== undefined;
}

/** `undefined` when lines are values as they are, and need no reader. */
export function lineReader(
  options: ReaderOptions,
  isParsed: boolean = parsesLines(options),
  lastId: LastId = { id: undefined },
): LineReader | undefined {
  const { headers = [], maxRecordBytes } = options;
  if (!isParsed && headers.length === 0) return undefined;
  const read: LineReader = isParsed ? parser(options, lastId) : (value) => ({ value });
  return (bytes, line) => {
    let record = read(bytes, line);
    if (record === undefined) return undefined;
    if (headers.length > 0) record = { ...record, headers: record.headers?.concat(headers) ?? headers };
    checkLimits(record, line, maxRecordBytes);
    return record;
  };
}

function parser(options: ReaderOptions, lastId: LastId): LineReader {
  const { format, raw, maxAge, firstPublishingId, names, warn } = options;
  const checkId = firstPublishingId === undefined ? undefined : idCheck(firstPublishingId, lastId);
  const fieldRecord = fieldRecordReader(options);
  const advice = `; ${names.lines} stores lines unparsed`;
  let expired: string | undefined;
  return (given, line) => {
    // Of files that were concatenated, each may begin with a byte order mark.
    const isMarked = given[0] === 0xef && given[1] === 0xbb && given[2] === 0xbf && raw !== true;
    const bytes = isMarked ? given.subarray(3) : given;
    if (afterSpace(bytes, 0) === bytes.length) return undefined;
    const record: LineRecord =
      format === 'records' ? recordOf(bytes, line, advice, checkId !== undefined) : fieldRecord(bytes, line);
    checkId?.(record, line);
    if (expired === undefined) {
      expired = expiredWarning(record.timestamp, maxAge);
      if (expired !== undefined) warn(`line ${line}: ${expired}`);
    }
    return record;
  };
}

/** An id that does not rise would pass for a duplicate, and requests are ordered by the first id that they announce. */
function idCheck(firstId: number, lastId: LastId): (record: LineRecord, line: number) => void {
  return (record, line) => {
    const last = lastId.id;
    const { publishingId = last === undefined ? firstId : last + 1 } = record;
    if (last === undefined && publishingId !== firstId) {
      throw refuse(line, `the first publishingId must equal Millrace-Publishing-Id, ${firstId}, not ${publishingId}`);
    }
    if (last !== undefined && publishingId <= last) {
      throw refuse(line, `publishingId must be above that of the record before, ${last}, not ${publishingId}`);
    }
    lastId.id = publishingId;
  };
}

/** The store would refuse the whole batch, and what that holds of the lines in front depends on the chunks. */
export function checkLimits(record: LineRecord, where: Where, maxRecordBytes: number): void {
  try {
    if (record.timestamp !== undefined) checkTimestampUnit(record.timestamp);
    checkRecordLimits(record, maxRecordBytes);
  } catch (error) {
    throw isMillraceError(error) ? refuse(where, error.message, error.code, error.details) : error;
  }
}
