/** Closes the block that a lane's thread has parked, if that thread does not come back to it in time. */
import type { LaneWords } from '../ring/lane-words.ts';

export class ParkedWatch {
  readonly #words: LaneWords;
  /** The last block that was found parked. */
  #seen: number | undefined;
  #nextLook = 0;
  #isWatching = false;

  constructor(words: LaneWords) {
    this.#words = words;
  }

  /**
   * Closes a block that is found parked twice, `patience` apart. Returns the milliseconds until the next look: 0 if it
   * has closed one, and `Infinity` if the producer will ring.
   */
  look(now: number, patience: number): number {
    if (now < this.#nextLook) return this.#nextLook - now;
    const parked = this.#words.parkedBlock;
    if (parked === undefined) {
      if (!this.#isWatching) return Infinity;
      this.#words.publishWatched((this.#isWatching = false));
      // A block that was parked just now has not rung.
      return this.look(now, patience);
    }
    if (parked === this.#seen) {
      this.#words.closeParked(parked);
      return 0;
    }
    this.#words.publishWatched((this.#isWatching = true));
    this.#seen = parked;
    this.#nextLook = now + patience;
    return patience;
  }
}
