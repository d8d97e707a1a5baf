/** Copies matches into the rows of a sorter, so that they keep no chunk in memory, and makes records of those rows. */
import { bufferOver } from '../base/buffer-over.ts';
import { copyRange, copyShort, viewOf } from '../base/bytes.ts';
import { ABSENT } from '../record/frame-format.ts';
import { headerCount, innerKeyBytes, KEY_PREFIX_BYTES, keyFieldBytes } from '../record/header-format.ts';
import { NO_HEADERS, readHeaders } from '../record/header-format.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import type { SearchRecord } from './search-options.ts';
import { type Row, ROW_HEADER_BYTES, writeRowHeader } from './sorter.ts';

/** The byte positions of the fields in the body of a match's row. `content` is the key, the headers and the value. */
const BODY = { valueBytes: 0, keyWord: 4, epoch: 8, content: 12 } as const;
/** Up to this length, copying in a loop is faster than a call into Node. */
const LOOP_BYTES_MAX = 512;

/** Returns the rows of the batch's records with these indexes, in the order of the indexes. */
export function rowsOf(batch: RecordBatch, indexes: readonly number[], rank: number): Uint8Array {
  const { bytes, positions, headerBytes } = batch.places();
  const frames = viewOf(bytes);
  // A record in a frame begins with the same two words as the body of its row.
  const contentBytesAt = (position: number): number =>
    Math.max(0, frames.getInt32(position + BODY.valueBytes, true)) +
    keyFieldBytes(frames.getUint32(position + BODY.keyWord, true));
  let end = indexes.length * (ROW_HEADER_BYTES + BODY.content);
  for (const index of indexes) end += contentBytesAt(positions[index] as number);
  const rows = Buffer.allocUnsafeSlow(end);
  const view = viewOf(rows);
  end = 0;
  for (const index of indexes) {
    const position = positions[index] as number;
    const from = position + (headerBytes[index] as number);
    const length = contentBytesAt(position);
    const at = writeRowHeader(view, end, batch.timestamp(index), rank, batch.offset(index), BODY.content + length);
    copyShort(frames, position, BODY.epoch, view, at);
    view.setUint32(at + BODY.epoch, batch.epoch(index), true);
    if (length <= LOOP_BYTES_MAX) copyShort(frames, from, length, view, at + BODY.content);
    else copyRange(bytes, from, from + length, rows, at + BODY.content);
    end = at + BODY.content + length;
  }
  return rows;
}

/** The record gets a copy of the row's content, because the sorter frees the memory of its rows. */
export function recordOf({ rows, view, bodyAt, bodyEnd, offset, timestamp }: Row, stream: string): SearchRecord {
  const valueBytes = view.getInt32(bodyAt + BODY.valueBytes, true);
  const keyWord = view.getUint32(bodyAt + BODY.keyWord, true);
  const content = Buffer.allocUnsafe(bodyEnd - bodyAt - BODY.content);
  copyRange(rows, bodyAt + BODY.content, bodyEnd, content, 0);
  const hasHeaders = headerCount(keyWord) > 0;
  const keyAt = hasHeaders ? KEY_PREFIX_BYTES : 0;
  const keyBytes = hasHeaders ? innerKeyBytes(view, bodyAt + BODY.content) : keyWord === ABSENT ? -1 : keyWord;
  return {
    stream,
    offset,
    timestamp,
    key: partOf(content, keyAt, keyBytes),
    value: partOf(content, keyFieldBytes(keyWord), valueBytes),
    headers: hasHeaders ? readHeaders(viewOf(content), 0, keyWord) : NO_HEADERS,
    epoch: view.getUint32(bodyAt + BODY.epoch, true),
  };
}

/** A `length` of -1 stands for an absent key or value. */
function partOf(content: Buffer<ArrayBuffer>, at: number, length: number): Buffer<ArrayBuffer> | null {
  if (length < 0) return null;
  return length === content.length ? content : bufferOver(content.buffer, content.byteOffset + at, length);
}
