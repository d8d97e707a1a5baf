/**
 * Reads a whole slot file, but copies only the stretches with unflushed blocks into its image, the memory of its slot.
 * A file never shrinks and is mostly flushed blocks or zeros. Copying those too would make the whole slot take physical
 * memory.
 */
import { alignUp, PAGE_BYTES, viewOf } from '../base/bytes.ts';
import type { FileHandle } from '../base/file-system.ts';
import { releaseMemory } from '../base/release-memory.ts';
import { MIB } from '../limits/limits.ts';
import { BLOCK_HEADER_BYTES, BLOCK_MAGIC, readBlockHeader } from '../ring/block-format.ts';

const WINDOW_BYTES: number = MIB;

export interface SparseRead {
  /** The length of the file, or that of the image if the file is longer. */
  readonly fileBytes: number;
  /** The read wrote nothing to the image after this position. */
  readonly touchedBytes: number;
}

/**
 * Reads the file in windows of `WINDOW_BYTES`. The image gets the first window, and each window that may hold part of a
 * block newer than `flushedSlotGeneration`.
 */
export async function readUnflushed(
  file: FileHandle,
  image: Uint8Array,
  flushedSlotGeneration: number,
): Promise<SparseRead> {
  let aside: Uint8Array | undefined;
  let position = 0;
  let neededBytes = 0;
  let touchedBytes = 0;
  while (position < image.length) {
    const place = image.subarray(position, position + WINDOW_BYTES);
    // Read straight into the image if an unflushed block reaches this window or ends just before it, since the log
    // probably continues here. Otherwise read into a scratch buffer first.
    const into = neededBytes >= position ? place : (aside ??= new Uint8Array(WINDOW_BYTES)).subarray(0, place.length);
    const window = into.subarray(0, await fill(file, into, position));
    const claimed = claimedEnd(window, flushedSlotGeneration);
    if (claimed > 0) neededBytes = Math.max(neededBytes, position + claimed);
    if (claimed > 0 && into !== place) place.set(window);
    if (claimed > 0 || into === place) touchedBytes = position + window.length;
    position += window.length;
    if (window.length < place.length) break;
  }
  if (aside !== undefined) releaseMemory(aside);
  return { fileBytes: position, touchedBytes };
}

/** Reads from `position` until `into` is full or the file ends, and returns the number of bytes read. */
async function fill(file: FileHandle, into: Uint8Array, position: number): Promise<number> {
  let filled = 0;
  for (let count = 1; count > 0 && filled < into.length; filled += count) {
    count = await file.read(into, filled, into.length - filled, position + filled);
  }
  return filled;
}

/**
 * Returns the furthest end of the unflushed blocks that begin in the window, counted from the window's start, or 0 if
 * there are none. It trusts their headers without verifying checksums.
 */
function claimedEnd(window: Uint8Array, flushedSlotGeneration: number): number {
  const view = viewOf(window);
  let end = 0;
  for (let at = 0; at + BLOCK_HEADER_BYTES <= window.length; at += PAGE_BYTES) {
    if (view.getUint32(at + 8, true) !== BLOCK_MAGIC) continue;
    const { slotSequence, payloadBytes } = readBlockHeader(view, at);
    if (slotSequence > flushedSlotGeneration)
      end = Math.max(end, alignUp(at + BLOCK_HEADER_BYTES + payloadBytes, PAGE_BYTES));
  }
  return end;
}
