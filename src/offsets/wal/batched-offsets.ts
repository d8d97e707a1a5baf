/**
 * Follows the offsets that batches store on one stream, from the call of `commit` until the batch is durable. Queries
 * must not see a batch's offsets before then, and a batch must not overwrite an offset that was stored after its
 * `commit` was called.
 */

/** One batch's offsets for one stream, by reference. */
export type BatchedSet = ReadonlyMap<string, number>;

/** What queries see of one consumer: `offset` is the value from before the batches that are not durable yet. */
interface Shown {
  offset: number | undefined;
  /**
   * For each batch that is in the log but not durable, the value that `offset` takes when the batch becomes durable.
   */
  readonly batches: Map<BatchedSet, number | undefined>;
}

export class BatchedOffsets {
  /**
   * The batches that are not in the log yet. Each maps to those of its consumers that have stored an offset outside any
   * batch since its `commit` was called.
   */
  readonly #waiting = new Map<BatchedSet, Set<string>>();
  /** What queries answer for the consumers whose last offset is from a batch that is in the log, but not durable. */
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

  /**
   * Called when an offset is stored outside a batch. That offset is visible at once, and wins over the batches whose
   * `commit` was called earlier.
   */
  stored(reference: string): void {
    this.#shown.delete(reference);
    for (const [batch, superseded] of this.#waiting) if (batch.has(reference)) superseded.add(reference);
  }

  /**
   * Called when the batch enters the log. Returns the offsets to write for it. `current` returns a consumer's offset
   * before the batch, which is written instead of the batch's if it was stored after the batch's `commit` was called.
   */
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

  /** Lowers the offsets after a truncation, so that no query returns one at or beyond `nextOffset`. */
  truncate(nextOffset: number): void {
    const within = (offset: number | undefined): number | undefined =>
      offset === undefined || nextOffset === 0 ? undefined : Math.min(offset, nextOffset - 1);
    for (const shown of this.#shown.values()) {
      shown.offset = within(shown.offset);
      for (const [batch, offset] of shown.batches) shown.batches.set(batch, within(offset));
    }
  }

  /**
   * Called when the batch has succeeded or failed. If it entered the log but never became durable, its offsets stay
   * hidden from queries.
   */
  ended(batch: BatchedSet): void {
    this.#waiting.delete(batch);
  }

  /** What a query answers for a reference whose last offset is `latest`. */
  visible(reference: string, latest: number | undefined): number | undefined {
    const shown = this.#shown.get(reference);
    return shown === undefined ? latest : shown.offset;
  }

  /** Replaces each offset in the map with the one that `visible` would return. */
  hideIn(offsets: Map<string, number>): void {
    for (const [reference, { offset }] of this.#shown) {
      if (offset === undefined) offsets.delete(reference);
      else offsets.set(reference, offset);
    }
  }
}
