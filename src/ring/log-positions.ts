/**
 * A log position is one number that orders every byte of a lane: the bytes that its slot generations have used since
 * the lane was opened. It is never stored, and it stays exact however many slot generations a store has had.
 */
import { assert } from '../base/assert.ts';
import { type RingGeometry, slotBase } from './geometry.ts';

export class LogPositions {
  readonly #geometry: RingGeometry;
  /** Where the slot generations begin that may still be in the ring, and the current one, oldest first. */
  readonly #starts: number[] = [0];
  #oldest: number;

  /** The log begins with that slot generation. Recovered ones lie before it, each as long as a slot. */
  constructor(geometry: RingGeometry, slotSequence: number) {
    this.#geometry = geometry;
    this.#oldest = slotSequence;
  }

  /** Of a position in a slot generation that is not released yet. */
  of(slotSequence: number, position: number): number {
    const index = slotSequence - this.#oldest;
    assert(index < this.#starts.length, 'a slot generation has no log positions before it begins');
    const start = this.#starts[Math.max(0, index)] as number;
    return start + Math.min(0, index) * this.#geometry.slotBytes + position;
  }

  /** The current slot generation ends at that position in its slot, and the next one begins. */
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
