/** Limits the wait of calls that can do without the coordinator. An outage costs a whole store one wait. */
import { finishesWithin } from '../base/bounded-wait.ts';
import { setImmediate } from '../base/event-loop.ts';
import type { Timers } from '../base/timers.ts';
import { isMillraceError } from '../errors/millrace-error.ts';

/** Milliseconds that a call waits, and between two attempts to find the end of an outage. */
const PATIENCE = 2_000;
const PAUSE = 500;

export class WaitLimit {
  readonly #timers: Timers;
  /** How the present outage began. */
  #outage: string | undefined;
  #isStopped = false;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /** Without an answer, it tells `failed` why, which may throw, and resolves with `undefined`. */
  async ask<Found>(look: () => Promise<Found>, failed?: (cause: string) => void): Promise<Found | undefined> {
    // Otherwise a loop of calls would keep the process from seeing the end of the outage.
    if (this.#outage !== undefined) await new Promise<void>((resolve) => setImmediate(resolve));
    let cause = this.#outage;
    if (cause === undefined) {
      const looking = look();
      // The time that a burst of calls takes is not the coordinator's.
      await Promise.race([looking.catch(() => undefined), Promise.resolve()]);
      try {
        if (await finishesWithin(looking, PATIENCE, this.#timers)) return await looking;
        cause = `the coordinator did not answer within ${PATIENCE} ms`;
      } catch (error) {
        if (isMillraceError(error, 'ERR_MILLRACE_STREAM_NOT_FOUND')) throw error;
        if (isMillraceError(error, 'ERR_MILLRACE_CLOSED')) return undefined;
        cause = String(error);
      }
      if (this.#outage === undefined) this.#watch(looking, look);
      this.#outage ??= cause;
    }
    failed?.(cause);
    return undefined;
  }

  /** No more attempts begin in the background, because a coordinator that closes would wait for them. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Repeats the lookup until the outage is over. */
  #watch<Found>(looking: Promise<Found>, look: () => Promise<Found>): void {
    const ended = (outcome: unknown): void => {
      if (!isMillraceError(outcome, 'ERR_MILLRACE_UNAVAILABLE')) this.#outage = undefined;
      else this.#timers.after(PAUSE, () => this.#isStopped || this.#watch(look(), look));
    };
    looking.then(ended, ended);
  }
}
