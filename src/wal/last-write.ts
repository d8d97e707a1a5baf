/**
 * After recovery, the store repeats the last write of the log, unchanged. If the sync of that write failed, the page
 * cache may treat its pages as clean although the disk lacks them, so no later sync would store them. Recovery would
 * accept the blocks, and the next power loss would leave a gap before acknowledged records. All earlier writes were
 * synced before the last one began.
 *
 * Rewriting the whole log would slow every opening after a kill, and protect nothing more. Flushing the recovered
 * records instead would make `open()` wait for the object store.
 */
import { join } from 'node:path';
import { writeWhole } from '../base/whole-file.ts';
import type { MillraceError } from '../errors/millrace-error.ts';
import { isDiskFull, writeFailure } from '../errors/write-failure.ts';
import { blockBytes } from '../ring/block-format.ts';
import { type RingGeometry, slotBase, slotIndexOf } from '../ring/geometry.ts';
import type { FoundBlock } from './scan.ts';
import { type LanePlace, slotFileName } from './slot-files.ts';

export interface LastWrite {
  readonly slotIndex: number;
  readonly position: number;
  readonly bytes: Uint8Array;
}

/** Copies the bytes of the log's last write from the ring. The caller must not have decompressed the `blocks` yet. */
export function copyLastWrite(
  ring: SharedArrayBuffer,
  geometry: RingGeometry,
  blocks: readonly FoundBlock[],
): LastWrite | undefined {
  const last = blocks.at(-1);
  if (last === undefined) return undefined;
  const { slotSequence, writeStart } = last;
  const { position, payloadBytes } = last.stored ?? last;
  const image = new Uint8Array(ring, slotBase(geometry, slotSequence), geometry.slotBytes);
  const bytes = image.slice(writeStart, position + blockBytes(payloadBytes));
  return { slotIndex: slotIndexOf(geometry, slotSequence), position: writeStart, bytes };
}

/**
 * Writes and syncs the same bytes again, so a power loss meanwhile does no harm. If the write finds the disk full, as
 * it can on a copy-on-write file system, the error is returned, because the store must still open so that the user can
 * trim. Any other failure is thrown as a coded error.
 */
export async function repeatWrite(place: LanePlace, write: LastWrite): Promise<MillraceError | undefined> {
  const { slotIndex, position, bytes } = write;
  const path = join(place.directory, slotFileName(place.lane, slotIndex));
  let isWritten = false;
  try {
    const file = await place.fileSystem.open(path, { access: 'write' });
    try {
      await writeWhole(file, bytes, position);
      isWritten = true;
      await file.sync();
    } finally {
      await file.close();
    }
    return undefined;
  } catch (error) {
    const failure = writeFailure(path, error);
    if (!isWritten && isDiskFull(failure)) return failure;
    throw failure;
  }
}
