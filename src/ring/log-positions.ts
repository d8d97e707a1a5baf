/**
 * Converts between positions in slots and log positions. A log position is one number that orders all bytes of a lane:
 * it counts the bytes that the lane's slot generations have used since the lane was opened. It is never stored and
 * restarts at each opening, so it stays a safe integer however old the store is.
 */
import { assert } from '../base/assert.ts';
import { type RingGeometry, slotBase } from './geometry.ts';

export class LogPositions {
  readonly #geometry: RingGeometry;
  /**
   * The log position at which each slot generation begins, from the one numbered `#oldest` to the current one. That
   * covers all that may still be in the ring, except those that were loaded from the WAL.
   */
  readonly #starts: number[] = [0];
  #oldest: number;

  /**
   * Log position 0 is the start of the slot generation `slotSequence`. Older slot generations, which were loaded from
   * the WAL at opening, have negative log positions. Each of them takes a full slot's worth of positions, however much
   * it holds.
   */
  constructor(geometry: RingGeometry, slotSequence: number) {
    this.#geometry = geometry;
    this.#oldest = slotSequence;
  }

  /** Returns the log position of `position` in a slot generation that is not released yet. */
  of(slotSequence: number, position: number): number {
    const index = slotSequence - this.#oldest;
    assert(index < this.#starts.length, 'a slot generation has no log positions before it begins');
    const start = this.#starts[Math.max(0, index)] as number;
    return start + Math.min(0, index) * this.#geometry.slotBytes + position;
  }

  /** Notes that the current slot generation ends at `endPosition` in its slot, and that the next one begins. */
  endSlotGeneration(endPosition: number): void {
    const starts = this.#starts;
    starts.push((starts.at(-1) as number) + endPosition);
    if (starts.length <= this.#geometry.slots + 1) return;
    starts.shift();
    this.#oldest += 1;
  }

  /** The slot generation that holds the byte at a log position. */
  slotOf(log: number): number {
    const starts = this.#starts;
    let index = starts.length - 1;
    while (index > 0 && (starts[index] as number) > log) index -= 1;
    const past = log - (starts[index] as number);
    return this.#oldest + (past >= 0 ? index : Math.floor(past / this.#geometry.slotBytes));
  }

  /** Where the byte at a log position lies in the ring's memory. */
  inRing(log: number): number {
    const slotSequence = this.slotOf(log);
    return slotBase(this.#geometry, slotSequence) + (log - this.of(slotSequence, 0));
  }
}
