/**
 * Reads a slot file into the zeroed memory of its slot, and leaves out the stretches without unflushed blocks. A file
 * never shrinks and is mostly flushed blocks or zeros, which would make the whole slot resident.
 */
import { alignUp, PAGE_BYTES, viewOf } from '../base/bytes.ts';
import type { FileHandle } from '../base/file-system.ts';
import { releaseMemory } from '../base/release-memory.ts';
import { MIB } from '../limits/limits.ts';
import { BLOCK_HEADER_BYTES, BLOCK_MAGIC, readBlockHeader } from '../ring/block-format.ts';

const WINDOW_BYTES: number = MIB;

export interface SparseRead {
  /** Of the file, up to those of the image. */
  readonly fileBytes: number;
  /** The image was not written behind these. */
  readonly touchedBytes: number;
}

/**
 * The image gets the first window, and each with a part of what may be a block of a later slot generation than that.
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
    // The log is likely to go on where it ends with a window.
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

/** Returns how many bytes the file had. */
async function fill(file: FileHandle, into: Uint8Array, position: number): Promise<number> {
  let filled = 0;
  for (let count = 1; count > 0 && filled < into.length; filled += count) {
    count = await file.read(into, filled, into.length - filled, position + filled);
  }
  return filled;
}

/** How far the unflushed blocks reach that begin in the window, by their unverified headers; 0 if there are none. */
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
