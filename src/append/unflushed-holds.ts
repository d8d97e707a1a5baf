/** What has to last, or to wait, until the slot generations that a ring holds now are in segments. */
import type { RingProducer } from '../ring/producer.ts';

interface Holds {
  readonly objects: Set<object>;
  readonly callbacks: (() => void)[];
}

type Ring = Pick<RingProducer, 'slotSequence' | 'slotsInUse' | 'slotUsedBytes'>;

export class UnflushedHolds {
  readonly #ring: Ring;
  /** By the slot generation whose release ends them. */
  readonly #slotGenerations = new Map<number, Holds>();

  constructor(ring: Ring) {
    this.#ring = ring;
  }

  /** Objects that are kept, once for each slot generation. */
  get size(): number {
    return [...this.#slotGenerations.values()].reduce((sum, { objects }) => sum + objects.size, 0);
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

  /** The slot generation is in a segment, like all older ones. */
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
