/**
 * Keeps the rings of closed stores for the stores that are opened next. Shared memory is freed only after a garbage
 * collection in every thread that has seen it, and its size does not make a collection come sooner.
 *
 * A ring is zeroed before it is reused, because old bytes could otherwise reach the next store's files: as the padding
 * of blocks, or when that store rescues what it can from a corrupt WAL. A store does not give back a ring that may
 * still be in use: if the store has failed, has unflushed records or is being backed up, or if a worker thread may
 * still append to the ring.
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
  /** The spare rings, oldest first. They are held weakly, so the garbage collector may free them. */
  #spare: WeakRef<SharedArrayBuffer>[] = [];
  /** Strong references to the newest spare rings, which are kept only while a `hold` lasts. */
  #kept: SharedArrayBuffer[] = [];
  #holders = 0;

  /** Returns a spare ring of the right size, or a new one. All of its bytes are zero. */
  take(geometry: RingGeometry, hasAreas = false): SharedArrayBuffer {
    const rings = this.#spare.flatMap((spare) => spare.deref() ?? []);
    const ring = rings.findLast(({ byteLength }) => byteLength === ringBytes(geometry, hasAreas));
    this.#spare = rings.filter((other) => other !== ring).map((other) => new WeakRef(other));
    // If no spare ring fits, the others are let go, so that the garbage collector can make room for the new one.
    this.#kept = ring === undefined ? [] : this.#kept.filter((other) => other !== ring);
    return ring ?? allocateRing(geometry, hasAreas);
  }

  /** Zeroes the ring in steps and makes it a spare. No thread may read or write it after this call. */
  *giveBack(ring: SharedArrayBuffer, geometry: RingGeometry): Sliced<void> {
    const zeros = Buffer.alloc(STEP_BYTES);
    for (const [start, end] of touchedRanges(ring, geometry)) {
      for (let at = start; at < end; at += STEP_BYTES) {
        const step = new Uint8Array(ring, at, Math.min(STEP_BYTES, end - at));
        // Bytes that are already zero are skipped, because writing to an untouched page would make it take memory.
        if (zeros.compare(step, 0, step.length, 0, step.length) !== 0) step.set(zeros.subarray(0, step.length));
        yield STEP_WORK;
      }
    }
    this.#spare.push(new WeakRef(ring));
    if (this.#holders > 0) this.#kept = [...this.#kept, ring].slice(-KEPT_MAX);
  }

  /**
   * Keeps the newest rings that are given back from now on from the garbage collector, until the returned function is
   * called, which must happen only once. Each writable store does this while it is open, because it keeps worker
   * threads alive whose uncollected garbage may still refer to a spare ring. If only this thread collected that ring,
   * its memory would be neither freed nor reusable.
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

/** Returns the ranges of the ring that may have been written. All other bytes are zero. */
function touchedRanges(ring: SharedArrayBuffer, geometry: RingGeometry): (readonly [start: number, end: number])[] {
  const words = new LaneWords(ring);
  const slots = Array.from({ length: geometry.slots }, (_, index) => {
    const base = slotBase(geometry, index);
    return [base, base + words.touchedBytes(index)] as const;
  });
  return [[0, CONTROL_BYTES], ...slots, ...new CompressedAreas(ring, geometry).touched()];
}
