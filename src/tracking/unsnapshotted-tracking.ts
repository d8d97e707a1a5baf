/**
 * What a stream's tracking has come to since its last snapshot, as opening the stream would have to read it: of each
 * run the last entry of each reference. Decides when a snapshot is the shorter way to say it.
 */
import { assert } from '../base/assert.ts';
import { textBytes } from '../base/write-text.ts';
import { TRACKING_RUNS_MAX } from '../limits/limits.ts';
import { TRACKING_ENTRY, type TrackingEntry } from '../record/tracking-format.ts';
import type { TrackingDebt } from './tracking-loader.ts';

/** Type, length, and one or two values. */
const CONSUMER_BYTES = 10;
const PUBLISHER_BYTES = 18;

export class UnsnapshottedTracking {
  #bytes: number;
  #runs: number;
  #wanted = false;
  /** References that entries of the open slot generation name. */
  #consumers: Set<string> | undefined;
  #publishers: Set<string> | undefined;

  /** `debt` is what was found when the stream was opened. */
  constructor({ bytes, runs }: TrackingDebt) {
    this.#bytes = bytes;
    this.#runs = runs;
  }

  /** A consumer's entry entered the log. */
  stored(entry: TrackingEntry): void {
    assert(entry.type !== TRACKING_ENTRY.truncation, 'a truncation names no consumer');
    (this.#consumers ??= new Set()).add(entry.reference);
  }

  published(reference: string): void {
    (this.#publishers ??= new Set()).add(reference);
  }

  /** The next snapshot is due whatever it weighs. */
  wantSnapshot(): void {
    this.#wanted = true;
  }

  /** The open slot generation ends. Returns whether there is anything that a snapshot could replace. */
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
