/**
 * Counts the moments at which records may have gone: a log start moved, a stream was deleted, other processes were
 * looked at. Whoever goes by an answer from before such a moment asks whether what it names is still there.
 */
import { StreamChanges } from './stream-changes.ts';

export class Removals {
  /** Trims and deletions by this process. */
  readonly trims: StreamChanges = new StreamChanges();
  /** Its truncations, which the counts leave out. */
  readonly truncations: StreamChanges = new StreamChanges();
  #count = 0;
  #own = 0;

  get count(): number {
    return this.#count;
  }

  /** Those that this process has caused. */
  get own(): number {
    return this.#own;
  }

  /** This process has removed records of the stream. */
  happened(streamId: number): void {
    this.trims.note(streamId);
    this.#own += 1;
    this.#count += 1;
  }

  /** Other processes may have removed records. */
  suspected(): void {
    this.#count += 1;
  }
}
