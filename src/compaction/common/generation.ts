/**
 * An object's `generation`: how often its data was merged, plus a base that says what key compaction left in it. The
 * coordinator keeps it together with the flag of a packed object.
 */
import { COMPACTED_GENERATION, PACKED_FLAG, plainGeneration } from '../../coordinator/job.ts';

type Stored = Readonly<{ generation: number }>;
export const TOMBSTONE_FREE_GENERATION = 512;

/** Whether every stream in the object was key-compacted from its log start up to the end of its runs there. */
export function isCompacted({ generation }: Stored): boolean {
  return plainGeneration(generation) >= COMPACTED_GENERATION;
}

/** Whether the object is key-compacted, and may hold a tombstone that awaits its expiry. */
export function keepsTombstones(object: Stored): boolean {
  return isCompacted(object) && plainGeneration(object.generation) < TOMBSTONE_FREE_GENERATION;
}

/** Whether each chunk in the object is packed or was found not to shrink, apart from those of hidden streams. */
export function isPacked({ generation }: Stored): boolean {
  return generation >= PACKED_FLAG;
}

/** How often an object's data was merged, since its key compaction if it had one. */
export function mergesOf(generation: number): number {
  return generation % COMPACTED_GENERATION;
}

export function compactedGeneration(merges: number, hasTombstones: boolean): number {
  return (hasTombstones ? COMPACTED_GENERATION : TOMBSTONE_FREE_GENERATION) + merges;
}

/** The generation of an object that holds data of both: free of tombstones only if both are. */
export function jointGeneration(left: number, right: number): number {
  return Math.min(left - mergesOf(left), right - mergesOf(right)) + Math.max(mergesOf(left), mergesOf(right));
}

/** The generation, with any flag, of an output that turns out to keep tombstones. */
export function withTombstones(generation: number): number {
  const plain = plainGeneration(generation);
  return generation - plain + jointGeneration(plain, compactedGeneration(0, true));
}
