/** When something last happened to each stream, in constant memory: streams that share a cell share that time. */
const CELLS: number = 2 ** 14;

export class StreamChanges {
  #now = 0;
  /** Absent until somebody has asked for a moment. */
  #cells: Float64Array | undefined;

  /** A moment for `hasChangedSince`. */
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
