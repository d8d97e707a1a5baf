/** The files of a producer's lane: made when it is first needed, and opened into a ring. */
import type { FileSystem } from '../../base/file-system.ts';
import type { LaneCoordinator } from '../../coordinator/embedded-coordinator.ts';
import { writeFailure } from '../../errors/write-failure.ts';
import type { RingGeometry } from '../../ring/geometry.ts';
import { LaneWords } from '../../ring/lane-words.ts';
import type { LaneStart } from '../../ring/producer.ts';
import { takeShutdownMarker, writeShutdownMarker } from '../../wal/shutdown-marker.ts';
import { flushedOf } from '../../wal/lanes.ts';
import { recoverLane } from '../../wal/recovery.ts';
import { createEmptyLane } from '../../wal/slot-files.ts';
import type { StoreEnvironment } from '../config/environment.ts';
import type { ServedLane } from './producer-lane.ts';
import { isShortage, shortageError, withDescriptor } from '../../base/descriptors.ts';

export interface LaneFiles {
  readonly environment: Pick<StoreEnvironment, 'allocateRing'>;
  readonly fileSystem: FileSystem;
  readonly walDirectory: string;
  readonly storeId: Uint8Array;
  readonly coordinator: LaneCoordinator;
  readonly lane: number;
  readonly geometry: RingGeometry;
  /** Where the log goes on; `undefined` for a lane without files. All of it is in segments. */
  readonly start: LaneStart | undefined;
  /** Whether its blocks may be compressed. */
  readonly hasAreas: boolean;
  /** Whether new files get the size of their slots. */
  readonly preallocate: boolean;
}

/** Makes the files that are missing, and the ring that they are the image of. Rejects with a coded error. */
export async function makeLane(files: LaneFiles): Promise<ServedLane> {
  try {
    return await withDescriptor(() => make(files));
  } catch (error) {
    if (isShortage(error)) throw shortageError(files.walDirectory, error);
    throw writeFailure(files.walDirectory, error);
  }
}

async function make(files: LaneFiles): Promise<ServedLane> {
  const { coordinator, lane, geometry } = files;
  const place = { fileSystem: files.fileSystem, directory: files.walDirectory, storeId: files.storeId, lane };
  const { slotSequence, blockSequence } = await flushedOf(coordinator, lane);
  const flushed = { slotSequence, blockSequence };
  const start = files.start ?? { slotSequence: slotSequence + 1, blockSequence: blockSequence + 1 };
  if (files.start === undefined) {
    // Says, should a crash come between the files, that those that are there hold nothing and the rest can be made.
    await writeShutdownMarker(place, { start, flushed });
    await createEmptyLane(place, geometry, files.preallocate ? geometry.slotBytes : undefined);
    await takeShutdownMarker(place, flushed);
  }
  const ring = files.environment.allocateRing(geometry, files.hasAreas);
  // Reads and judges the headers alone: the log is known to hold nothing.
  await recoverLane({ ...place, geometry, ring, flushed, stored: () => undefined, clean: start, salvage: false });
  // Before the WAL worker and the view of the lane look at it; its producer comes later, and sets the same.
  new LaneWords(ring).reset(start.blockSequence);
  return { lane, ring, geometry, start, released: start.slotSequence - 1 };
}
