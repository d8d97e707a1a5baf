/** Object keys, reserved in groups so that few flushes wait for a reservation. */
import type { Clock } from '../base/clock.ts';
import type { Reservation } from '../coordinator/coordinator.ts';

/** Unused keys are given up after this: an upload has the rest of the hour that a reservation lasts. */
const KEYS_AGE_MAX = 600_000;

export class ReservedKeys {
  readonly #reserve: () => Promise<Reservation>;
  readonly #clock: Clock;
  readonly #keys: string[] = [];
  /** By both clocks: the monotonic one misses a suspended machine, and a jump that ends reservations. */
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

  /** The keys at hand are left to expire. */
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
