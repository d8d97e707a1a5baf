/**
 * Converts the records of chunks to *rows* for the spill, and back. A row holds one record with its own checksum and
 * compression, so a reader can fetch that record without the rest of its chunk.
 */
import { copyShort, viewOf } from '../../base/bytes.ts';
import { CODEC, compress, decompressForNow } from '../../codec/compression.ts';
import { CHUNK_RAW_BYTES_TARGET } from '../../limits/limits.ts';
import { walkFrames } from '../../record/frame-reader.ts';
import { segmentFramesCorrupt } from '../../record/record-batch.ts';
import { contentBytes, type RecordContent, walkRecords } from '../../record/record-walk.ts';
import { chunkBody, type StoredChunk } from '../../segment/chunk-reader.ts';
import { originOf } from '../../read/fetch.ts';
import type { ChunkSpan } from '../../read/plan.ts';

/**
 * The byte positions of a row's fields. `content` is the record's key, headers and value. No flag marks compression:
 * the content is compressed if it is shorter than the sum of `valueBytes` and the length of key and headers, which
 * `keyWord` encodes.
 */
const ROW = { checksum: 0, epoch: 4, timestamp: 8, keyWord: 16, valueBytes: 20, content: 24 } as const;
const COMPRESSED_BYTES_MIN = 192;
/** Stands in `Rows.lengths` for a record too long for a 16-bit length. It gets no row, and is read from its chunk. */
export const TOO_LONG = 0xffff;

export interface Rows {
  readonly bytes: Uint8Array;
  /** The length of the row for each consecutive offset, or 0 where the offset has no record. */
  readonly lengths: Uint16Array;
}

/** Receives one record, which `content` locates in `view`. `view` is valid only during the call. */
export type RecordTaker = (offset: number, epoch: number, view: DataView, content: RecordContent) => void;

let bodyMemory: Uint8Array | undefined;
let rowMemory: Uint8Array | undefined;

/** Converts the chunks to rows, and passes each record to `take` on the way. The next call overwrites the result. */
export function rowsOf(span: ChunkSpan, chunks: readonly StoredChunk[], take: RecordTaker): Rows {
  const lengths = new Uint16Array(span.nextOffset - span.firstOffset);
  const most = chunks.reduce((sum, { header }) => sum + header.rawBytes + ROW.content * header.recordCount, 0);
  rowMemory ??= new Uint8Array(3 * CHUNK_RAW_BYTES_TARGET);
  const bytes = most <= rowMemory.length ? rowMemory : new Uint8Array(most);
  const rows = viewOf(bytes);
  let end = 0;
  for (const chunk of chunks) {
    const body = chunkBody(chunk, (bodyMemory ??= new Uint8Array(CHUNK_RAW_BYTES_TARGET)));
    const view = viewOf(body);
    const corrupt = segmentFramesCorrupt(originOf(chunk));
    const { frameBase, codec } = chunk.header;
    walkFrames(view, 0, body.length, corrupt, (header, at) => {
      walkRecords(view, at, header, corrupt, (place) => {
        const offset = frameBase + header.firstOffset + place.delta;
        take(offset, header.epoch, view, place);
        let length = contentBytes(place);
        if (ROW.content + length >= TOO_LONG) {
          lengths[offset - span.firstOffset] = TOO_LONG;
          return;
        }
        if (length < COMPRESSED_BYTES_MIN) {
          copyShort(view, place.contentAt, length, rows, end + ROW.content);
        } else {
          const raw = body.subarray(place.contentAt, place.contentAt + length);
          const compressed = codec === CODEC.none ? raw : compress(CODEC.lz4, raw);
          bytes.set(compressed.length < length ? compressed : raw, end + ROW.content);
          length = Math.min(length, compressed.length);
        }
        rows.setUint32(end + ROW.epoch, header.epoch, true);
        rows.setFloat64(end + ROW.timestamp, place.timestamp, true);
        rows.setUint32(end + ROW.keyWord, place.keyWord, true);
        rows.setInt32(end + ROW.valueBytes, place.valueBytes, true);
        rows.setInt32(end + ROW.checksum, checksumOf(rows, end, ROW.content + length), true);
        end += lengths[offset - span.firstOffset] = ROW.content + length;
      });
    });
  }
  return { bytes: bytes.subarray(0, end), lengths };
}

/** Passes the record of each row to `take`. Stops and returns false at a corrupt row. */
export function visitRows({ bytes, lengths }: Rows, firstOffset: number, take: RecordTaker): boolean {
  const view = viewOf(bytes);
  for (let index = 0, at = 0; index < lengths.length; at += lengths[index++] as number) {
    const length = lengths[index] as number;
    if (length === 0) continue;
    if (view.getInt32(at + ROW.checksum, true) !== checksumOf(view, at, length)) return false;
    const content = {
      timestamp: view.getFloat64(at + ROW.timestamp, true),
      keyWord: view.getUint32(at + ROW.keyWord, true),
      valueBytes: view.getInt32(at + ROW.valueBytes, true),
      contentAt: at + ROW.content,
    };
    let source = view;
    if (length < ROW.content + contentBytes(content)) {
      source = viewOf(
        decompressForNow(CODEC.lz4, bytes.subarray(at + ROW.content, at + length), contentBytes(content)),
      );
      content.contentAt = 0;
    }
    take(firstOffset + index, view.getUint32(at + ROW.epoch, true), source, content);
  }
  return true;
}

/**
 * A simple hash, because for rows as short as most are, calling the store's usual checksum, XXH64, would be slower.
 * Each step is a bijection, so a change of any single word changes the result.
 */
function checksumOf(view: DataView, start: number, length: number): number {
  const end = start + length;
  let hash = length;
  let at = start + ROW.epoch;
  for (; at + 4 <= end; at += 4) hash = Math.imul(hash ^ (hash >>> 15) ^ view.getInt32(at, true), 0x9e3779b1);
  for (; at < end; at += 1) hash = Math.imul(hash ^ (hash >>> 15) ^ view.getUint8(at), 0x9e3779b1);
  return hash;
}
