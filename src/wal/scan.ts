/** Finds the valid blocks in the image of a slot file, wherever they lie. `log-walk.ts` decides which form the log. */
import { bytesEqual, PAGE_BYTES } from '../base/bytes.ts';
import { atOnce, type Sliced } from '../base/slices.ts';
import { xxh64 } from '../codec/checksum.ts';
import {
  BLOCK_CHECKED_FROM,
  BLOCK_HEADER_BYTES,
  BLOCK_HOME,
  BLOCK_MAGIC,
  BLOCK_VERSION,
  BLOCK_VERSION_MAX,
  blockBytes,
  blockSeed,
  isCompressedVersion,
  readBlockHeader,
} from '../ring/block-format.ts';
import { FIRST_BLOCK_POSITION } from '../ring/geometry.ts';
import { rawBytesOf, readPieces } from './compressed-block.ts';

/** Roughly the microseconds that the scan spends on a page without a valid block. */
const EMPTY_PAGE_WORK = 0.25;

/** A block whose checksum holds and whose header names the place it lies at. */
export interface FoundBlock {
  /**
   * The block's format version. The scan also finds blocks of future versions, which must compute their checksum in the
   * same way, so that recovery can report them as too new.
   */
  readonly version: number;
  readonly slotSequence: number;
  readonly blockSequence: number;
  /** The position of the block in its slot, and the size of its frames. Both are those of the uncompressed block. */
  readonly position: number;
  readonly payloadBytes: number;
  readonly writeStart: number;
  /** Only a compressed block has this: its position in the file, and the size of its pieces. */
  readonly stored?: { readonly position: number; readonly payloadBytes: number };
}

export interface ScanIdentity {
  readonly lane: number;
  readonly storeId: Uint8Array;
  /** The scan skips the blocks of this slot generation and of older ones. By default it skips none. */
  readonly flushedSlotGeneration?: number;
}

/** The block at `position` of the slot image in `bytes`, or `undefined` if it is invalid or skipped as flushed. */
export function blockAt(bytes: Uint8Array, position: number, identity: ScanIdentity): FoundBlock | undefined {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (view.getUint32(position + 8, true) !== BLOCK_MAGIC) return undefined;
  const header = readBlockHeader(view, position);
  const { slotSequence, blockSequence, payloadBytes, writeStart } = header;
  const end = position + BLOCK_HEADER_BYTES + payloadBytes;
  if (header.version < BLOCK_VERSION || header.lane !== identity.lane) return undefined;
  if (header.position !== position || end > bytes.byteLength) return undefined;
  if (Number.isNaN(slotSequence) || Number.isNaN(blockSequence) || writeStart > position) return undefined;
  const isCompressed = isCompressedVersion(header.version);
  const isPlain = header.version <= BLOCK_VERSION_MAX && !isCompressed;
  if (isPlain && view.getUint32(position + BLOCK_HOME, true) !== 0) return undefined;
  if (slotSequence <= (identity.flushedSlotGeneration ?? -1)) return undefined;
  if (!bytesEqual(header.storeId, identity.storeId)) return undefined;
  const seed = blockSeed(slotSequence, position);
  if (xxh64(bytes.subarray(position + BLOCK_CHECKED_FROM, end), seed) !== header.checksum) return undefined;
  const block = { version: header.version, slotSequence, blockSequence, position, payloadBytes, writeStart };
  return isCompressed ? atHome(view, block) : block;
}

/**
 * Gives a compressed block the position and size that it has uncompressed. The header calls that position its *home*.
 * Returns `undefined` if the pieces are malformed, or the uncompressed block cannot lie there.
 */
function atHome(view: DataView, block: FoundBlock): FoundBlock | undefined {
  const stored = { position: block.position, payloadBytes: block.payloadBytes };
  const position = view.getUint32(stored.position + BLOCK_HOME, true);
  const payloadBytes = rawBytesOf(readPieces(view, stored.position) ?? []);
  if (payloadBytes <= stored.payloadBytes || position < stored.position || position % PAGE_BYTES !== 0)
    return undefined;
  if (position + blockBytes(payloadBytes) > view.byteLength) return undefined;
  return { ...block, position, payloadBytes, stored };
}

/** Receives the slot sequence from each block header that the scan finds but does not accept, as after a torn write. */
export type TornVisitor = (slotSequence: number) => void;

/**
 * Returns the valid blocks of the image, in order of position. Where no valid block starts, the search moves on by one
 * page, so that a corrupt length cannot hide later blocks. It looks only for blocks that begin between `from` and `to`.
 */
export function* findBlocksSliced(
  bytes: Uint8Array,
  identity: ScanIdentity,
  torn?: TornVisitor,
  from: number = FIRST_BLOCK_POSITION,
  to: number = bytes.byteLength,
): Sliced<FoundBlock[]> {
  const found: FoundBlock[] = [];
  let position = from;
  while (position + BLOCK_HEADER_BYTES <= Math.min(to, bytes.byteLength)) {
    const block = blockAt(bytes, position, identity);
    if (block === undefined) {
      const claimed = torn === undefined ? NaN : claimedSlotGeneration(bytes, position, identity);
      if (!Number.isNaN(claimed)) torn?.(claimed);
      position += PAGE_BYTES;
      yield EMPTY_PAGE_WORK;
    } else {
      found.push(block);
      position += blockBytes((block.stored ?? block).payloadBytes);
      yield checkingWork(block);
    }
  }
  return found;
}

/** As `findBlocksSliced`, but without pauses, for callers that do not run on an application's event loop. */
export function findBlocks(...search: Parameters<typeof findBlocksSliced>): FoundBlock[] {
  return atOnce(findBlocksSliced(...search));
}

/** Roughly the microseconds that `blockAt` spends on a valid block. */
export function checkingWork(block: FoundBlock): number {
  return 4 + (block.stored ?? block).payloadBytes / 2048;
}

/**
 * Returns the slot sequence in the block header at `position` of the file, without verifying the checksum. Returns
 * `NaN` if no header of this store and lane is there. `at` is the header's index in `bytes`, which may be only a part
 * of the file.
 */
export function claimedSlotGeneration(
  bytes: Uint8Array,
  position: number,
  { lane, storeId }: ScanIdentity,
  at: number = position,
): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (view.getUint32(at + 8, true) !== BLOCK_MAGIC) return NaN;
  const header = readBlockHeader(view, at);
  const ours = header.lane === lane && header.position === position && bytesEqual(header.storeId, storeId);
  return ours ? header.slotSequence : NaN;
}
