/** Which lanes a store's WAL has, and how far each is flushed. */
import type { FileSystem } from '../base/file-system.ts';
import type { LaneStart } from '../ring/producer.ts';
import { parseSlotFileName } from './slot-files.ts';

/** The lane of the thread that opened the store. */
export const LANE = 0;

/** Lists the slot indexes that have a file, by lane. It covers only the lanes of producer threads, not `LANE`. */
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

/** Returns the last slot generation of a lane that the coordinator has as flushed, with its last block. */
export async function flushedOf(
  coordinator: { flushedSlots(): Promise<readonly (LaneStart & { readonly lane: number })[]> },
  lane: number,
): Promise<LaneStart> {
  return (await coordinator.flushedSlots()).find((slot) => slot.lane === lane) ?? NOTHING_FLUSHED;
}
