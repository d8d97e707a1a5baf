/**
 * The payload of a compressed block (format version 2 or 4 in the block header) is a sequence of pieces. Each piece
 * holds whole frames and is compressed by itself, so that the flush can store a large piece of one stream as a chunk.
 * It begins with this header:
 *
 * ```
 *   0 raw bytes u32      of the piece's frames
 *   4 stored bytes u32   of one LZ4 block; equal to the raw bytes if the frames are not compressed
 *   8 first frame u32    the position that the piece's first frame has in the slot, uncompressed
 *  12 last frame u32     the same for its last frame
 * ```
 */
import { alignUp, viewOf } from '../base/bytes.ts';
import { CODEC, decompressForNow } from '../codec/compression.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { BLOCK_HEADER_BYTES, payloadBytesAt } from '../ring/block-format.ts';
import { FRAME_ALIGNMENT } from '../record/frame-format.ts';

export const PIECE_HEADER_BYTES = 16;

const RAW_BYTES = 0;
const STORED_BYTES = 4;
const FIRST_FRAME = 8;
const LAST_FRAME = 12;

export interface PieceHeader {
  readonly rawBytes: number;
  readonly storedBytes: number;
  readonly firstFrame: number;
  readonly lastFrame: number;
}

export interface Piece extends PieceHeader {
  /** The index in the view at which the piece's stored bytes begin, after its header. */
  readonly at: number;
}

/** The bytes a piece occupies: header, stored bytes and padding. */
export function pieceBytes(storedBytes: number): number {
  return PIECE_HEADER_BYTES + alignUp(storedBytes, FRAME_ALIGNMENT);
}

export function writePieceHeader(view: DataView, at: number, piece: PieceHeader): void {
  view.setUint32(at + RAW_BYTES, piece.rawBytes, true);
  view.setUint32(at + STORED_BYTES, piece.storedBytes, true);
  view.setUint32(at + FIRST_FRAME, piece.firstFrame, true);
  view.setUint32(at + LAST_FRAME, piece.lastFrame, true);
}

/**
 * Lists the pieces of the block at index `block` of `view`. Returns `undefined` if a piece's header is invalid, or if
 * the pieces do not fill the payload exactly.
 */
export function readPieces(view: DataView, block: number): Piece[] | undefined {
  const end = block + BLOCK_HEADER_BYTES + payloadBytesAt(view, block);
  const pieces: Piece[] = [];
  let at = block + BLOCK_HEADER_BYTES;
  while (at + PIECE_HEADER_BYTES <= end) {
    const rawBytes = view.getUint32(at + RAW_BYTES, true);
    const storedBytes = view.getUint32(at + STORED_BYTES, true);
    if (storedBytes === 0 || storedBytes > rawBytes || rawBytes % FRAME_ALIGNMENT !== 0) return undefined;
    const firstFrame = view.getUint32(at + FIRST_FRAME, true);
    const lastFrame = view.getUint32(at + LAST_FRAME, true);
    pieces.push({ rawBytes, storedBytes, firstFrame, lastFrame, at: at + PIECE_HEADER_BYTES });
    at += pieceBytes(storedBytes);
  }
  return at === end ? pieces : undefined;
}

export function rawBytesOf(pieces: readonly Piece[]): number {
  return pieces.reduce((sum, { rawBytes }) => sum + rawBytes, 0);
}

/**
 * Decompresses the frames of `block`, which begins with the block header, into `target`. Returns false if the pieces
 * are malformed, or if their frames do not fill `target` exactly.
 */
export function expandPieces(block: Uint8Array, target: Uint8Array): boolean {
  const pieces = readPieces(viewOf(block), 0);
  if (pieces === undefined || rawBytesOf(pieces) !== target.length) return false;
  let to = 0;
  for (const { rawBytes, storedBytes, at } of pieces) {
    const codec = storedBytes === rawBytes ? CODEC.none : CODEC.lz4;
    try {
      target.set(decompressForNow(codec, block.subarray(at, at + storedBytes), rawBytes), to);
    } catch (error) {
      if (isMillraceError(error, 'ERR_MILLRACE_SEGMENT_CORRUPT')) return false;
      throw error;
    }
    to += rawBytes;
  }
  return true;
}
