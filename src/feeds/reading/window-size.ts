/**
 * How much a reader resolves at once. A window decodes a chunk or more of each of its streams, so only large ones are
 * fast over many streams. They start small, for readers that stop early.
 */
import { MIB } from '../../limits/limits.ts';
import type { SkippingWindow } from '../skip-removed/skipping-window.ts';
import type { WindowLimits } from './held-records.ts';

const SLOTS_FIRST = 256;
const SLOTS_MAX: number = 2 ** 18;
const BYTES_FIRST: number = MIB;
const WINDOW_BYTES_MAX: number = 32 * MIB;
const GROWTH = 16;
/** Of its bytes, what a window is planned to fill: one that overflows drops half its records. */
const FILL = 0.85;

export class WindowSize {
  #slots: number;
  #bytes = BYTES_FIRST;
  /** Slots that it took to find a record, in the last window. */
  #spacing = 1;
  /** Something below this position could not be read. */
  #failedBelow = 0;

  constructor(limit: number) {
    this.#slots = limit <= GROWTH * SLOTS_FIRST ? limit : SLOTS_FIRST;
  }

  /** For a reader that wants so many more records. */
  limits(records: number): WindowLimits {
    return { slots: Math.ceil(Math.min(this.#slots, records * this.#spacing)), bytes: this.#bytes, records };
  }

  /** The reader is done with the window, and has had `records` of it. */
  passed({ plan, held, slot }: SkippingWindow, records: number): void {
    if (plan.nextPosition < this.#failedBelow || (plan.isShort && slot === plan.slots)) return;
    this.#spacing = Math.max(1, records === 0 ? GROWTH * slot : slot / records);
    this.#bytes = Math.min(WINDOW_BYTES_MAX, GROWTH * this.#bytes);
    const fitting = (FILL * this.#bytes * held.end) / Math.max(1, held.bytes + held.passedBytes);
    this.#slots = Math.max(1, Math.min(SLOTS_MAX, fitting, slot * (slot < held.end ? 2 : GROWTH)));
  }

  /** The window could not be loaded. Returns whether a smaller one may have the records in front of the cause. */
  narrow({ plan }: SkippingWindow): boolean {
    this.#failedBelow = plan.nextPosition;
    this.#slots = Math.max(1, plan.slots / 4);
    return plan.slots > 1;
  }
}
