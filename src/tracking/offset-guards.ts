export interface OffsetGuard {
  ignored(): void;
  /** Whether a handler runs for that record. */
  isHandling(offset: number): boolean;
}

/**
 * The offsets that only a running consumer of `millrace/consume` may store. After a crash, one that its handler has
 * stored would look like an operator's move, which drops waiting records.
 */
export class OffsetGuards {
  readonly #guards = new Map<string, OffsetGuard>();

  /** Guards one offset or all, until the result is called. */
  add(streamId: number, reference: string, only: number | undefined, guard: OffsetGuard): () => void {
    const key = keyOf(streamId, reference, only);
    this.#guards.set(key, guard);
    return () => {
      if (this.#guards.get(key) === guard) this.#guards.delete(key);
    };
  }

  /** Tells the consumer if so. */
  ignores(streamId: number, reference: string, offset: number): boolean {
    if (this.#guards.size === 0) return false;
    const [guard] = this.#find(streamId, reference, offset);
    guard?.ignored();
    return guard !== undefined;
  }

  isHandling(streamId: number, reference: string, offset: number): boolean {
    return this.#find(streamId, reference, offset).some((guard) => guard.isHandling(offset));
  }

  #find(streamId: number, reference: string, offset: number): OffsetGuard[] {
    return [undefined, offset].flatMap((only) => this.#guards.get(keyOf(streamId, reference, only)) ?? []);
  }
}

function keyOf(streamId: number, reference: string, offset: number = -1): string {
  return `${streamId} ${offset} ${reference}`;
}
