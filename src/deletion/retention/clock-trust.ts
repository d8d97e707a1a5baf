/**
 * Decides whether retention may trust the wall clock. A clock that jumps a day ahead would at once expire records that
 * were to be kept for a day. So for ten minutes after a jump, no record counts as old and no emptied stream is deleted.
 *
 * The coordinator deals with a clock that goes back (`correctClock`). If the step is under a minute, it waits for the
 * clock to catch up. Otherwise it assumes that the clock was ahead and has been corrected, and sets the times in its
 * metadata back too. If the clock had in fact fallen behind, then once it is right again, objects look older than they
 * are by the difference. Garbage may then be deleted without its grace period, and if the difference exceeds
 * `compaction.maxAge`, the age at which compaction rewrites any object, all of them are rewritten. Records that age
 * from when they were stored, because their timestamps are from before 1973 or from the future, also age by the
 * difference.
 */
import type { Clock } from '../../base/clock.ts';

/** The wall clock has jumped if it moves by more than this against the monotonic clock between two checks. */
const TOLERANCE = 60_000;
/** The wall clock is trusted again when this much time has passed since its last jump. */
const CONFIRMED_AFTER = 600_000;

export class ClockTrust {
  readonly #clock: Clock;
  /** Wall time minus monotonic time at the last check. */
  #difference: number;
  #suspectSince = -Infinity;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#difference = clock.now() - clock.monotonic();
  }

  /** Whether the wall clock has kept pace with the monotonic one lately. */
  check(): boolean {
    const monotonic = this.#clock.monotonic();
    const difference = this.#clock.now() - monotonic;
    if (Math.abs(difference - this.#difference) > TOLERANCE) this.#suspectSince = monotonic;
    this.#difference = difference;
    return monotonic - this.#suspectSince >= CONFIRMED_AFTER;
  }
}
