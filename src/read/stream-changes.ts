/**
 * Remembers in constant memory which streams have changed since a given moment. Streams share this many cells by their
 * ids, so a stream may be reported as changed when only another one in its cell was. No change is missed.
 */
const CELLS: number = 2 ** 14;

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
