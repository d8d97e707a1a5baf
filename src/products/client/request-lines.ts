/** Records as the body of an append. */
import { flat } from '../../base/write-text.ts';
import type { AppendOptions, RecordInput, RecordValue } from '../../index.ts';
import { isBareValue, type ValueRanges, type StagedRecords } from '../../internal.ts';
import { linesOf } from '../../text/kernel-writer.ts';
import { lineRecordOf } from '../lines/bounded-appender.ts';

/** Records as the lines of a request. */
export interface Encoded {
  readonly query: Readonly<Record<string, string>>;
  readonly text: Buffer;
  /** Where the line of each record starts in `text`, and where the last one ends. */
  readonly starts: Uint32Array;
  readonly valueBytes: Uint32Array;
}

export const PLAIN_LINES: Encoded['query'] = { format: 'lines', raw: 'true' };
const RECORDS = { format: 'records' };
const NEWLINE = 10;

/** The values are lines, so none holds a newline. */
export function encodeValues({ bytes, ranges, length, valueBytes: total }: ValueRanges): Encoded {
  const text = Buffer.allocUnsafe(total + length);
  const starts = new Uint32Array(length + 1);
  const valueBytes = new Uint32Array(length);
  // Lines that lie one byte apart are copied at once, which is many times faster for short ones.
  const areAdjacent = (ranges.at(-1) as number) - (ranges[0] as number) === text.length - 1;
  if (areAdjacent) bytes.copy(text, 0, ranges[0], ranges.at(-1));
  for (let index = 0, at = 0; index < length; index += 1) {
    const [start, end] = [ranges[2 * index] as number, ranges[2 * index + 1] as number];
    if (!areAdjacent) bytes.copy(text, at, start, end);
    at += end - start;
    text[at++] = NEWLINE;
    starts[index + 1] = at;
    valueBytes[index] = end - start;
  }
  return { query: PLAIN_LINES, text, starts, valueBytes };
}

/** As `encodeRecords`. */
export function encodeStaged(records: StagedRecords): Encoded {
  const batch = records.toBatch();
  const text = linesOf(batch, 'request', (index) => encodeRecords([lineRecordOf(batch.record(index))]).text);
  const starts = new Uint32Array(batch.length + 1);
  const valueBytes = new Uint32Array(batch.length);
  for (let index = 0, cursor = batch.cursor(); cursor.next(); index += 1) {
    starts[index + 1] = text.indexOf(NEWLINE, starts[index]) + 1;
    valueBytes[index] = Math.max(0, cursor.valueBytes);
  }
  return { query: RECORDS, text, starts, valueBytes };
}

export function encodeRecords(records: readonly RecordInput[]): Encoded {
  const starts = new Uint32Array(records.length + 1);
  const valueBytes = new Uint32Array(records.length);
  let text = '';
  records.forEach((record, index) => {
    const { value, key = null, timestamp, headers } = isBareValue(record) ? { value: record } : record;
    const time = timestamp === undefined ? '' : `,"timestamp":${timestamp}`;
    text += `{"value":${jsonOf(value)},"key":${jsonOf(key)}${time}${headersField(headers)}}\n`;
    starts[index + 1] = text.length;
    valueBytes[index] = Buffer.byteLength(flat(value ?? ''));
  });
  return { query: RECORDS, text: Buffer.from(flat(text), 'latin1'), starts, valueBytes };
}

/** The text is written as Latin-1, so names are encoded here. */
function headersField(headers: AppendOptions['headers']): string {
  if (headers === undefined || headers === null || headers.length === 0) return '';
  const pairs = headers.map(([name, value]) => `[${JSON.stringify(name)},${jsonOf(value)}]`);
  return Buffer.from(flat(`,"headers":[${pairs.join(',')}]`)).toString('latin1');
}

/** Always base64: escapes could make the line of a large record six times as long. */
function jsonOf(content: RecordValue): string {
  return content === null ? 'null' : `{"base64":"${Buffer.from(flat(content)).toString('base64')}"}`;
}
