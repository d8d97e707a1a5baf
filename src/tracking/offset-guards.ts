/**
 * The offsets that only a running consumer of `millrace/consume` may store. After a crash, one that its handler has
 * stored would look like an operator's move, which drops waiting records.
 */
export class OffsetGuards {
  readonly #guards = new Map<string, () => void>();

  /** Guards one offset or all, until the result is called. */
  add(streamId: number, reference: string, only: number | undefined, ignored: () => void): () => void {
    const key = keyOf(streamId, reference, only);
    this.#guards.set(key, ignored);
    return () => {
      if (this.#guards.get(key) === ignored) this.#guards.delete(key);
    };
  }

  /** Tells the consumer if so. */
  ignores(streamId: number, reference: string, offset: number): boolean {
    if (this.#guards.size === 0) return false;
    const ignored =
      this.#guards.get(keyOf(streamId, reference)) ?? this.#guards.get(keyOf(streamId, reference, offset));
    ignored?.();
    return ignored !== undefined;
  }
}

function keyOf(streamId: number, reference: string, offset: number = -1): string {
  return `${streamId} ${offset} ${reference}`;
}
