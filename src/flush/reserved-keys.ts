/** Hands out object keys. It reserves them from the coordinator in groups, so that few flushes wait for that. */
import type { Clock } from '../base/clock.ts';
import type { Reservation } from '../coordinator/coordinator.ts';

/**
 * Unused keys are discarded this many milliseconds after their reservation. A reservation lasts an hour by default, so
 * a flush has at least 50 minutes to write and commit its object.
 */
const KEYS_AGE_MAX = 600_000;

export class ReservedKeys {
  readonly #reserve: () => Promise<Reservation>;
  readonly #clock: Clock;
  readonly #keys: string[] = [];
  /**
   * When the keys were reserved, by the monotonic clock and the wall clock. The monotonic clock alone would miss a
   * suspended machine or a jump of the wall clock, either of which can make the reservation expire.
   */
  #reservedAt = { monotonic: 0, wall: 0 };
  #reserving: Promise<void> | undefined;

  constructor(reserve: () => Promise<Reservation>, clock: Clock) {
    this.#reserve = reserve;
    this.#clock = clock;
  }

  async take(): Promise<string> {
    const { monotonic, wall } = this.#reservedAt;
    if (Math.max(this.#clock.monotonic() - monotonic, this.#clock.now() - wall) > KEYS_AGE_MAX) this.discard();
    while (this.#keys.length === 0) {
      this.#reserving ??= this.#refill();
      await this.#reserving;
    }
    return this.#keys.shift() as string;
  }

  /** Forgets the unused keys. Their reservations expire in the coordinator by themselves. */
  discard(): void {
    this.#keys.length = 0;
  }

  async #refill(): Promise<void> {
    try {
      const { keys } = await this.#reserve();
      this.#reservedAt = { monotonic: this.#clock.monotonic(), wall: this.#clock.now() };
      this.#keys.push(...keys);
    } finally {
      this.#reserving = undefined;
    }
  }
}
