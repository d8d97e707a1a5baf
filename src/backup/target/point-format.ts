/**
 * A point of a replica: a backup whose head is followed by a list of pieces instead of an image. The pieces hold the
 * manifest's files and the WAL's frames as a crash would have left them. See `docs/internals/formats/replica.md`.
 */
import { viewOf } from '../../base/bytes.ts';
import { xxh64 } from '../../codec/checksum.ts';
import { CODEC, compress, decompressForNow } from '../../codec/compression.ts';
import { ByteReader } from '../../coordinator/manifest/byte-reader.ts';
import { ByteWriter } from '../../coordinator/manifest/byte-writer.ts';
import { between, checksum, fields, list, optional, text, unsigned } from '../../coordinator/manifest/codec.ts';
import { contentFailure } from '../../coordinator/manifest/failures.ts';
import { MIB, SLOT_BYTES_MAX, SLOT_BYTES_MIN } from '../../limits/limits.ts';
import type { ObjectStore } from '../../object/object-store.ts';
import { checksumText } from './copy-job.ts';
import { BACKUP_HEAD_BYTES, backupCorrupt, backupKey, type BackupHead } from './format.ts';

export const PIECE_PREFIX = 'pieces/';
const CHUNK_HEADER_BYTES = 8;
/** The codec's memory grows to its largest input, and never shrinks. */
const COMPRESSED_BYTES_MAX: number = 4 * MIB;
const KEY_BYTES_MAX = 200;

/** An object with consecutive bytes of a file of the manifest, or with consecutive frames of a slot generation. */
export interface Piece {
  /** Random: 16 hexadecimal digits. */
  readonly id: string;
  readonly bytes: number;
  readonly checksum: string;
}

export interface PointSlotGeneration {
  readonly lane: number;
  readonly slotBytes: number;
  readonly pieces: readonly Piece[];
}

export interface Point {
  /** Random, so that the point's checksum identifies it. */
  readonly nonce: string;
  /** The checksum of the point that this one descends from. */
  readonly previous: string | undefined;
  /** Of the manifest's snapshot and log. */
  readonly fileNumber: number;
  readonly snapshot: readonly Piece[];
  readonly log: readonly Piece[];
  /** Oldest first within a lane. */
  readonly slotGenerations: readonly PointSlotGeneration[];
  /** Keys in the target that neither this point nor any of its descendants needs. */
  readonly released: readonly string[];
  /** When it or an ancestor last released all that a listing of the target had shown; 0 if none has. */
  readonly sweptAt: number;
}

const pieces = list(fields<Piece>({ id: checksum, bytes: unsigned, checksum }));
const point = fields<Point>({
  nonce: checksum,
  previous: optional(checksum),
  fileNumber: unsigned,
  snapshot: pieces,
  log: pieces,
  slotGenerations: list(
    fields<PointSlotGeneration>({ lane: unsigned, slotBytes: between(SLOT_BYTES_MIN, SLOT_BYTES_MAX), pieces }),
  ),
  released: list(text(KEY_BYTES_MAX)),
  sweptAt: unsigned,
});

export function pieceKey({ id }: Piece): string {
  return `${PIECE_PREFIX}${id}.piece`;
}

export function checksumOf(bytes: Uint8Array): string {
  return checksumText(xxh64(bytes));
}

export function encodePoint(value: Point): Uint8Array {
  const writer = new ByteWriter();
  point.write(writer, value);
  return writer.take(0);
}

/** `body`: what follows the head. Throws `ERR_MILLRACE_MANIFEST_CORRUPT`. */
function decodePoint(head: BackupHead, body: Uint8Array): Point {
  const key = backupKey(head.number);
  if (checksumOf(body) !== head.point) throw backupCorrupt(key, BACKUP_HEAD_BYTES, 'invalid checksum');
  try {
    return point.read(new ByteReader(body));
  } catch (error) {
    throw contentFailure(key, BACKUP_HEAD_BYTES, error);
  }
}

export async function loadPoint(target: ObjectStore, head: BackupHead): Promise<Point> {
  return decodePoint(head, await target.read(backupKey(head.number), BACKUP_HEAD_BYTES, head.imageBytes));
}

/**
 * Whole frames as a slot generation's piece holds them: raw bytes u32, stored bytes u32, and LZ4 unless the two are
 * equal.
 */
export function encodeChunk(frames: Uint8Array): Uint8Array {
  const compressed = frames.length > COMPRESSED_BYTES_MAX ? frames : compress(CODEC.lz4, frames);
  const stored = compressed.length < frames.length ? compressed : frames;
  const chunk = Buffer.allocUnsafe(CHUNK_HEADER_BYTES + stored.length);
  chunk.writeUInt32LE(frames.length, 0);
  chunk.writeUInt32LE(stored.length, 4);
  chunk.set(stored, CHUNK_HEADER_BYTES);
  return chunk;
}

/** The frames of each chunk in a piece whose checksum holds. They are valid until the codec is used again. */
export function* decodeChunks(piece: Uint8Array): Generator<Uint8Array> {
  const view = viewOf(piece);
  for (let at = 0; at < piece.length;) {
    const [rawBytes, storedBytes] = [view.getUint32(at, true), view.getUint32(at + 4, true)];
    at += CHUNK_HEADER_BYTES + storedBytes;
    yield decompressForNow(
      rawBytes === storedBytes ? CODEC.none : CODEC.lz4,
      piece.subarray(at - storedBytes, at),
      rawBytes,
    );
  }
}
