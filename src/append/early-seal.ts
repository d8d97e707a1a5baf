/**
 * A filling that grows slowly ends long before its slot is full, because every page of the ring that it touches stays
 * resident. `docs/internals/decisions/flush.md` has the reasons for the numbers.
 */
import { KIB, MIB } from '../limits/limits.ts';

const BYTES_MIN: number = 4 * MIB;
/** Milliseconds. A load that fills a slot sooner needs all of it. */
const AGE_MIN = 500;
/** A flush makes a run for each stream. */
const BYTES_PER_STREAM: number = 32 * KIB;

/** Of a `RingProducer`. */
interface Filling {
  readonly slotSequence: number;
  readonly slotUsedBytes: number;
  readonly slotsInUse: number;
}

export class EarlySeal {
  readonly #filling: Filling;
  readonly #streamsIn: (slotSequence: number) => number;
  #slotSequence = -1;
  #dueAt = 0;
  #dueBytes = 0;
  /** The last filling that was due. */
  #sealed = -Infinity;

  constructor(filling: Filling, streamsIn: (slotSequence: number) => number) {
    this.#filling = filling;
    this.#streamsIn = streamsIn;
  }

  /** Whether a filling that has ended early still takes up its slot. */
  get holdsSlot(): boolean {
    const { slotSequence, slotUsedBytes, slotsInUse } = this.#filling;
    return this.#sealed >= slotSequence - slotsInUse + (slotUsedBytes > 0 ? 1 : 0);
  }

  /** Asked after each tick with appends. `now` is on the monotonic clock. */
  isDue(now: number): boolean {
    const { slotSequence, slotUsedBytes, slotsInUse } = this.#filling;
    if (slotSequence !== this.#slotSequence && slotUsedBytes > 0) {
      this.#slotSequence = slotSequence;
      this.#dueAt = now + AGE_MIN;
      this.#dueBytes = BYTES_MIN;
    }
    // Behind another flush, as in an outage, a short filling would only waste its slot.
    if (slotUsedBytes < Math.max(BYTES_MIN, this.#dueBytes) || now < this.#dueAt || slotsInUse > 1) return false;
    this.#dueBytes = this.#streamsIn(slotSequence) * BYTES_PER_STREAM;
    if (slotUsedBytes >= this.#dueBytes) this.#sealed = slotSequence;
    return this.#sealed === slotSequence;
  }
}
