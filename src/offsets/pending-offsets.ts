/** The buffer of a tracker in a store with a WAL: each consumer's latest offset, until it is written to the log. */
import { assert } from '../base/assert.ts';
import { TRACKING_ENTRY, type TrackingEntry, trackingEntryBytes } from '../record/tracking-format.ts';

/**
 * All empty buffers share this map, and nobody changes it. An empty map of its own would cost each idle stream 200
 * bytes.
 */
const NONE = new Map<string, number | undefined>();

export class PendingOffsets {
  /** A value of `undefined` means that the consumer was deleted. */
  #offsets = NONE;
  #bytes = 0;

  get size(): number {
    return this.#offsets.size;
  }

  /** The encoded size of all entries. It is a running total, because the tracker asks many times a second. */
  get bytes(): number {
    return this.#bytes;
  }

  has(reference: string): boolean {
    return this.#offsets.has(reference);
  }

  get(reference: string): number | undefined {
    return this.#offsets.get(reference);
  }

  set(reference: string, offset: number | undefined): void {
    const known = this.#offsets.get(reference);
    // An entry with an offset takes the same bytes whatever the offset is.
    if (known === undefined || offset === undefined) {
      this.delete(reference);
      this.#bytes += trackingEntryBytes(entryOf(reference, offset));
    }
    if (this.#offsets === NONE) this.#offsets = new Map();
    this.#offsets.set(reference, offset);
  }

  delete(reference: string): void {
    if (!this.#offsets.has(reference)) return;
    this.#bytes -= trackingEntryBytes(entryOf(reference, this.#offsets.get(reference)));
    this.#offsets.delete(reference);
  }

  /** Removes entries that `first` returned. */
  remove(entries: readonly TrackingEntry[]): void {
    if (entries.length === this.size) {
      this.clear();
      return;
    }
    for (const entry of entries) {
      assert(entry.type !== TRACKING_ENTRY.truncation, 'a delta holds consumers only');
      this.delete(entry.reference);
    }
  }

  clear(): void {
    this.#offsets = NONE;
    this.#bytes = 0;
  }

  [Symbol.iterator](): IterableIterator<[string, number | undefined]> {
    return this.#offsets[Symbol.iterator]();
  }

  /** The first entries that take at most `maxBytes` together. */
  first(maxBytes: number): TrackingEntry[] {
    const entries: TrackingEntry[] = [];
    let bytes = 0;
    for (const [reference, offset] of this.#offsets) {
      const entry = entryOf(reference, offset);
      bytes += trackingEntryBytes(entry);
      if (bytes > maxBytes) break;
      entries.push(entry);
    }
    return entries;
  }
}

export function entryOf(reference: string, offset: number | undefined): TrackingEntry {
  if (offset === undefined) return { type: TRACKING_ENTRY.offsetRemoved, reference };
  return { type: TRACKING_ENTRY.offset, reference, offset };
}

/** Applies the changes to `offsets` in place, and returns that map. A change to `undefined` removes the consumer. */
export function applyOffsets(
  offsets: Map<string, number>,
  changes: Iterable<[string, number | undefined]>,
): Map<string, number> {
  for (const [reference, offset] of changes) {
    if (offset === undefined) offsets.delete(reference);
    else offsets.set(reference, offset);
  }
  return offsets;
}
