/** A job that outlasts its reservations cannot commit, and would not if repeated: later jobs get less input. */
import type { Clock } from '../../base/clock.ts';
import { COORDINATOR_TIMES_DEFAULT } from '../../coordinator/coordinator.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';

const { reservationTtl: RESERVATION_TIME } = COORDINATOR_TIMES_DEFAULT;
/** The link may be faster by then, or the job was held up by an outage. */
const CEILING_TIME: number = 24 * RESERVATION_TIME;

export class JobCeiling {
  readonly #clock: Clock;
  #bytes = Infinity;
  /** By the monotonic clock. */
  #until = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The most input of one step for now. */
  get bytes(): number {
    return this.#clock.monotonic() >= this.#until ? Infinity : this.#bytes;
  }

  /** Aims at half a reservation, at the pace of the job that failed. */
  failed(inputBytes: number, duration: number, error: unknown): void {
    // An outage or a suspended process says nothing about the pace, and a small job would leave room for no merge.
    const wasHeldUp =
      isMillraceError(error, 'ERR_MILLRACE_UNAVAILABLE') || isMillraceError(error, 'ERR_MILLRACE_LEASE_LOST');
    if (duration < RESERVATION_TIME || wasHeldUp) return;
    this.#bytes = Math.floor((inputBytes * RESERVATION_TIME) / (2 * duration));
    this.#until = this.#clock.monotonic() + CEILING_TIME;
  }
}
