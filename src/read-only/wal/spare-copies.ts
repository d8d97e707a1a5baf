/**
 * The memory of the slots that a reader copies. While a writer fills slot after slot, the copy of a flushed one serves
 * the next. V8 would start a full collection for every second copy that is allocated, even if the others are freed.
 */
import { releaseMemory } from '../../base/release-memory.ts';
import { MIB } from '../../limits/limits.ts';

/** A second of polls. */
export const IDLE_POLLS_MAX = 10;
/** The copy of a smaller slot generation is freed: a light load must not keep the pages of an earlier burst. */
const USED_BYTES_MIN: number = MIB;

export class SpareCopies {
  readonly #slotBytes: number;
  /** The longest unused first. */
  readonly #spares: { readonly bytes: Uint8Array; readonly keptAt: number }[] = [];
  #polls = 0;

  constructor(slotBytes: number) {
    this.#slotBytes = slotBytes;
  }

  /** It may hold blocks of flushed slot generations. */
  take(): Uint8Array {
    return this.#spares.pop()?.bytes ?? new Uint8Array(this.#slotBytes);
  }

  /** `usedBytes`: of its last slot generation. */
  giveBack(bytes: Uint8Array, usedBytes: number): void {
    if (usedBytes < USED_BYTES_MIN) releaseMemory(bytes);
    else this.#spares.push({ bytes, keptAt: this.#polls });
  }

  polled(): void {
    this.#polls += 1;
    this.#freeUpTo(this.#polls - IDLE_POLLS_MAX);
  }

  clear(): void {
    this.#freeUpTo(Infinity);
  }

  #freeUpTo(poll: number): void {
    const count = this.#spares.findLastIndex(({ keptAt }) => keptAt <= poll) + 1;
    for (const { bytes } of this.#spares.splice(0, count)) releaseMemory(bytes);
  }
}
