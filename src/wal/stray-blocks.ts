/**
 * Repairs a log that has a stale shutdown marker, which is one that survived later writes. Releases up to 0.4.0 trusted
 * such a marker at each opening, so each *session*, from an opening to a crash, wrote over the start of the same log.
 * If an earlier session was longer, its remaining blocks follow those of the last session and look like corruption.
 * These are the *stray* blocks. Old records that happen to continue their streams' offsets can go undetected, and then
 * stay in the log.
 */
import { dirname, join } from 'node:path';
import { PAGE_BYTES, viewOf } from '../base/bytes.ts';
import { inSlices, type Sliced } from '../base/slices.ts';
import { replaceFileSync, writeWholeSync } from '../base/whole-file.ts';
import { xxh64 } from '../codec/checksum.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { warn } from '../errors/warnings.ts';
import { writeFailure } from '../errors/write-failure.ts';
import { readFrameHeader } from '../record/frame-reader.ts';
import { BLOCK_HEADER_BYTES, blockBytes } from '../ring/block-format.ts';
import { slotBase, slotIndexOf } from '../ring/geometry.ts';
import { slotGenerationsOf, walkLog } from './log-walk.ts';
import { type LoadedSlot, loadSlots, recoverSlots, type RecoveryInput } from './recovery.ts';
import { claimedSlotGeneration, type FoundBlock } from './scan.ts';
import { slotFileName } from './slot-files.ts';

/**
 * Copies the files with stray blocks aside, and then invalidates those blocks. The caller must keep the stale marker
 * until this resolves, so that an interrupted repair is repeated. The ring's content is unusable afterwards.
 */
export async function dropStrayBlocks(lane: RecoveryInput): Promise<void> {
  // Read the flushed blocks too, because `copy` saves whole files from the ring.
  const input = { ...lane, readsAll: true };
  const strays = await inSlices(strayBlocks(input, await loadSlots(input)));
  if (strays.length === 0) return;
  // Load the files again, because the search has changed their images in the ring.
  await loadSlots(input);
  const copies = [...new Set(strays.map(({ slotSequence }) => slotSequence))].map((slotGeneration) =>
    copy(input, slotGeneration),
  );
  invalidate(input, strays.slice(1));
  // Invalidate the first stray block last. It may be the only sign of two sessions, which a repeated repair needs.
  invalidate(input, strays.slice(0, 1));
  warn(
    'ERR_MILLRACE_WAL_GAP',
    `${input.directory}: an earlier version of millrace skipped a part of the WAL and wrote other records in its ` +
      `place: the remaining ${strays.length} blocks of that part do not continue their streams, and were moved to ` +
      copies.join(' and '),
  );
}

/**
 * Returns the stray blocks. Without a sign of a second session it returns none, and recovery reports any corruption.
 */
function* strayBlocks(input: RecoveryInput, slots: readonly LoadedSlot[]): Sliced<FoundBlock[]> {
  const { flushed } = input;
  const bySlot = slots.map(({ blocks }) => blocks);
  const found = bySlot.flat();
  const { blocks } = yield* walkLog(slotGenerationsOf(bySlot, flushed.slotSequence), flushed.blockSequence + 1);
  const breaks = blocks.flatMap((last, index) => {
    const next = blocks[index + 1];
    return next?.blockSequence === last.blockSequence + 1
      ? []
      : [{ last, next, isBroken: hasHeaderAfter(input, last) }];
  });
  const gap = yield* firstGap(input, slots);
  const seam = breaks.find(
    ({ last, next, isBroken }) =>
      isMisnumberedAfter(last, found) || (!isBroken && next !== undefined && timeOf(input, next) < timeOf(input, last)),
  );
  const end = Math.min(gap, (seam?.last.blockSequence ?? Infinity) + 1);
  const kept = new Set(blocks.filter(({ blockSequence }) => blockSequence < end));
  // Every session begins at the offsets that the manifest has, so a gap in the very first block has another cause.
  if (end === Infinity || kept.size === 0) return [];
  return found.filter((block) => !kept.has(block)).sort((left, right) => left.slotSequence - right.slotSequence);
}

/**
 * Returns the sequence of the first block with a gap in its offsets that no corruption explains, or `Infinity`. It runs
 * a trial salvage, which changes the images in the ring.
 */
function* firstGap(input: RecoveryInput, slots: readonly LoadedSlot[]): Sliced<number> {
  try {
    yield* recoverSlots({ ...input, salvage: true }, slots);
    return Infinity;
  } catch (error) {
    if (!isMillraceError(error, 'ERR_MILLRACE_WAL_GAP')) throw error;
    return Number(error.details['blockSequence']);
  }
}

/**
 * Whether the next valid block after `last` has a sequence that the same session cannot have written there. If
 * corruption separates the two, at least one sequence is missing, and each missing block takes at least a page.
 */
function isMisnumberedAfter(last: FoundBlock, found: readonly FoundBlock[]): boolean {
  const next = found.find(
    ({ slotSequence, position }) => slotSequence === last.slotSequence && position >= endOf(last),
  );
  if (next === undefined) return false;
  const missing = next.blockSequence - last.blockSequence - 1;
  return missing < 1 || missing * PAGE_BYTES > next.position - endOf(last);
}

function hasHeaderAfter(input: RecoveryInput, last: FoundBlock): boolean {
  const image = imageOf(input, last.slotSequence);
  return endOf(last) < image.length && claimedSlotGeneration(image, endOf(last), input) === last.slotSequence;
}

/** Returns the timestamp of the block's first frame, or `NaN` if that frame has none. */
function timeOf(input: RecoveryInput, { slotSequence, position }: FoundBlock): number {
  return readFrameHeader(viewOf(imageOf(input, slotSequence)), position + BLOCK_HEADER_BYTES).timestamp || NaN;
}

function endOf({ position, payloadBytes }: FoundBlock): number {
  return position + blockBytes(payloadBytes);
}

function imageOf({ ring, geometry }: RecoveryInput, slotGeneration: number): Uint8Array {
  return new Uint8Array(ring, slotBase(geometry, slotGeneration), geometry.slotBytes);
}

/**
 * Copies a slot file to the parent of the WAL's folder, because a change of geometry removes that folder. The copy's
 * name depends on its content, so repeating an interrupted repair does not replace the first copy.
 */
function copy(input: RecoveryInput, slotGeneration: number): string {
  const { fileSystem, directory, lane, geometry } = input;
  const name = slotFileName(lane, slotIndexOf(geometry, slotGeneration));
  const bytes = imageOf(input, slotGeneration).subarray(0, fileSystem.statSync(join(directory, name))?.size);
  const path = join(dirname(directory), `${name}.${xxh64(bytes).toString(16)}.stray`);
  try {
    replaceFileSync(fileSystem, path, bytes);
  } catch (error) {
    throw writeFailure(path, error);
  }
  return path;
}

function invalidate({ fileSystem, directory, lane, geometry }: RecoveryInput, blocks: readonly FoundBlock[]): void {
  const zeros = new Uint8Array(PAGE_BYTES);
  for (const slotGeneration of new Set(blocks.map(({ slotSequence }) => slotSequence))) {
    const path = join(directory, slotFileName(lane, slotIndexOf(geometry, slotGeneration)));
    const file = fileSystem.openSync(path, { access: 'write' });
    try {
      for (const block of blocks) {
        if (block.slotSequence === slotGeneration) writeWholeSync(file, zeros, (block.stored ?? block).position);
      }
      file.syncSync();
    } catch (error) {
      throw writeFailure(path, error);
    } finally {
      file.closeSync();
    }
  }
}
