/** A weighted semaphore. Waiters are admitted in order of arrival, so light ones cannot starve a heavy one. */
import { onAbort } from './abort-listeners.ts';

/** `fit`: a weight must fit in what is free, or be alone. `overdraw`: any weight enters while something is free. */
type Admission = 'fit' | 'overdraw';

export class Semaphore {
  readonly #capacity: number;
  readonly #admission: Admission;
  readonly #waiting = new Map<() => void, number>();
  #held = 0;

  constructor(capacity: number, admission: Admission = 'fit') {
    this.#capacity = capacity;
    this.#admission = admission;
  }

  /** Resolves with false, and takes nothing, if it has to wait and `signal` aborts first. */
  acquire(weight: number, signal?: AbortSignal): Promise<boolean> {
    if (this.#waiting.size === 0 && this.#take(weight)) return Promise.resolve(true);
    if (signal?.aborted === true) return Promise.resolve(false);
    return new Promise((resolve) => {
      const admit = (): void => {
        forget?.();
        resolve(true);
      };
      const withdraw = (): void => {
        this.#waiting.delete(admit);
        resolve(false);
        // The next in line may be lighter.
        this.release(0);
      };
      const forget = signal && onAbort(signal, withdraw);
      this.#waiting.set(admit, weight);
    });
  }

  /** Acquires a weight of 1. Rejects with the reason of an aborted signal, even if there is room. */
  async enter(signal: AbortSignal): Promise<void> {
    if (signal.aborted || !(await this.acquire(1, signal))) signal.throwIfAborted();
  }

  /** Takes without waiting, even beyond the capacity. */
  charge(weight: number): void {
    this.#held += weight;
  }

  release(weight: number = 1): void {
    this.#held -= weight;
    for (const [admit, wanted] of this.#waiting) {
      if (!this.#take(wanted)) return;
      this.#waiting.delete(admit);
      admit();
    }
  }

  #take(weight: number): boolean {
    const free = this.#capacity - this.#held;
    const isAdmitted = this.#admission === 'fit' ? weight <= free || this.#held === 0 : free > 0;
    if (isAdmitted) this.#held += weight;
    return isAdmitted;
  }
}
