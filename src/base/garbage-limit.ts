/**
 * Decides when millrace asks for a garbage collection: when a part of the thread's memory has grown by more than a
 * rule allows. `docs/internals/decisions/collections.md` explains the three rules.
 */
import { oldSpaceBytes, SAFE_SHARE } from '../limits/heap.ts';
import { KIB, MIB } from '../limits/limits.ts';
import { v8 } from './built-ins.ts';
import { type Collection, collectGarbage } from './collect-garbage.ts';
import { systemTimers } from './timers.ts';

/** Of the whole thread, whoever has allocated it, and garbage included. */
interface HeapUse {
  readonly bufferBytes: number;
  readonly objectBytes: number;
}

export interface Heap {
  measure(): HeapUse;
  collect(collection: Collection): void;
}

export interface GarbageRule {
  readonly watches: keyof HeapUse;
  readonly collection: Collection;
  /** The work between two looks at the heap, each of which takes half a microsecond. */
  readonly workPerLook: number;
  /** How far the watched part may grow before a collection. */
  growthBytes(use: HeapUse): number;
}

const THIS_HEAP: Heap = {
  measure: () => {
    const { external_memory: bufferBytes, used_heap_size: objectBytes } = v8().getHeapStatistics();
    return { bufferBytes, objectBytes };
  },
  collect: collectGarbage,
};

export class GarbageLimit {
  readonly #rule: GarbageRule;
  readonly #heap: Heap;
  #work = 0;
  /** The least that was seen since the last request. V8's own collections lower it too, and so make requests rarer. */
  #leastBytes = Infinity;

  constructor(rule: GarbageRule, heap: Heap = THIS_HEAP) {
    this.#rule = rule;
    this.#heap = heap;
  }

  /** Work has been done, which may have left garbage behind. */
  spent(work: number): void {
    this.#work += work;
    if (this.#work >= this.#rule.workPerLook) this.look();
  }

  look(): void {
    const { watches, collection } = this.#rule;
    const use = this.#heap.measure();
    this.#work = 0;
    this.#leastBytes = Math.min(this.#leastBytes, use[watches]);
    if (use[watches] - this.#leastBytes < this.#rule.growthBytes(use)) return;
    this.#heap.collect(collection);
    this.#leastBytes = this.#heap.measure()[watches];
  }
}

/** Dead buffers would cause full collections, since V8 runs a minor one for them only at 128 MiB. Work is in bytes. */
export const READ_RULE: GarbageRule = {
  watches: 'bufferBytes',
  collection: 'minor',
  workPerLook: 512 * KIB,
  growthBytes: () => 8 * MIB,
};

/** A full collection could promote more dead objects than the old space has room for. Work is that of a `Slicer`. */
export function fullHeapRule(oldSpace: () => number): GarbageRule {
  let safeBytes: number | undefined;
  return {
    watches: 'objectBytes',
    collection: 'minor',
    workPerLook: 1_024,
    growthBytes: ({ objectBytes }) => (objectBytes > (safeBytes ??= oldSpace() * SAFE_SHARE) ? MIB : Infinity),
  };
}

/** V8 would let 32 to 64 MiB of buffers wait in each thread. A large heap takes longer to collect, so it gets fewer. */
export function budgetRule(limitBytes: number): GarbageRule {
  return {
    watches: 'bufferBytes',
    collection: 'major',
    workPerLook: 0,
    growthBytes: ({ objectBytes }) => Math.max(limitBytes, objectBytes / 2),
  };
}

/** Bun walks the whole heap to measure it. Neither Bun nor Deno has flags to set. */
const IS_BUN: boolean = 'Bun' in globalThis;
const IS_NODE: boolean = !IS_BUN && !('Deno' in globalThis);
/** Milliseconds between two looks under a memory budget. */
const LOOK_INTERVAL = 50;

/** Versions of V8 after 14 count buffers with the heap, and need no help. */
export const youngBuffers: GarbageLimit | undefined =
  IS_NODE && Number.parseInt(process.versions.v8, 10) <= 14 ? new GarbageLimit(READ_RULE) : undefined;

export const youngObjects: GarbageLimit | undefined = IS_NODE
  ? new GarbageLimit(fullHeapRule(oldSpaceBytes))
  : undefined;

/** Applies a memory budget from now on. Only for a thread that is millrace's own, since collections stop it. */
export function limitGarbage(limitBytes: number): GarbageLimit | undefined {
  if (IS_BUN || limitBytes === Infinity) return undefined;
  const limit = new GarbageLimit(budgetRule(limitBytes));
  systemTimers.every(LOOK_INTERVAL, () => limit.look());
  limit.look();
  return limit;
}
