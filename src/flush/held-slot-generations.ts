/**
 * Keeps a slot generation of many streams back until the next one has ended, so that both become one segment: what a
 * flush and its commit take is a matter of runs, and two slot generations with the same streams have half as many
 * together. The log holds their records meanwhile.
 */
import { HELD_SLOTS_MIN, HELD_STREAMS_MAX } from '../limits/limits.ts';
import type { SealedSlot } from '../ring/producer.ts';

export class HeldSlotGenerations {
  readonly #hasRoom: boolean;
  readonly #streamsMin: number;
  readonly #held: SealedSlot[] = [];
  #streams = 0;

  /** `slots` of the ring. Slot generations with records of fewer streams than `streamsMin` do not wait. */
  constructor(slots: number, streamsMin: number) {
    this.#hasRoom = slots >= HELD_SLOTS_MIN;
    this.#streamsMin = streamsMin;
  }

  get isEmpty(): boolean {
    return this.#held.length === 0;
  }

  /** Streams with records in the slot generation that waits. */
  get streams(): number {
    return this.isEmpty ? 0 : this.#streams;
  }

  /**
   * Adds the slot generation that follows, with records of so many streams. Returns whether it waits for the next one.
   */
  add(slot: SealedSlot, streams: number): boolean {
    this.#held.push(slot);
    this.#streams = streams;
    const isMany = streams >= this.#streamsMin && streams <= HELD_STREAMS_MAX;
    return this.#hasRoom && isMany && this.#held.length === 1;
  }

  /** All that are held, oldest first; none is any more. */
  take(): readonly SealedSlot[] {
    return this.#held.splice(0);
  }
}
