/** At most one timer for each key. */
import type { Timers } from '../../../base/timers.ts';

export class Deadlines<Key> {
  readonly #timers: Timers;
  readonly #cancels = new Map<Key, () => void>();

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  get size(): number {
    return this.#cancels.size;
  }

  /** In the order in which they were set. */
  keys(): Iterable<Key> {
    return this.#cancels.keys();
  }

  set(key: Key, delay: number, action: () => void): void {
    this.cancel(key);
    const cancel = this.#timers.after(delay, () => {
      this.#cancels.delete(key);
      action();
    });
    this.#cancels.set(key, cancel);
  }

  cancel(key: Key): void {
    this.#cancels.get(key)?.();
    this.#cancels.delete(key);
  }
}
