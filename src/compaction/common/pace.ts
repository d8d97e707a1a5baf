/** Limits a flow of bytes to a rate. */
import type { Clock } from '../../base/clock.ts';

export type Sleep = (milliseconds: number, signal?: AbortSignal) => Promise<void>;

export class Pace {
  readonly #bytesPerSecond: number;
  readonly #clock: Clock;
  readonly #sleep: Sleep;
  /** The time at which the rate allows the next bytes, given all that were taken so far. */
  #paidAt = 0;

  constructor(bytesPerSecond: number, clock: Clock, sleep: Sleep) {
    this.#bytesPerSecond = bytesPerSecond;
    this.#clock = clock;
    this.#sleep = sleep;
  }

  /** Resolves when the caller may transfer `bytes`. Idle time earns no credit for a later burst. */
  async take(bytes: number): Promise<void> {
    if (this.#bytesPerSecond === Infinity) return;
    const now = this.#clock.monotonic();
    const startAt = Math.max(this.#paidAt, now);
    this.#paidAt = startAt + (bytes / this.#bytesPerSecond) * 1_000;
    if (startAt > now) await this.#sleep(startAt - now);
  }
}
