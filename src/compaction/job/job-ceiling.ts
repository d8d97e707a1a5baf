/**
 * Limits the input of steps after one was too slow. A step that outlasts the reservations of its outputs cannot commit,
 * and repeating it with the same input would fail again.
 */
import type { Clock } from '../../base/clock.ts';
import { COORDINATOR_TIMES_DEFAULT } from '../../coordinator/coordinator.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';

const { reservationTtl: RESERVATION_TIME } = COORDINATOR_TIMES_DEFAULT;
/**
 * The limit ends after this time, because the network may have become faster, or an outage may have caused the delay.
 */
const CEILING_TIME: number = 24 * RESERVATION_TIME;

export class JobCeiling {
  readonly #clock: Clock;
  #bytes = Infinity;
  /** When the limit ends, by the monotonic clock. */
  #until = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The current limit on the input bytes of one step. */
  get bytes(): number {
    return this.#clock.monotonic() >= this.#until ? Infinity : this.#bytes;
  }

  /**
   * Notes a failed step. If it outlasted its reservations, later steps are limited to the bytes that it would process,
   * at its speed, in half of a reservation's time.
   */
  failed(inputBytes: number, duration: number, error: unknown): void {
    // After an outage or a suspension of the process, the duration says nothing about the speed. A limit derived from a
    // small step could then be too low for any merge.
    const wasHeldUp =
      isMillraceError(error, 'ERR_MILLRACE_UNAVAILABLE') || isMillraceError(error, 'ERR_MILLRACE_LEASE_LOST');
    if (duration < RESERVATION_TIME || wasHeldUp) return;
    this.#bytes = Math.floor((inputBytes * RESERVATION_TIME) / (2 * duration));
    this.#until = this.#clock.monotonic() + CEILING_TIME;
  }
}
