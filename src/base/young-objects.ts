/**
 * Keeps dead objects from exhausting a small heap. A full collection promotes all that it has marked in the young
 * generation, even what has died since, and that can be more than the old space has free. A minor collection
 * drops the dead first (docs/internals/decisions/collections.md).
 */
import { oldSpaceBytes, SAFE_SHARE } from '../limits/heap.ts';
import { MIB } from '../limits/limits.ts';
import { v8 } from './built-ins.ts';
import { collectYoungGarbage } from './garbage-limit.ts';

/** Of work between two looks, in the units of a `Slicer`. */
const LOOK_WORK = 1_024;
/** Between two requests. None can bring a heap below the limit if its old generation alone exceeds that. */
const GROWTH_BYTES_MIN: number = MIB;

export interface ObjectHeap {
  oldSpaceBytes(): number;
  /** Of both generations, garbage included. */
  usedBytes(): number;
  collectYoung(): void;
}

export class YoungObjects {
  readonly #heap: ObjectHeap;
  #work = 0;
  #safeBytes: number | undefined;
  /** The least that was seen since the last request. */
  #leastBytes = 0;

  constructor(heap: ObjectHeap) {
    this.#heap = heap;
  }

  /** Work has been done, which may have left objects behind. */
  spent(work: number): void {
    this.#work += work;
    if (this.#work < LOOK_WORK) return;
    this.#work = 0;
    this.#safeBytes ??= this.#heap.oldSpaceBytes() * SAFE_SHARE;
    const usedBytes = this.#heap.usedBytes();
    this.#leastBytes = Math.min(this.#leastBytes, usedBytes);
    if (usedBytes <= this.#safeBytes || usedBytes - this.#leastBytes < GROWTH_BYTES_MIN) return;
    this.#heap.collectYoung();
    this.#leastBytes = this.#heap.usedBytes();
  }
}

/** Of this thread. Bun and Deno have no flags to set. */
export const youngObjects: YoungObjects | undefined =
  'Bun' in globalThis || 'Deno' in globalThis
    ? undefined
    : new YoungObjects({
        oldSpaceBytes,
        usedBytes: () => v8().getHeapStatistics().used_heap_size,
        collectYoung: collectYoungGarbage,
      });
