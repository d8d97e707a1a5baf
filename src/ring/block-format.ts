/**
 * The header of a block, whose frames are closed together and share one checksum. The header lies in the ring itself,
 * in front of the frames, so that the bytes in memory are the bytes on disk. The producer writes all fields except the
 * two that are marked as the WAL worker's. A compressed block is a copy of such a block, in whose header the compressor
 * and the WAL worker also change the version, the position, the payload bytes and the home. See
 * `docs/internals/formats/wal.md`.
 *
 * ```
 *   0 checksum u64     xxh64 of bytes [8, 64 + payloadBytes), seeded by slot sequence and position      (WAL worker)
 *   8 magic u32        "MRBK"
 *  12 version u16, lane u16
 *  16 store id 16 B
 *  32 slot sequence u64   which generation of the slot: a recycled file holds blocks of older sequences
 *  40 block sequence u64  contiguous over the whole life of a lane
 *  48 position u32        of this header in the slot
 *  52 payload bytes u32   of frames behind the header; padding to 4,096 follows and is not covered
 *  56 write start u32     where the write that carried this block began: all before it was durable     (WAL worker)
 *  60 home u32            0, or a compressed block's position in the slot; its `position` is then that in the file
 * ```
 */
import { alignUp, PAGE_BYTES, readUint64, writeUint64 } from '../base/bytes.ts';
import { WAL_BLOCK_VERSIONS } from '../base/format-versions.ts';

export const BLOCK_MAGIC = 0x4b42524d;
export const BLOCK_VERSION: number = WAL_BLOCK_VERSIONS.plain;
/** The version of a block whose payload is compressed: see `src/wal/compressed-block.ts`. */
const BLOCK_VERSION_COMPRESSED = WAL_BLOCK_VERSIONS.compressed;
/**
 * The versions of a plain and of a compressed block in which a record has headers (pairs of name and value). They have
 * their own numbers so that older versions of millrace, which cannot read such records, refuse these blocks.
 */
const BLOCK_VERSION_HEADERS = WAL_BLOCK_VERSIONS.headers;
const BLOCK_VERSION_HEADERS_COMPRESSED = WAL_BLOCK_VERSIONS.compressedHeaders;
export const BLOCK_VERSION_MAX: number = BLOCK_VERSION_HEADERS_COMPRESSED;
export const BLOCK_HEADER_BYTES = 64;
/** The checksum covers everything from here to the end of the payload. */
export const BLOCK_CHECKED_FROM = 8;
export const STORE_ID_BYTES = 16;

const CHECKSUM = 0;
const MAGIC = 8;
const VERSION = 12;
const LANE = 14;
const STORE_ID = 16;
const SLOT_SEQUENCE = 32;
const BLOCK_SEQUENCE = 40;
const POSITION = 48;
const PAYLOAD_BYTES = 52;
const WRITE_START = 56;
export const BLOCK_HOME = 60;

/**
 * The fields of a block's header. Readers of the WAL compare them with the values that they expect at the block's
 * position.
 */
export interface BlockHeader {
  readonly checksum: bigint;
  readonly magic: number;
  readonly version: number;
  readonly lane: number;
  readonly storeId: Uint8Array;
  readonly slotSequence: number;
  readonly blockSequence: number;
  readonly position: number;
  readonly payloadBytes: number;
  readonly writeStart: number;
}

export type ProducedBlock = Omit<BlockHeader, 'checksum' | 'magic' | 'version' | 'writeStart'>;

export function isCompressedVersion(version: number): boolean {
  return version === BLOCK_VERSION_COMPRESSED || version === BLOCK_VERSION_HEADERS_COMPRESSED;
}

export function isHeadersVersion(version: number): boolean {
  return version === BLOCK_VERSION_HEADERS || version === BLOCK_VERSION_HEADERS_COMPRESSED;
}

