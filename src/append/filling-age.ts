/** Ends a filling that has grown old although it is not full, so that its records get into a segment. */
import { systemTimers, type Timers } from '../base/timers.ts';
import { type FlushInterval, flushIntervalFor } from './flush-interval.ts';

/** What grows old. */
export interface AgingFilling {
  /** Nothing is there to be ended. */
  isEmpty(): boolean;
  /** How many streams have records in it. Only the interval `'auto'` depends on it. */
  streams?(): number;
  /** Its streams have lengthened the wait. */
  extended?(): void;
  end(): void;
}

export class FillingAge {
  readonly #filling: AgingFilling;
  readonly #interval: FlushInterval;
  readonly #timers: Timers;
  #cancel: (() => void) | undefined;

  /** `interval`: milliseconds from a filling's first durable record to its end. */
  constructor(filling: AgingFilling, interval: FlushInterval, timers: Timers = systemTimers) {
    this.#filling = filling;
    this.#interval = interval;
    this.#timers = timers;
  }

  /** Something is durable: the filling ages from here, unless it does already. */
  start(): void {
    if (this.#cancel !== undefined || this.#filling.isEmpty()) return;
    this.#wait(0, flushIntervalFor(this.#interval, 0));
  }

  /** The filling has ended. */
  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }

  /** Streams may join the filling meanwhile, so they are counted at the end of each wait. */
  #wait(age: number, until: number): void {
    this.#cancel = this.#timers.after(until - age, () => {
      this.#cancel = undefined;
      const due = flushIntervalFor(this.#interval, this.#filling.streams?.() ?? 0);
      if (due <= until) {
        this.#filling.end();
        return;
      }
      this.#wait(until, due);
      if (age === 0) this.#filling.extended?.();
    });
  }
}
