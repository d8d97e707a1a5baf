/** One record among frames: a point read needs no index of all the others, and keeps nothing of them alive. */
import { segmentFramesCorrupt, type BatchOrigin, type RecordBatch, type StreamRecord } from './record-batch.ts';
import { FRAME_BYTES_MIN, FRAME_HEADER_BYTES, FRAME_KIND } from './frame-format.ts';
import { type FrameHeader, walkFrames } from './frame-reader.ts';
import { copyHeaders, headerCount, keyFieldBytes, NO_HEADERS, readHeaders } from './header-format.ts';
import { type RecordPlace, walkRecords } from './record-walk.ts';

/** Covers the padding of a record and the header behind it, of a frame or of a record. */
const NEXT_HEADER_BYTES: number = FRAME_BYTES_MIN;

/**
 * The record at `offset` among `bytes`, whole frames of one stream; `undefined` when they hold none. Its buffers are
 * copies: `bytes` may be used again at once. Frames behind the record are not looked at. Throws
 * `ERR_MILLRACE_SEGMENT_CORRUPT` when a length in front of it does not fit. No byte is read before `reach` was called
 * with a position behind it, so `bytes` may be decompressed on demand.
 */
export function findRecord(
  bytes: Uint8Array,
  origin: BatchOrigin,
  offset: number,
  reach?: (end: number) => void,
): StreamRecord | undefined {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const corrupt = segmentFramesCorrupt(origin);
  let found: StreamRecord | undefined;
  reach?.(NEXT_HEADER_BYTES);
  walkFrames(view, 0, bytes.byteLength, corrupt, (header, at) => {
    const delta = offset - origin.baseOffset - header.firstOffset;
    if (delta >= header.offsetSpan) {
      reach?.(at + header.frameBytes + NEXT_HEADER_BYTES);
      return true;
    }
    if (delta < 0 || header.kind !== FRAME_KIND.records) return false;
    const likelyEnd = at + estimateEnd(header, delta);
    reach?.(likelyEnd + NEXT_HEADER_BYTES);
    const visit = (place: RecordPlace): boolean => {
      if (place.delta < delta) return true;
      if (place.delta === delta) found = recordAt(bytes, view, place, offset, header.epoch);
      return false;
    };
    walkRecords(view, at, header, corrupt, visit, (end) => {
      if (end > likelyEnd) reach?.(end + NEXT_HEADER_BYTES);
    });
    return false;
  });
  return found;
}

/** The record at `offset` of a batch that others read, too: its buffers are copies, as of `findRecord`. */
export function copyRecord(batch: RecordBatch, offset: number): StreamRecord | undefined {
  const found = batch.find(offset);
  if (found === undefined) return undefined;
  const { timestamp, key, value, epoch } = found;
  const headers = copyHeaders(found.headers);
  return { offset, timestamp, key: key && Buffer.from(key), value: value && Buffer.from(value), headers, epoch };
}

/** Where a record ends in its frame if all are of one size. Gaps allow no estimate: that gives where records begin. */
function estimateEnd({ frameBytes, extensionBytes, recordCount, offsetSpan }: FrameHeader, delta: number): number {
  const front = FRAME_HEADER_BYTES + extensionBytes;
  return recordCount < offsetSpan ? front : front + Math.ceil(((frameBytes - front) * (delta + 1)) / recordCount);
}

function recordAt(bytes: Uint8Array, view: DataView, place: RecordPlace, offset: number, epoch: number): StreamRecord {
  const { contentAt, keyWord, keyAt, keyBytes, valueBytes, timestamp } = place;
  const valueAt = contentAt + keyFieldBytes(keyWord);
  const key = keyBytes < 0 ? null : Buffer.from(bytes.subarray(keyAt, keyAt + keyBytes));
  const value = valueBytes < 0 ? null : Buffer.from(bytes.subarray(valueAt, valueAt + valueBytes));
  const headers = headerCount(keyWord) === 0 ? NO_HEADERS : copyHeaders(readHeaders(view, contentAt, keyWord));
  return { offset, timestamp, key, value, headers, epoch };
}
