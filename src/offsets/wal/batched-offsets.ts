/** A stream's consumer offsets that belong to batches under way, from the call of `commit` until they are durable. */

/** One batch's offsets for one stream, by reference. */
export type BatchedSet = ReadonlyMap<string, number>;

interface Shown {
  offset: number | undefined;
  /** What is shown once each of these batches is durable. */
  readonly batches: Map<BatchedSet, number | undefined>;
}

export class BatchedOffsets {
  /** Batches that are not in the log yet, each with its references that were stored again after its call. */
  readonly #waiting = new Map<BatchedSet, Set<string>>();
  /** What queries answer for references whose last offset is in the log, but not durable. */
  readonly #shown = new Map<string, Shown>();

  get isIdle(): boolean {
    return this.#waiting.size === 0 && this.#shown.size === 0;
  }

  has(reference: string): boolean {
    return this.#shown.has(reference) || [...this.#waiting.keys()].some((batch) => batch.has(reference));
  }

  called(batch: BatchedSet): void {
    this.#waiting.set(batch, new Set());
  }

  /** Outside a batch: it is visible at once, and holds over batches that were called before. */
  stored(reference: string): void {
    this.#shown.delete(reference);
    for (const [batch, superseded] of this.#waiting) if (batch.has(reference)) superseded.add(reference);
  }

  /** The batch enters the log. Returns what it writes there; `current` tells a reference's offset before. */
  placed(batch: BatchedSet, current: (reference: string) => number | undefined): Map<string, number | undefined> {
    const superseded = this.#waiting.get(batch);
    this.#waiting.delete(batch);
    const written = new Map<string, number | undefined>(batch);
    for (const [reference, offset] of batch) {
      if (superseded?.has(reference) === true) {
        written.set(reference, current(reference));
        continue;
      }
      const shown: Shown = this.#shown.get(reference) ?? { offset: current(reference), batches: new Map() };
      this.#shown.set(reference, shown);
      shown.batches.set(batch, offset);
    }
    return written;
  }

  durable(batch: BatchedSet): void {
    for (const reference of batch.keys()) {
      const shown = this.#shown.get(reference);
      if (shown?.batches.has(batch) !== true) continue;
      shown.offset = shown.batches.get(batch);
      shown.batches.delete(batch);
      if (shown.batches.size === 0) this.#shown.delete(reference);
    }
  }

  /** The stream was truncated to end at `nextOffset`: no query may answer with an offset behind that. */
  truncate(nextOffset: number): void {
    const within = (offset: number | undefined): number | undefined =>
      offset === undefined || nextOffset === 0 ? undefined : Math.min(offset, nextOffset - 1);
    for (const shown of this.#shown.values()) {
      shown.offset = within(shown.offset);
      for (const [batch, offset] of shown.batches) shown.batches.set(batch, within(offset));
    }
  }

  /** Of a batch that entered the log and never became durable, the offsets stay hidden. */
  ended(batch: BatchedSet): void {
    this.#waiting.delete(batch);
  }

  /** What a query answers for a reference whose last offset is `latest`. */
  visible(reference: string, latest: number | undefined): number | undefined {
    const shown = this.#shown.get(reference);
    return shown === undefined ? latest : shown.offset;
  }

  /** As `visible`, for all references, in place. */
  hideIn(offsets: Map<string, number>): void {
    for (const [reference, { offset }] of this.#shown) {
      if (offset === undefined) offsets.delete(reference);
      else offsets.set(reference, offset);
    }
  }
}
