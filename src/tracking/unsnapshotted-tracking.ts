/**
 * Measures the tracking that a stream has written since its last snapshot, and decides when a new snapshot is cheaper
 * to read at opening. A run keeps only the last entry of each reference, so each reference counts once for each slot
 * generation.
 */
import { assert } from '../base/assert.ts';
import { textBytes } from '../base/write-text.ts';
import { TRACKING_RUNS_MAX } from '../limits/limits.ts';
import { TRACKING_ENTRY, type TrackingEntry } from '../record/tracking-format.ts';
import type { TrackingDebt } from './tracking-loader.ts';

/** The size of an entry without its reference: the type, the length, and one value (consumer) or two (publisher). */
const CONSUMER_BYTES = 10;
const PUBLISHER_BYTES = 18;

export class UnsnapshottedTracking {
  #bytes: number;
  #runs: number;
  #wanted = false;
  /** The consumers and the publishers that have entries in the open slot generation. */
  #consumers: Set<string> | undefined;
  #publishers: Set<string> | undefined;

  /** The argument is the tracking after the newest snapshot that was found when the stream was opened. */
  constructor({ bytes, runs }: TrackingDebt) {
    this.#bytes = bytes;
    this.#runs = runs;
  }

  /** Called when a consumer's entry has entered the log. */
  stored(entry: TrackingEntry): void {
    assert(entry.type !== TRACKING_ENTRY.truncation, 'a truncation names no consumer');
    (this.#consumers ??= new Set()).add(entry.reference);
  }

  published(reference: string): void {
    (this.#publishers ??= new Set()).add(reference);
  }

  /** Makes the next snapshot due, whatever its size. */
  wantSnapshot(): void {
    this.#wanted = true;
  }

  /** Called when the open slot generation ends. Returns whether a snapshot is forced or would replace any entries. */
  endSlotGeneration(): boolean {
    if (this.#consumers !== undefined || this.#publishers !== undefined) this.#count();
    return this.#bytes > 0 || this.#wanted;
  }

  #count(): void {
    let bytes = 0;
    for (const reference of this.#consumers ?? []) bytes += CONSUMER_BYTES + textBytes(reference);
    for (const reference of this.#publishers ?? []) bytes += PUBLISHER_BYTES + textBytes(reference);
    this.#consumers = undefined;
    this.#publishers = undefined;
    this.#bytes += bytes;
    this.#runs += 1;
  }

  /** Whether a snapshot of `bytes` is due. */
  outweighs(bytes: number): boolean {
    return this.#wanted || this.#bytes > bytes || this.#runs >= TRACKING_RUNS_MAX;
  }

  snapshotTaken(): void {
    this.#bytes = 0;
    this.#runs = 0;
    this.#wanted = false;
  }
}
