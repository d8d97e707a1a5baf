/** Turns the compressed blocks that a scan has found into frames. */
import { viewOf } from '../base/bytes.ts';
import { xxh64 } from '../codec/checksum.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import {
  BLOCK_HEADER_BYTES,
  blockBytes,
  blockSeed,
  isHeadersVersion,
  sealBlock,
  writeBlockHeader,
} from '../ring/block-format.ts';
import { type FrameHeader, walkFrames } from '../record/frame-reader.ts';
import { expandPieces } from './compressed-block.ts';
import type { FoundBlock, ScanIdentity } from './scan.ts';

export const MALFORMED = 'malformed compressed block';

/**
 * Visits the frames of a block in the image of its file, and decompresses a copy if necessary. `visit` gets the
 * position that each frame has in the slot when it is uncompressed. Throws a coded error if the block is malformed.
 */
export function walkBlock(
  image: Uint8Array,
  block: FoundBlock,
  visit: (header: FrameHeader, at: number) => void,
): void {
  const { payloadBytes, stored } = block;
  const from = block.position + BLOCK_HEADER_BYTES;
  const corrupt = (problem: string, at: number): MillraceError =>
    new MillraceError('ERR_MILLRACE_WAL_CORRUPT', `${problem} at ${from + at}, in a block with a valid checksum`);
  const frames = stored === undefined ? image.subarray(from, from + payloadBytes) : new Uint8Array(payloadBytes);
  if (stored !== undefined && !expandPieces(image.subarray(stored.position), frames)) throw corrupt(MALFORMED, 0);
  walkFrames(viewOf(frames), 0, payloadBytes, corrupt, (header, at) => {
    visit(header, from + at);
  });
}

/**
 * Replaces a compressed block in the image of its file by the uncompressed block. That may overwrite later compressed
 * blocks, so the caller must expand the last block first. With `seals`, the block also gets zeroed padding and a valid
 * checksum, so that the image can be written to a file. Returns false if the block cannot be decompressed.
 */
export function expandInPlace(image: Uint8Array, block: FoundBlock, identity: ScanIdentity, seals: boolean): boolean {
  const { position, payloadBytes, stored, slotSequence, blockSequence } = block;
  if (stored === undefined) return true;
  const compressed = image.slice(stored.position, stored.position + BLOCK_HEADER_BYTES + stored.payloadBytes);
  const end = position + BLOCK_HEADER_BYTES + payloadBytes;
  image.fill(0, stored.position, stored.position + BLOCK_HEADER_BYTES);
  if (!expandPieces(compressed, image.subarray(position + BLOCK_HEADER_BYTES, end))) return false;
  const view = viewOf(image);
  const { lane, storeId } = identity;
  const expanded = { lane, storeId, slotSequence, blockSequence, position, payloadBytes };
  writeBlockHeader(view, position, expanded, isHeadersVersion(block.version));
  if (!seals) return true;
  image.fill(0, end, position + blockBytes(payloadBytes));
  const seed = blockSeed(slotSequence, position);
  sealBlock(view, position, block.writeStart, (from, to) => xxh64(image.subarray(from, to), seed));
  return true;
}
