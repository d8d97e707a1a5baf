/**
 * The last write of a recovered log is written once more. If its sync had failed, the page cache may hold it as clean
 * although the disk does not, and no later sync would store it. Earlier writes were synced before it began.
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

/** Copies it from the ring, in which the `blocks` of the log must still lie as they do in their files. */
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
 * The bytes stay the same, so a power loss in between changes nothing. Returns the error if the write finds no room, as
 * on a copy-on-write file system: the store must then open for trims. Throws any other as a coded error.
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
