/** When something last happened to each stream, in constant memory: streams that share a cell share their marks. */
const CELLS: number = 2 ** 14;

export class StreamMarks {
  #now = 0;
  /** Absent until somebody has asked for a moment. */
  #cells: Float64Array | undefined;

  /** A moment for `isMarkedSince`. */
  now(): number {
    this.#cells ??= new Float64Array(CELLS);
    return this.#now;
  }

  mark(streamId: number): void {
    if (this.#cells !== undefined) this.#cells[streamId % CELLS] = ++this.#now;
  }

  isMarkedSince(streamId: number, moment: number): boolean {
    return this.#now > moment && (this.#cells?.[streamId % CELLS] ?? 0) > moment;
  }
}
