/**
 * Keeps objects alive, and defers callbacks, until the records that are now in a lane's ring have been flushed. For
 * example, the object of an open stream must not be garbage-collected while it knows a next offset that the coordinator
 * does not have yet.
 */
import type { RingProducer } from '../ring/producer.ts';

interface Holds {
  readonly objects: Set<object>;
  readonly callbacks: (() => void)[];
}

type Ring = Pick<RingProducer, 'slotSequence' | 'slotsInUse' | 'slotUsedBytes'>;

export class UnflushedHolds {
  readonly #ring: Ring;
  /** The objects and callbacks, by the sequence number of the slot generation whose flush they wait for. */
  readonly #slotGenerations = new Map<number, Holds>();

  constructor(ring: Ring) {
    this.#ring = ring;
  }

  /** The number of objects that are kept. An object counts once for each slot generation that keeps it. */
  get size(): number {
    return [...this.#slotGenerations.values()].reduce((sum, { objects }) => sum + objects.size, 0);
  }

  /** Keeps `object` from the garbage collector until the ring's current records are flushed. */
  keep(object: object): void {
    this.#newest()?.objects.add(object);
  }

  /** Calls `callback` when the ring's current records are flushed, or at once if there are none. */
  afterFlush(callback: () => void): void {
    const holds = this.#newest();
    if (holds === undefined) callback();
    else holds.callbacks.push(callback);
  }

  /**
   * Called when that slot generation and all older ones have been flushed. Drops their objects and runs their
   * callbacks.
   */
  release(slotSequence: number): void {
    for (const [sequence, { callbacks }] of this.#slotGenerations) {
      if (sequence > slotSequence) return;
      this.#slotGenerations.delete(sequence);
      for (const callback of callbacks) callback();
    }
  }

  #newest(): Holds | undefined {
    const { slotSequence, slotsInUse, slotUsedBytes } = this.#ring;
    if (slotsInUse === 0) return undefined;
    const sequence = slotUsedBytes > 0 ? slotSequence : slotSequence - 1;
    return this.#slotGenerations.getOrInsertComputed(sequence, () => ({ objects: new Set(), callbacks: [] }));
  }
}
