/** Which lanes a store's WAL has, and how far each is flushed. */
import type { FileSystem } from '../base/file-system.ts';
import type { LaneStart } from '../ring/producer.ts';
import { parseSlotFileName } from './slot-files.ts';

/** The lane of the store's own thread. */
export const LANE = 0;

/** Lanes of producers that have a file, and the slots they have one of. */
export function lanesOf(fileSystem: FileSystem, directory: string): Map<number, number[]> {
  const lanes = new Map<number, number[]>();
  for (const name of fileSystem.listSync(directory).sort()) {
    const parsed = parseSlotFileName(name);
    if (parsed === undefined || parsed.lane === LANE) continue;
    lanes.set(parsed.lane, [...(lanes.get(parsed.lane) ?? []), parsed.slotIndex]);
  }
  return lanes;
}

export const NOTHING_FLUSHED: LaneStart = { slotSequence: -1, blockSequence: -1 };

/** The last slot generation of a lane that is in segments. */
export async function flushedOf(
  coordinator: { flushedSlots(): Promise<readonly (LaneStart & { readonly lane: number })[]> },
  lane: number,
): Promise<LaneStart> {
  return (await coordinator.flushedSlots()).find((slot) => slot.lane === lane) ?? NOTHING_FLUSHED;
}
