/** Followers wait for a database or an object store that cannot be reached, however long that takes. */
import { backoff } from '../base/backoff.ts';
import type { Announcer } from '../base/channels.ts';
import type { Timers } from '../base/timers.ts';
import { isOutage } from '../object/retry.ts';
import type { Halt } from './halt.ts';

const PAUSE_FIRST = 100;
const PAUSE_MAX = 1_000;

/**
 * Makes all followers of a store share one pause during an outage. They then retry together, so that followers of the
 * same stream can share a lookup, and the store emits one `error` event for each pause instead of one for each
 * follower.
 */
export class Outages {
  readonly #timers: Timers;
  readonly #announcer: Announcer;
  #pause: Promise<void> | undefined;

  constructor(timers: Timers, announcer: Announcer) {
    this.#timers = timers;
    this.#announcer = announcer;
  }

  /**
   * Resolves when it is time for another attempt. `failures` counts how often in a row the caller had failed before
   * this error, and lengthens the pause if the caller is the one that starts it.
   */
  pause(error: unknown, failures: number): Promise<void> {
    this.#pause ??= new Promise((resolve) => {
      this.#announcer.tell('error', () => ({ where: 'follow' as const, error }));
      this.#timers.after(backoff(failures, PAUSE_FIRST, PAUSE_MAX), () => {
        this.#pause = undefined;
        resolve();
      });
    });
    return this.#pause;
  }
}

/** Decides for one read whether it waits out a failure, and counts its failures in a row. */
export class OutageRetries {
  readonly #outages: Outages | undefined;
  readonly #halt: Halt;
  #failures = 0;

  /** Only a follower waits for an outage to end. Any other read fails with the error. */
  constructor(outages: Outages, follow: boolean | undefined, halt: Halt) {
    this.#outages = follow === true ? outages : undefined;
    this.#halt = halt;
  }

  succeeded(): void {
    this.#failures = 0;
  }

  /**
   * Resolves when the read should try again. Rethrows `error` if the read does not follow or was stopped, or if the
   * error is no outage.
   */
  async waitOut(error: unknown): Promise<void> {
    if (this.#outages === undefined || !isOutage(error) || this.#halt.isSet) throw error;
    const { follower } = this.#halt;
    follower.look();
    void this.#outages.pause(error, this.#failures++).then(() => follower.wake());
    await follower.sleep();
  }
}
