/**
 * A filling that has reached the limit of the memory budget waits for the flush before it, because a slot that is
 * sealed short is lost to an outage. If that flush is stuck, fillings take their whole slots until one is released.
 */
import type { Timers } from '../base/timers.ts';

/** Milliseconds. Well above what a flush takes on a busy machine, since a ring never gives memory back. */
const PATIENCE = 5_000;

export class BudgetWait {
  readonly #timers: Timers;
  readonly #resume: () => void;
  #isOver = false;
  #cancel: (() => void) | undefined;

  /** `resume` places the appends that wait. */
  constructor(timers: Timers, resume: () => void) {
    this.#timers = timers;
    this.#resume = resume;
  }

  /** Whether a filling may go beyond the limit now. If not, the wait begins. */
  ask(): boolean {
    if (this.#isOver) return true;
    this.#cancel ??= this.#timers.after(PATIENCE, () => {
      this.end();
      this.#resume();
    });
    return false;
  }

  end(): void {
    this.stop();
    this.#isOver = true;
  }

  /** `isLast`: no other flush is left to wait for. */
  released(isLast: boolean): void {
    if (isLast) this.stop();
    this.#isOver = false;
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }
}
