/**
 * An appending thread may *park* a block when an append call returns to the application: it leaves the block ready to
 * be written but not closed, so that later appends can share it. The application may then keep the thread too busy to
 * close it, so the WAL worker closes a block that stays parked for too long.
 */
import type { LaneWords } from '../ring/lane-words.ts';

export class ParkedWatch {
  readonly #words: LaneWords;
  /** The block sequence that `look` last found parked. */
  #seen: number | undefined;
  #nextLook = 0;
  /**
   * Whether the worker has promised to call `look` again. The appending thread then need not wake it when it parks a
   * block.
   */
  #isWatching = false;

  constructor(words: LaneWords) {
    this.#words = words;
  }

  /**
   * Closes a block that two calls find parked, at least `patience` milliseconds apart. Returns the milliseconds until
   * the next call is due: 0 if it has just closed a block, and `Infinity` if none is parked, since the appending thread
   * then rings the doorbell when it parks one.
   */
  look(now: number, patience: number): number {
    if (now < this.#nextLook) return this.#nextLook - now;
    const parked = this.#words.parkedBlock;
    if (parked === undefined) {
      if (!this.#isWatching) return Infinity;
      this.#words.publishWatched((this.#isWatching = false));
      // Check once more: a thread that parked a block just before the flag was cleared has not rung the doorbell.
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
