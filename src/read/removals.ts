/**
 * Counts the events that may have removed records: a trim or the deletion of a stream, and each poll of a read-only
 * or shared store, which may have brought in the removals of other processes. A reader remembers the count with a
 * lookup. If the count has changed since, the reader checks whether the records that it found are still there.
 */

const CELLS: number = 2 ** 14;

export class Removals {
  /** The streams that were passed to `happened`. */
  readonly trims: StreamChanges = new StreamChanges();
  /** Which streams were truncated. Truncations add to neither `count` nor `own`. */
  readonly truncations: StreamChanges = new StreamChanges();
  #count = 0;
  #own = 0;

  get count(): number {
    return this.#count;
  }

  /** The part of `count` that comes from `happened`, and not from `suspected`. */
  get own(): number {
    return this.#own;
  }

  /**
   * Notes that this process has trimmed or deleted the stream. A read-only store that reads the writer's WAL also calls
   * this for each stream that a poll of the manifest shows as changed, because the change may be a trim or a deletion.
   */
  happened(streamId: number): void {
    this.trims.note(streamId);
    this.#own += 1;
    this.#count += 1;
  }

  /** Notes that other processes may have removed records of any stream. */
  suspected(): void {
    this.#count += 1;
  }
}

/**
 * Remembers in constant memory which streams have changed since a given moment. A stream uses the array cell at its id
 * modulo `CELLS`, so a stream may be reported as changed when only another one in its cell was. No change is missed.
 */
export class StreamChanges {
  #now = 0;
  /**
   * The moment of the last change in each cell. It is allocated by the first call of `now`, since no earlier change can
   * be asked about.
   */
  #cells: Float64Array | undefined;

  /** Returns the present moment, which is a count of changes, to pass to `hasChangedSince` later. */
  now(): number {
    this.#cells ??= new Float64Array(CELLS);
    return this.#now;
  }

  note(streamId: number): void {
    if (this.#cells !== undefined) this.#cells[streamId % CELLS] = ++this.#now;
  }

  hasChangedSince(streamId: number, moment: number): boolean {
    return this.#now > moment && (this.#cells?.[streamId % CELLS] ?? 0) > moment;
  }
}
