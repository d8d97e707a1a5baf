/** A limit on how many requests do something at once. The others wait in order, until they are withdrawn. */
export class Places {
  #free: number;
  readonly #queue = new Set<() => void>();

  constructor(places: number) {
    this.#free = places;
  }

  /** Rejects with the reason of `withdrawal`. */
  enter(withdrawal: AbortSignal): Promise<void> {
    withdrawal.throwIfAborted();
    if (this.#free > 0) {
      this.#free -= 1;
      return Promise.resolve();
    }
    return new Promise((resolve, reject) => {
      const enter = (): void => {
        withdrawal.removeEventListener('abort', give);
        resolve();
      };
      const give = (): void => {
        this.#queue.delete(enter);
        reject(withdrawal.reason as Error);
      };
      this.#queue.add(enter);
      withdrawal.addEventListener('abort', give, { once: true });
    });
  }

  /** The place goes to the one who has waited longest. */
  leave(): void {
    const [next] = this.#queue;
    if (next === undefined) this.#free += 1;
    else if (this.#queue.delete(next)) next();
  }
}
