/**
 * Bounds the garbage that commits and merges leave on the application's heap. With memory to spare, V8 lets the old
 * generation grow to four times what is live. This thread is not millrace's own, so nothing here stops it for a whole
 * collection, or changes a flag.
 */
import { v8 } from './built-ins.ts';

/** V8 starts an incremental collection once buffers have grown by 64 MiB. Pages that nobody writes take no memory. */
const TRIGGER_BYTES: number = 65 * 2 ** 20;

export interface OldGeneration {
  /** Garbage included. */
  usedBytes(): number;
  /** Returns before the collection has ended. */
  startCollection(): void;
}

export class EarlyCollection {
  readonly #generation: OldGeneration;
  /** The least that was seen since the last collection was started. */
  #leastBytes = Infinity;

  constructor(generation: OldGeneration = THIS_GENERATION) {
    this.#generation = generation;
  }

  /** Starts a collection if the old generation has grown by half, and by `limitBytes`. */
  look(limitBytes: number): void {
    if (limitBytes === Infinity || 'Bun' in globalThis) return;
    const bytes = this.#generation.usedBytes();
    this.#leastBytes = Math.min(this.#leastBytes, bytes);
    if (bytes - this.#leastBytes < Math.max(limitBytes, this.#leastBytes / 2)) return;
    this.#leastBytes = bytes;
    this.#generation.startCollection();
  }
}

const THIS_GENERATION: OldGeneration = {
  usedBytes: () =>
    v8()
      .getHeapSpaceStatistics()
      .reduce((sum, space) => sum + (space.space_name.startsWith('new') ? 0 : space.space_used_size), 0),
  startCollection: () => {
    try {
      void new ArrayBuffer(TRIGGER_BYTES);
    } catch {
      // V8 has collected before it gave up.
    }
  },
};
