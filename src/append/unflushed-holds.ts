/** What has to last, or to wait, until the fillings that a ring holds now are in segments. */
import type { RingProducer } from '../ring/producer.ts';

interface Holds {
  readonly objects: Set<object>;
  readonly callbacks: (() => void)[];
}

type Ring = Pick<RingProducer, 'slotSequence' | 'slotsInUse' | 'slotUsedBytes'>;

export class UnflushedHolds {
  readonly #ring: Ring;
  /** By the filling whose release ends them. */
  readonly #fillings = new Map<number, Holds>();

  constructor(ring: Ring) {
    this.#ring = ring;
  }

  /** Objects that are kept, once for each filling. */
  get size(): number {
    return [...this.#fillings.values()].reduce((sum, { objects }) => sum + objects.size, 0);
  }

  /** Keeps `object` from the garbage collector. */
  keep(object: object): void {
    this.#newest()?.objects.add(object);
  }

  /** Calls back at once when nothing is unflushed. */
  afterFlush(callback: () => void): void {
    const holds = this.#newest();
    if (holds === undefined) callback();
    else holds.callbacks.push(callback);
  }

  /** The filling is in a segment, like all older ones. */
  release(slotSequence: number): void {
    for (const [sequence, { callbacks }] of this.#fillings) {
      if (sequence > slotSequence) return;
      this.#fillings.delete(sequence);
      for (const callback of callbacks) callback();
    }
  }

  #newest(): Holds | undefined {
    const { slotSequence, slotsInUse, slotUsedBytes } = this.#ring;
    if (slotsInUse === 0) return undefined;
    const sequence = slotUsedBytes > 0 ? slotSequence : slotSequence - 1;
    return this.#fillings.getOrInsertComputed(sequence, () => ({ objects: new Set(), callbacks: [] }));
  }
}
