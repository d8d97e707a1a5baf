/** Finds the valid blocks in the image of a slot file, wherever they lie. Judges bytes only, not the log. */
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
  /** Of the format; a newer one is found too, since its checksum is made the same way. */
  readonly version: number;
  readonly slotSequence: number;
  readonly blockSequence: number;
  /** Where the block lies in its slot, and the bytes of its frames. */
  readonly position: number;
  readonly payloadBytes: number;
  readonly writeStart: number;
  /** Of a compressed block: where it lies in the file, and the bytes of its pieces. */
  readonly stored?: { readonly position: number; readonly payloadBytes: number };
}

export interface ScanIdentity {
  readonly lane: number;
  readonly storeId: Uint8Array;
  /** Blocks of this slot generation and of older ones are not looked at. Default: all are. */
  readonly flushedSlotGeneration?: number;
}

/** The block at `position` of the slot image in `bytes`; `undefined` when there is no valid one. */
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

/** A compressed block as it lies in its slot; `undefined` when it cannot lie there. */
function atHome(view: DataView, block: FoundBlock): FoundBlock | undefined {
  const stored = { position: block.position, payloadBytes: block.payloadBytes };
  const position = view.getUint32(stored.position + BLOCK_HOME, true);
  const payloadBytes = rawBytesOf(readPieces(view, stored.position) ?? []);
  if (payloadBytes <= stored.payloadBytes || position < stored.position || position % PAGE_BYTES !== 0)
    return undefined;
  if (position + blockBytes(payloadBytes) > view.byteLength) return undefined;
  return { ...block, position, payloadBytes, stored };
}

/** Told of each block of which only the header is there: the slot generation it claims. */
export type TornVisitor = (slotSequence: number) => void;

/**
 * All valid blocks of the image, in order of position. Where none starts, the search goes on at the next page: a
 * corrupt length must not hide the blocks behind it. `from`: the end of blocks that are known. `to`: no block begins
 * behind it.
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

/** For callers that hold up no application. */
export function findBlocks(...search: Parameters<typeof findBlocksSliced>): FoundBlock[] {
  return atOnce(findBlocksSliced(...search));
}

/** What `blockAt` costs for a valid block, in the units of `Sliced`. */
export function checkingWork(block: FoundBlock): number {
  return 4 + (block.stored ?? block).payloadBytes / 2048;
}

/**
 * The slot generation that a header without a valid checksum names; `NaN` when there is no header of this lane. `at`:
 * where `position` of the file lies in `bytes`.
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
