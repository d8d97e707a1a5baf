/**
 * Recycles the buffers into which a reader copies slots. While the writer fills slot after slot, the buffer of a
 * flushed slot generation is reused for the next. With a new buffer each time, every second allocation would make V8
 * start a full garbage collection, even if the earlier buffers had been freed.
 */
import { releaseMemory } from '../../base/release-memory.ts';
import { MIB } from '../../limits/limits.ts';

/**
 * A spare buffer is freed after this many passes without use. That takes about a second while each poll makes one pass.
 */
export const IDLE_POLLS_MAX = 10;
/**
 * A buffer is freed instead of kept if its last slot generation used fewer bytes than this. Otherwise a light load
 * would hold on to the memory that an earlier burst has touched.
 */
const USED_BYTES_MIN: number = MIB;

export class SpareCopies {
  readonly #slotBytes: number;
  /** The spare buffers, longest unused first. */
  readonly #spares: { readonly bytes: Uint8Array; readonly keptAt: number }[] = [];
  #polls = 0;

  constructor(slotBytes: number) {
    this.#slotBytes = slotBytes;
  }

  /**
   * Returns a buffer for one slot. A reused buffer is not cleared, so it may hold blocks of flushed slot generations.
   */
  take(): Uint8Array {
    return this.#spares.pop()?.bytes ?? new Uint8Array(this.#slotBytes);
  }

  /** Takes back a buffer, of which its last slot generation has used `usedBytes`. */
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
