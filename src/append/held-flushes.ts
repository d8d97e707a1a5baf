/** Flushes that let a burst of appends go first. */
export class HeldFlushes {
  readonly #held = new Set<() => void>();

  /** Resolves when the burst is durable, or at `releaseAll`. */
  until(burst: Promise<void>): Promise<void> {
    return new Promise<void>((resolve) => {
      this.#held.add(resolve);
      // A failure behind the flush's records takes nothing from them.
      const ended = (): void => {
        this.#held.delete(resolve);
        resolve();
      };
      burst.then(ended, ended);
    });
  }

  releaseAll(): void {
    for (const resolve of this.#held) resolve();
  }
}
