/**
 * A clock that runs only while an attempt does. A record that waits because the whole consumer waits, as for a slow
 * store or in a stop, is not held up by its key, and a copy would only add to the store's load.
 */
import type { Clock } from '../../base/clock.ts';

export class WorkTime {
  readonly #clock: Clock;
  #running = 0;
  /** Milliseconds before the present period of work, and the monotonic time at which that began. */
  #earlier = 0;
  #since = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  now(): number {
    return this.#earlier + (this.#running > 0 ? this.#clock.monotonic() - this.#since : 0);
  }

  begin(): void {
    if (this.#running === 0) this.#since = this.#clock.monotonic();
    this.#running += 1;
  }

  end(): void {
    if (this.#running === 1) this.#earlier = this.now();
    this.#running -= 1;
  }
}
