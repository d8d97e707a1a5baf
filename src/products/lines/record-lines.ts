/** Batches of records as lines, a whole batch at a time: a write per record would cost more than reading it. */
import { isUtf8 } from 'node:buffer';
import { flat } from '../../base/write-text.ts';
import type { FeedRecord, RecordBatch, SearchRecord } from '../../index.ts';
import type { LineHeaders } from '../../text/json-content.ts';
import { linesOf, writeLines } from '../../text/kernel-writer.ts';
import { KIB } from '../../limits/limits.ts';
import type { ByteCollector } from './byte-collector.ts';

const NEWLINE = 10;

/** Every value followed by a newline. A tombstone is an empty line. */
export function valueLinesOf(batch: RecordBatch): Buffer {
  const values: Buffer[] = [];
  let bytes = batch.length;
  for (let index = 0; index < batch.length; index += 1) {
    const value = batch.value(index) ?? Buffer.alloc(0);
    bytes += value.length;
    values.push(value);
  }
  const lines = Buffer.allocUnsafe(bytes);
  let end = 0;
  for (const value of values) {
    end += value.copy(lines, end);
    lines[end] = NEWLINE;
    end += 1;
  }
  return lines;
}

/** Every record as a JSON object on a line. With `memory`, they are valid until that is used again. */
export function jsonLinesOf(batch: RecordBatch, memory?: ByteCollector): Buffer {
  const lineOf = (index: number): Buffer => Buffer.from(flat(`${jsonRecordOf(batch, index)}\n`));
  if (memory === undefined) return linesOf(batch, 'read', lineOf);
  writeLines(batch, 'read', lineOf, (part) => memory.push(part));
  return memory.lend();
}

/** Record `index` of the batch as a JSON object. */
export function jsonRecordOf(batch: RecordBatch, index: number): string {
  const place = `"offset":${batch.offset(index)},"timestamp":${batch.timestamp(index)}`;
  return `{${place},${jsonContentOf(batch.key(index), batch.value(index), batch.headers(index))}}`;
}

/** The last members of a record's JSON object. */
function jsonContentOf(key: Buffer | null, value: Buffer | null, headers: LineHeaders): string {
  const rest = headers.length === 0 ? '' : `,"headers":${jsonHeadersOf(headers)}`;
  return `"key":${jsonOf(key)},"value":${jsonOf(value)}${rest}`;
}

/** Headers as a JSON array of pairs. */
export function jsonHeadersOf(headers: LineHeaders): string {
  return `[${headers.map(([name, value]) => `[${JSON.stringify(name)},${jsonOf(value)}]`).join()}]`;
}

/** Bytes that are no text become `{"base64":"..."}`. */
function jsonOf(bytes: Buffer | null): string {
  if (bytes === null) return 'null';
  return isUtf8(bytes) ? JSON.stringify(bytes.toString()) : `{"base64":"${bytes.toString('base64')}"}`;
}

const GROUP_RECORDS = 1_024;
const GROUP_BYTES: number = 256 * KIB;

/** As `jsonRecordOf`, with the position and the stream in front. */
export function feedLineOf({ position, stream, offset, timestamp, key, value, headers }: FeedRecord): string {
  const place = `"position":${position},"stream":${JSON.stringify(stream)},"offset":${offset},"timestamp":${timestamp}`;
  return `{${place},${jsonContentOf(key, value, headers)}}`;
}

/** As `jsonRecordOf`, with the stream in front. */
export function searchLineOf({ stream, offset, timestamp, key, value, headers }: SearchRecord): string {
  const place = `"stream":${JSON.stringify(stream)},"offset":${offset},"timestamp":${timestamp}`;
  return `{${place},${jsonContentOf(key, value, headers)}}`;
}

export function feedLinesOf(records: readonly FeedRecord[]): string {
  return records.map((record) => `${feedLineOf(record)}\n`).join('');
}

/** Divides batches into groups that are not too large to be turned into text at once. No group is empty. */
export async function* groupsOf(batches: AsyncIterable<Iterable<FeedRecord>>): AsyncGenerator<FeedRecord[], undefined> {
  for await (const batch of batches) {
    let group: FeedRecord[] = [];
    let bytes = 0;
    for (const record of batch) {
      if (bytes >= GROUP_BYTES || group.length === GROUP_RECORDS) {
        yield group;
        [group, bytes] = [[], 0];
      }
      group.push(record);
      bytes += bytesOf(record);
    }
    yield group;
  }
}

function bytesOf({ key, value, headers }: FeedRecord): number {
  const headerBytes = headers.reduce((sum, [name, content]) => sum + name.length + (content?.length ?? 0), 0);
  return (key?.length ?? 0) + (value?.length ?? 0) + headerBytes;
}