/** Writes the producer's part of the header at `at` in `view`, a view of ring memory. */
export function writeBlockHeader(view: DataView, at: number, block: ProducedBlock, hasHeaders = false): void {
  view.setUint32(at + MAGIC, BLOCK_MAGIC, true);
  view.setUint16(at + VERSION, hasHeaders ? BLOCK_VERSION_HEADERS : BLOCK_VERSION, true);
  view.setUint16(at + LANE, block.lane, true);
  new Uint8Array(view.buffer, view.byteOffset + at + STORE_ID, STORE_ID_BYTES).set(block.storeId);
  writeUint64(view, at + SLOT_SEQUENCE, block.slotSequence);
  writeUint64(view, at + BLOCK_SEQUENCE, block.blockSequence);
  view.setUint32(at + POSITION, block.position, true);
  view.setUint32(at + PAYLOAD_BYTES, block.payloadBytes, true);
  view.setUint32(at + BLOCK_HOME, 0, true);
}

/**
 * Changes the payload's length in a header that is already written. The version is written first, so the header stays
 * valid if the thread is terminated between the two writes.
 */
export function resizeBlock(view: DataView, at: number, payloadBytes: number, hasHeaders: boolean): void {
  if (hasHeaders) view.setUint16(at + VERSION, BLOCK_VERSION_HEADERS, true);
  view.setUint32(at + PAYLOAD_BYTES, payloadBytes, true);
}

/** Turns the header at `at`, which is a copy of a plain block's header, into the header of its compressed form. */
export function markCompressed(view: DataView, at: number, payloadBytes: number): void {
  const hasHeaders = isHeadersVersion(view.getUint16(at + VERSION, true));
  view.setUint16(at + VERSION, hasHeaders ? BLOCK_VERSION_HEADERS_COMPRESSED : BLOCK_VERSION_COMPRESSED, true);
  view.setUint32(at + PAYLOAD_BYTES, payloadBytes, true);
  view.setUint32(at + BLOCK_HOME, view.getUint32(at + POSITION, true), true);
}

/** Sets the position in the WAL file at which a compressed block is about to be written. */
export function placeBlock(view: DataView, at: number, position: number): void {
  view.setUint32(at + POSITION, position, true);
}

/** Writes the WAL worker's part of the header: first the write start, and then the checksum, which covers it. */
export function sealBlock(
  view: DataView,
  at: number,
  writeStart: number,
  checksum: (from: number, to: number) => bigint,
): void {
  view.setUint32(at + WRITE_START, writeStart, true);
  const end = at + BLOCK_HEADER_BYTES + view.getUint32(at + PAYLOAD_BYTES, true);
  view.setBigUint64(at + CHECKSUM, checksum(at + BLOCK_CHECKED_FROM, end), true);
}

/** Reads a header without validating it. */
export function readBlockHeader(view: DataView, at: number): BlockHeader {
  return {
    checksum: view.getBigUint64(at + CHECKSUM, true),
    magic: view.getUint32(at + MAGIC, true),
    version: view.getUint16(at + VERSION, true),
    lane: view.getUint16(at + LANE, true),
    storeId: new Uint8Array(view.buffer, view.byteOffset + at + STORE_ID, STORE_ID_BYTES).slice(),
    slotSequence: readUint64(view, at + SLOT_SEQUENCE),
    blockSequence: readUint64(view, at + BLOCK_SEQUENCE),
    position: view.getUint32(at + POSITION, true),
    payloadBytes: view.getUint32(at + PAYLOAD_BYTES, true),
    writeStart: view.getUint32(at + WRITE_START, true),
  };
}

/** Reads only the payload's length, without validation. The caller must know that a block begins at `at`. */
export function payloadBytesAt(view: DataView, at: number): number {
  return view.getUint32(at + PAYLOAD_BYTES, true);
}

export function blockSequenceAt(view: DataView, at: number): number {
  return readUint64(view, at + BLOCK_SEQUENCE);
}

/** Whether the header at `at` names the given block sequence, slot generation and position. */
export function isBlockAt(view: DataView, at: number, block: number, slotSequence: number, position: number): boolean {
  return (
    blockSequenceAt(view, at) === block &&
    readUint64(view, at + SLOT_SEQUENCE) === slotSequence &&
    view.getUint32(at + POSITION, true) === position
  );
}

/** The bytes a block occupies: header, payload and padding. */
export function blockBytes(payloadBytes: number): number {
  return alignUp(BLOCK_HEADER_BYTES + payloadBytes, PAGE_BYTES);
}

/** Seeds the checksum, so that a valid block at the wrong place, or of an older slot generation, does not pass. */
export function blockSeed(slotSequence: number, position: number): bigint {
  return (BigInt(slotSequence) << 32n) | BigInt(position);
}
