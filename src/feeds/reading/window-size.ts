/**
 * Chooses the size of a reader's next window. A window decodes at least one chunk of each of its streams, so only large
 * windows are fast over many streams. The first is small, because the reader may stop early, and later ones grow.
 */
import { MIB } from '../../limits/limits.ts';
import type { SkippingWindow } from '../skip-removed/skipping-window.ts';
import type { WindowLimits } from './held-records.ts';

const SLOTS_FIRST = 256;
const SLOTS_MAX: number = 2 ** 18;
const BYTES_FIRST: number = MIB;
const WINDOW_BYTES_MAX: number = 32 * MIB;
const GROWTH = 16;
/**
 * A window is planned to fill only this share of its byte limit, because one that exceeds the limit is cut to half of
 * it, and the next window must load the dropped records again.
 */
const FILL = 0.85;

export class WindowSize {
  #slots: number;
  #bytes = BYTES_FIRST;
  /** The mean number of slots for each record that the last window handed out. */
  #spacing = 1;
  /** The end of the last window that failed to load. Windows do not grow again until they reach this position. */
  #failedBelow = 0;

  constructor(limit: number) {
    this.#slots = limit <= GROWTH * SLOTS_FIRST ? limit : SLOTS_FIRST;
  }

  /** Returns the limits of the next window, for a reader that still wants `records` records. */
  limits(records: number): WindowLimits {
    return { slots: Math.ceil(Math.min(this.#slots, records * this.#spacing)), bytes: this.#bytes, records };
  }

  /** Sizes the next window from the finished one, which has handed out `records` records. */
  passed({ plan, held, slot }: SkippingWindow, records: number): void {
    if (plan.nextPosition < this.#failedBelow || (plan.isShort && slot === plan.slots)) return;
    this.#spacing = Math.max(1, records === 0 ? GROWTH * slot : slot / records);
    this.#bytes = Math.min(WINDOW_BYTES_MAX, GROWTH * this.#bytes);
    const fitting = (FILL * this.#bytes * held.end) / Math.max(1, held.bytes + held.passedBytes);
    this.#slots = Math.max(1, Math.min(SLOTS_MAX, fitting, slot * (slot < held.end ? 2 : GROWTH)));
  }

  /**
   * Shrinks the next window after a failed load, so that the reader still gets the records before the unreadable one.
   * Returns false if the window had at most one slot, and so cannot shrink.
   */
  narrow({ plan }: SkippingWindow): boolean {
    this.#failedBelow = plan.nextPosition;
    this.#slots = Math.max(1, plan.slots / 4);
    return plan.slots > 1;
  }
}
