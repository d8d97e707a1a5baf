/** Ends a filling that has grown old although it is not full, so that its records get into a segment. */
import { systemTimers, type Timers } from '../base/timers.ts';

/** What grows old. */
export interface AgingFilling {
  /** Nothing is there to be ended. */
  isEmpty(): boolean;
  end(): void;
}

export class FillingAge {
  readonly #filling: AgingFilling;
  readonly #interval: number;
  readonly #timers: Timers;
  #cancel: (() => void) | undefined;

  /** `interval`: milliseconds from a filling's first durable record to its end. */
  constructor(filling: AgingFilling, interval: number, timers: Timers = systemTimers) {
    this.#filling = filling;
    this.#interval = interval;
    this.#timers = timers;
  }

  /** Something is durable: the filling ages from here, unless it does already. */
  start(): void {
    if (this.#cancel !== undefined || this.#filling.isEmpty()) return;
    this.#cancel = this.#timers.after(this.#interval, () => {
      this.#cancel = undefined;
      this.#filling.end();
    });
  }

  /** The filling has ended. */
  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }
}
