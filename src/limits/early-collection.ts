/**
 * Bounds the garbage that commits and merges leave on the application's heap. With memory to spare, V8 lets the old
 * generation grow to four times what is live. This thread is not millrace's own, so nothing here stops it for a whole
 * collection, or changes a flag.
 */
import { limitedAddressSpace } from '../base/address-space.ts';
import { v8 } from '../base/built-ins.ts';
import { oldSpaceBytes } from './heap.ts';
import { MIB } from './limits.ts';

/** V8 starts an incremental collection once buffers have grown by 64 MiB. Pages that nobody writes take no memory. */
const TRIGGER_BYTES: number = 65 * MIB;
/** V8 collects a smaller heap early by itself, and would stop the thread for a whole collection here. */
const HEAP_BYTES_MIN: number = 4 * TRIGGER_BYTES;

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
    if (oldSpaceBytes() < HEAP_BYTES_MIN || limitedAddressSpace() !== undefined) return;
    try {
      Buffer.allocUnsafeSlow(TRIGGER_BYTES);
    } catch {
      // V8 has collected before it gave up.
    }
  },
};
