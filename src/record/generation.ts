/**
 * An object's generation, which the coordinator stores as one number: the count of merges, plus a base that says what
 * key compaction has done, plus two flags for packing. Only this file knows that sum.
 *
 * The planners of compaction see only metadata, but must know which objects hold tombstones that will expire. A
 * tombstone timestamp for each object would be exact, but needs a new format of the manifest. Compacting every keyed
 * stream periodically needs no state, but rewrites idle data for ever.
 */

export interface Generation {
  /**
   * How often the object's data was merged. Key compaction restarts the count at 0. Otherwise any rewrite raises it to
   * at least 1, so that rewritten data is not taken for a flush.
   */
  readonly merges: number;
  /**
   * Unless this is `uncompacted`, every stream in the object was key-compacted from its log start up to the end of its
   * runs there. `tombstones` says that the object may still hold a tombstone that awaits its expiry.
   */
  readonly keyState: 'uncompacted' | 'tombstones' | 'tombstoneFree';
  /** Whether each chunk in the object is packed or was found not to shrink, apart from those of hidden streams. */
  readonly isPacked: boolean;
}

export const COMPACTED_GENERATION = 256;
export const TOMBSTONE_FREE_GENERATION = 512;
/** Listings and users see the generation without these two flags. */
export const PACKED_FLAG: number = 2 ** 15;
/** Every job that packs sets this flag too. Objects that were packed before there were Bloom filters lack it. */
export const BLOOMS_FLAG: number = 2 ** 14;
/** A higher count would be read as another `keyState`. */
export const MERGES_MAX: number = COMPACTED_GENERATION - 1;

const BASE = { uncompacted: 0, tombstones: COMPACTED_GENERATION, tombstoneFree: TOMBSTONE_FREE_GENERATION };

export function decodeGeneration(stored: number): Generation {
  const plain = plainGeneration(stored);
  const keyState =
    plain < BASE.tombstones ? 'uncompacted' : plain < BASE.tombstoneFree ? 'tombstones' : 'tombstoneFree';
  return { merges: plain % COMPACTED_GENERATION, keyState, isPacked: stored >= PACKED_FLAG };
}

export function encodeGeneration(generation: Generation): number {
  return levelOf(generation) + (generation.isPacked ? PACKED_FLAG + BLOOMS_FLAG : 0);
}

/** Whether the object is packed, and its packed chunks have the Bloom filters that they can get. */
export function hasBlooms(stored: number): boolean {
  return (stored & BLOOMS_FLAG) !== 0;
}

/** Returns the number that users see for a stored one. */
export function plainGeneration(stored: number): number {
  return stored % BLOOMS_FLAG;
}

/** Orders generations: by their state of key compaction, and then by their merges. */
export function levelOf({ merges, keyState }: Generation): number {
  return BASE[keyState] + merges;
}

/** Whether a flush wrote the object. The output of a merge of inline objects counts as a flush too. */
export function isFirstGeneration({ merges, keyState }: Generation): boolean {
  return merges === 0 && keyState === 'uncompacted';
}

export function isCompacted({ keyState }: Generation): boolean {
  return keyState !== 'uncompacted';
}

export function keepsTombstones({ keyState }: Generation): boolean {
  return keyState === 'tombstones';
}

/** Returns `left` for an object that also holds data of `right`: with the weaker `keyState` and the most merges. */
export function jointGeneration(left: Generation, right: Generation): Generation {
  const keyState = BASE[left.keyState] <= BASE[right.keyState] ? left.keyState : right.keyState;
  return { merges: Math.max(left.merges, right.merges), keyState, isPacked: left.isPacked };
}
