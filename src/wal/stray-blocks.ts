/**
 * Repairs a log behind a stale shutdown marker. Releases up to 0.4.0 believed such a marker at each opening, and wrote
 * over the beginning of the log. The rest of an earlier, longer run then follows the last run, and looks like damage.
 */
import { join } from 'node:path';
import { PAGE_BYTES } from '../base/bytes.ts';
import { inSlices, type Sliced } from '../base/slices.ts';
import { writeWholeSync } from '../base/whole-file.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { warn } from '../errors/warnings.ts';
import { writeFailure } from '../errors/write-failure.ts';
import { slotIndexOf } from '../ring/geometry.ts';
import { fillingsOf, walkLog } from './log-walk.ts';
import { type LoadedSlot, loadSlots, recoverSlots, type RecoveryInput } from './recovery.ts';
import type { FoundBlock } from './scan.ts';
import { slotFileName } from './slot-files.ts';

/** Ends the log where it no longer continues. The marker must stay until this is done. Leaves the ring unusable. */
export async function dropStrayBlocks(input: RecoveryInput): Promise<void> {
  const [first, ...others] = await inSlices(strayBlocks(input, await loadSlots(input)));
  if (first === undefined) return;
  invalidate(input, others);
  // Last, because it may be what shows that the marker is stale.
  invalidate(input, [first]);
  warn(
    'ERR_MILLRACE_WAL_GAP',
    `${input.directory}: an earlier version of millrace skipped a part of the WAL and wrote other records in its ` +
      `place: the remaining ${others.length + 1} blocks of that part do not continue their streams, and were dropped`,
  );
}

function* strayBlocks(input: RecoveryInput, slots: readonly LoadedSlot[]): Sliced<FoundBlock[]> {
  const { flushed } = input;
  const found = slots.map(({ blocks }) => blocks);
  const { blocks, damages } = yield* walkLog(fillingsOf(found, flushed.slotSequence), flushed.blockSequence + 1);
  const before = (end: number): Set<FoundBlock> => new Set(blocks.filter(({ blockSequence }) => blockSequence < end));
  let kept = before(damages[0]?.blockSequence ?? Infinity);
  // Every run starts with the block that is due. Without it, the damage has another cause, which recovery reports.
  if (kept.size === 0) return [];
  try {
    const intact = slots.map((slot) => ({ ...slot, blocks: slot.blocks.filter((block) => kept.has(block)) }));
    yield* recoverSlots(input, intact);
    if (damages.length === 0) return [];
  } catch (error) {
    if (!isMillraceError(error, 'ERR_MILLRACE_WAL_GAP')) throw error;
    kept = before(Number(error.details['blockSequence']));
  }
  const strays = found.flat().filter((block) => !kept.has(block));
  return strays.sort((left, right) => left.slotSequence - right.slotSequence);
}

function invalidate({ fileSystem, directory, lane, geometry }: RecoveryInput, blocks: readonly FoundBlock[]): void {
  const zeros = new Uint8Array(PAGE_BYTES);
  for (const filling of new Set(blocks.map(({ slotSequence }) => slotSequence))) {
    const path = join(directory, slotFileName(lane, slotIndexOf(geometry, filling)));
    const file = fileSystem.openSync(path, { access: 'write' });
    try {
      for (const block of blocks) {
        if (block.slotSequence === filling) writeWholeSync(file, zeros, (block.stored ?? block).position);
      }
      file.syncSync();
    } catch (error) {
      throw writeFailure(path, error);
    } finally {
      file.closeSync();
    }
  }
}
