/** Decides whether one operation runs again after a failure, and within which limits. */
import { backoff } from '../../base/backoff.ts';
import type { Clock } from '../../base/clock.ts';
import type { Random } from '../../base/random.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { CoordinatorUse } from '../../coordinator/component.ts';
import { TIMEOUT_MAX } from './options.ts';
import { failureKind, postgresError, unresolvedError, type Place } from './postgres-errors.ts';
import type { Limits, Session, Timeouts } from './session.ts';

export interface RetryParts {
  readonly place: Place;
  readonly timeouts: Timeouts;
  readonly resolveTimeout: number;
  readonly clock: Clock;
  readonly random: Random;
}

export interface Failure {
  readonly error: unknown;
  readonly stage: Session['stage'];
  /** Milliseconds for which the attempt had its connection. */
  readonly duration: number;
  /** The connection was made for an earlier attempt or operation. */
  readonly isReused: boolean;
}

const COLLISIONS_MAX = 10;
const PAUSE_MIN = 10;
const PAUSE_MAX = 1_000;
/**
 * After an overrun of the idle timeout, a transaction gets twice the time and never more: others wait that long if it
 * freezes. The timeout runs while a statement travels, so that a slow link is met with ever smaller statements.
 */
const OVERRUNS_MAX = 3;
/** Of one statement in a first attempt: its text form stays below a few megabytes. */
const ROWS_AT_ONCE = 2_000;
/**
 * A transaction waits for a lock for this share of the idle timeout, and then starts again. Those of a frozen client
 * have thus left the queue when its first one is ended, and do not hold the lock one after the other.
 */
const LOCK_WAIT_SHARE = 1 / 4;

export class Retries {
  readonly #parts: RetryParts;
  readonly #lockWait: number;
  readonly #onOutage: CoordinatorUse['onOutage'];
  #lockWaits = 0;
  #collisions = 0;
  #overruns = 0;
  #pauses = 0;
  #doubtSince: number | undefined;

  constructor(parts: RetryParts, takesLocks: boolean, onOutage?: CoordinatorUse['onOutage']) {
    const { lock, idle } = parts.timeouts;
    this.#parts = parts;
    this.#onOutage = onOutage;
    this.#lockWait = takesLocks ? Math.min(lock, Math.ceil(idle * LOCK_WAIT_SHARE)) : lock;
  }

  /** An earlier attempt may have committed. */
  get isInDoubt(): boolean {
    return this.#doubtSince !== undefined;
  }

  /** Those of the next attempt. */
  get limits(): Limits {
    const { statement, idle } = this.#parts.timeouts;
    return {
      statement,
      lock: this.#lockWait,
      idle: this.#overruns === 0 ? idle : Math.min(TIMEOUT_MAX, 2 * idle),
      rowsAtOnce: Math.ceil(ROWS_AT_ONCE / 4 ** this.#overruns),
    };
  }

  /** Milliseconds until the next attempt. Throws the operation's error when there is to be none. */
  pauseAfter(failure: Failure): number {
    const { clock, place, resolveTimeout } = this.#parts;
    const { error, stage } = failure;
    const isLost = failureKind(error) === 'lost';
    const advice = isLost && this.#hasOverrun(failure) ? '; if the process is slow, raise idleTransactionTimeout' : '';
    const coded = postgresError(error, place, advice);
    if (isLost && stage === 'committing') this.#doubtSince ??= clock.monotonic();
    const pause = this.#pauseOfKind(failure);
    if (this.#doubtSince === undefined) {
      if (pause === undefined) throw coded;
      return pause;
    }
    // The first attempt keeps its locks while it waits for a standby: failing to get them resolves nothing.
    if (!isLost && !isMillraceError(coded, 'ERR_MILLRACE_UNAVAILABLE')) throw coded;
    // The last writes travel with the COMMIT, so an overrun may leave a doubt. It gets its attempts all the same.
    const isOverrun = isLost && pause !== undefined;
    if (!isOverrun && clock.monotonic() - this.#doubtSince > resolveTimeout)
      throw unresolvedError(error, place, resolveTimeout, advice);
    this.#onOutage?.(coded);
    return pause ?? this.#backOff();
  }

  /** For a failure that certainly left nothing behind, and that another attempt may not meet. */
  #pauseOfKind(failure: Failure): number | undefined {
    switch (failureKind(failure.error)) {
      case 'collision':
        this.#collisions += 1;
        return this.#collisions > COLLISIONS_MAX ? undefined : this.#backOff();
      case 'locked':
        this.#lockWaits += 1;
        return this.#lockWaits * this.#lockWait < this.#parts.timeouts.lock ? 0 : undefined;
      case 'readOnly':
        // Only a new connection tells where the address leads now.
        return failure.isReused ? 0 : undefined;
      case 'lost':
        if (!this.#hasOverrun(failure) || this.#overruns === OVERRUNS_MAX) return undefined;
        this.#overruns += 1;
        return 0;
      case 'refused':
        return undefined;
    }
  }

  /** Judged by time: the server's own word is lost when the client writes to the closed connection first. */
  #hasOverrun({ stage, duration }: Failure): boolean {
    return (stage === 'open' || stage === 'committing') && duration >= this.limits.idle;
  }

  /** Longer from time to time, and different for everybody who collided. */
  #backOff(): number {
    this.#pauses += 1;
    return 1 + this.#parts.random.below(backoff(this.#pauses - 1, PAUSE_MIN, PAUSE_MAX));
  }
}
