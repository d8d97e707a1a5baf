/**
 * Rings of closed stores, for the stores that are opened next. Only a garbage collection in every thread that has seen
 * shared memory frees it, and its size does not make one come sooner.
 */
import type { Sliced } from '../base/slices.ts';
import { KIB } from '../limits/limits.ts';
import { CompressedAreas } from './compressed-areas.ts';
import { allocateRing, CONTROL_BYTES, ringBytes, type RingGeometry, slotBase } from './geometry.ts';
import { LaneWords } from './lane-words.ts';

const KEPT_MAX = 4;
const STEP_BYTES: number = 64 * KIB;
/** The work of checking and zeroing one step, in the units of `Sliced`: roughly microseconds. */
const STEP_WORK = 16;

export class SpareRings {
  /** Oldest first. */
  #spare: WeakRef<SharedArrayBuffer>[] = [];
  /** The newest of them while there are holders. */
  #kept: SharedArrayBuffer[] = [];
  #holders = 0;

  /** As `allocateRing`: all of it is zero. */
  take(geometry: RingGeometry, hasAreas = false): SharedArrayBuffer {
    const rings = this.#spare.flatMap((spare) => spare.deref() ?? []);
    const ring = rings.findLast(({ byteLength }) => byteLength === ringBytes(geometry, hasAreas));
    this.#spare = rings.filter((other) => other !== ring).map((other) => new WeakRef(other));
    // The collector may need the others to make room for a new one.
    this.#kept = ring === undefined ? [] : this.#kept.filter((other) => other !== ring);
    return ring ?? allocateRing(geometry, hasAreas);
  }

  /** No thread may read or write the ring again. */
  *giveBack(ring: SharedArrayBuffer, geometry: RingGeometry): Sliced<void> {
    const zeros = Buffer.alloc(STEP_BYTES);
    for (const [start, end] of touchedRanges(ring, geometry)) {
      for (let at = start; at < end; at += STEP_BYTES) {
        const step = new Uint8Array(ring, at, Math.min(STEP_BYTES, end - at));
        // Writing to a page that was never written would make it take memory.
        if (zeros.compare(step, 0, step.length, 0, step.length) !== 0) step.set(zeros.subarray(0, step.length));
        yield STEP_WORK;
      }
    }
    this.#spare.push(new WeakRef(ring));
    if (this.#holders > 0) this.#kept = [...this.#kept, ring].slice(-KEPT_MAX);
  }

  /**
   * Keeps the newest from the collector until the result is called, once. An open store may keep pool workers alive,
   * whose garbage would hold on to a ring that this thread can no longer find.
   */
  hold(): () => void {
    this.#holders += 1;
    return () => {
      this.#holders -= 1;
      if (this.#holders === 0) this.#kept = [];
    };
  }
}

/** An upper bound of the memory that the ring's lane has used. */
export function touchedBytes(ring: SharedArrayBuffer, geometry: RingGeometry): number {
  return touchedRanges(ring, geometry).reduce((sum, [start, end]) => sum + end - start, 0);
}

/** Outside of these, the ring is zero. */
function touchedRanges(ring: SharedArrayBuffer, geometry: RingGeometry): (readonly [start: number, end: number])[] {
  const words = new LaneWords(ring);
  const slots = Array.from({ length: geometry.slots }, (_, index) => {
    const base = slotBase(geometry, index);
    return [base, base + words.touchedBytes(index)] as const;
  });
  return [[0, CONTROL_BYTES], ...slots, ...new CompressedAreas(ring, geometry).touched()];
}
