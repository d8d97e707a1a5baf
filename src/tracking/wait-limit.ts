/**
 * Limits how long a call waits for a lookup that it can do without. Once one lookup has timed out or failed, later
 * calls skip theirs until the coordinator answers again. So an outage makes a store wait once, not in every call.
 */
import { finishesWithin } from '../base/bounded-wait.ts';
import { setImmediate } from '../base/event-loop.ts';
import type { Timers } from '../base/timers.ts';
import { isMillraceError } from '../errors/millrace-error.ts';

/** The milliseconds that a call waits for the coordinator. */
const PATIENCE = 2_000;
/** The milliseconds between two attempts to find out whether an outage has ended. */
const PAUSE = 500;

export class WaitLimit {
  readonly #timers: Timers;
  /** The cause of the current outage, or `undefined` if there is none. */
  #outage: string | undefined;
  #isStopped = false;

  constructor(timers: Timers) {
    this.#timers = timers;
  }

  /**
   * Resolves with the result of `look`. If there is no answer, it calls `failed` with the cause and resolves with
   * `undefined`. `failed` may throw to make the call reject instead.
   */
  async ask<Found>(look: () => Promise<Found>, failed?: (cause: string) => void): Promise<Found | undefined> {
    // Yield to the event loop. Otherwise a loop of calls that all return at once would keep the process from ever
    // receiving the answer that ends the outage.
    if (this.#outage !== undefined) await new Promise<void>((resolve) => setImmediate(resolve));
    let cause = this.#outage;
    if (cause === undefined) {
      const looking = look();
      // Start the timer only after the caller's synchronous code has finished, so that a long burst of calls does not
      // count as the coordinator's delay.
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

  /** Stops repeating lookups in the background, because closing the coordinator would have to wait for them. */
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
