import { Follower } from './followers.ts';

/**
 * Lets the code that started a read stop its cursor, even while the cursor sleeps. The cursor checks `isSet` as it
 * goes.
 */
export class Halt {
  readonly follower: Follower = new Follower();
  isSet = false;
  /**
   * If true, the cursor may decode each batch into the buffers of the previous one, so a batch is valid only until the
   * next is asked for. Code that wraps a user's read sets this, so that it need not change the user's options.
   */
  reusesMemory = false;
  /** The read's iterator (`reading.ts`) sets this to a function that rejects the `next` call that waits for a batch. */
  onInterrupt: (error: unknown) => void = () => undefined;

  set(): void {
    this.isSet = true;
    this.follower.wake();
  }

  /**
   * Stops the read and rejects the waiting `next` call with `error` at once. The cursor itself may be waiting for a
   * server that does not answer, and such a request may take a minute to fail.
   */
  interrupt(error: unknown): void {
    this.set();
    this.onInterrupt(error);
  }
}
