/**
 * Holds back a slot generation with many streams until the next one is sealed, so that the pair becomes one segment.
 * Every run costs a chunk, an entry in the segment's footer and a row in the manifest. If two slot generations have the
 * same streams, one segment for both has half as many runs as a segment for each. The WAL keeps the held records
 * durable in the meantime.
 *
 * A ring needs at least four slots for this, so that two remain for appends. The caller,
 * `src/store/writer/local-writer.ts`, has further conditions, and may flush a held slot generation alone at any time.
 */
import { HELD_SLOTS_MIN, HELD_STREAMS_MAX } from '../limits/limits.ts';
import type { SealedSlot } from '../ring/producer.ts';

export class HeldSlotGenerations {
  readonly #hasRoom: boolean;
  readonly #streamsMin: number;
  readonly #held: SealedSlot[] = [];
  #streams = 0;

  /**
   * `slots` is the number of slots in the ring. A slot generation is held only if it has from `streamsMin` to
   * `HELD_STREAMS_MAX` streams.
   */
  constructor(slots: number, streamsMin: number) {
    this.#hasRoom = slots >= HELD_SLOTS_MIN;
    this.#streamsMin = streamsMin;
  }

  get isEmpty(): boolean {
    return this.#held.length === 0;
  }

  /** The number of streams with records in the held slot generation, or 0 if none is held. */
  get streams(): number {
    return this.isEmpty ? 0 : this.#streams;
  }

  /**
   * Adds the next sealed slot generation, which has records of `streams` streams. Returns true if it should wait for
   * the following one. Otherwise the caller flushes what `take` returns.
   */
  add(slot: SealedSlot, streams: number): boolean {
    this.#held.push(slot);
    this.#streams = streams;
    const isMany = streams >= this.#streamsMin && streams <= HELD_STREAMS_MAX;
    return this.#hasRoom && isMany && this.#held.length === 1;
  }

  /** Removes and returns all held slot generations, oldest first. */
  take(): readonly SealedSlot[] {
    return this.#held.splice(0);
  }
}
