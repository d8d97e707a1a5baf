/** Followers wait for a database or an object store that cannot be reached, however long that takes. */
import { backoff } from '../base/backoff.ts';
import type { Announcer } from '../base/channels.ts';
import type { Timers } from '../base/timers.ts';
import { isOutage } from '../object/retry.ts';
import type { Halt } from './halt.ts';

const PAUSE_FIRST = 100;
const PAUSE_MAX = 1_000;

/** All followers of a store pause together: their next attempt is shared too, and each pause is announced once. */
export class Outages {
  readonly #timers: Timers;
  readonly #announcer: Announcer;
  #pause: Promise<void> | undefined;

  constructor(timers: Timers, announcer: Announcer) {
    this.#timers = timers;
    this.#announcer = announcer;
  }

  /** Resolves when it is time for another attempt. `failures`: of the caller, in a row, before this one. */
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

/** What one reader does about outages. */
export class OutageRetries {
  readonly #outages: Outages | undefined;
  readonly #halt: Halt;
  #failures = 0;

  /** Only a follower waits. */
  constructor(outages: Outages, follow: boolean | undefined, halt: Halt) {
    this.#outages = follow === true ? outages : undefined;
    this.#halt = halt;
  }

  succeeded(): void {
    this.#failures = 0;
  }

  /** Resolves when it is worth trying again; otherwise throws `error`. */
  async waitOut(error: unknown): Promise<void> {
    if (this.#outages === undefined || !isOutage(error) || this.#halt.isSet) throw error;
    const { follower } = this.#halt;
    follower.look();
    void this.#outages.pause(error, this.#failures).then(() => follower.wake());
    this.#failures += 1;
    await follower.sleep();
  }
}
