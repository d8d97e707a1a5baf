import { Follower } from './followers.ts';

/** Lets the owner of a read stop its cursor, even while the cursor sleeps. The cursor checks `isSet` as it goes. */
export class Halt {
  readonly follower: Follower = new Follower();
  isSet = false;
  /**
   * Has the same effect as the option `reuse`. Internal readers set it, so that they can pass on their caller's options
   * unchanged.
   */
  reusesMemory = false;
  /** The iterator sets this to a function that rejects the call which is waiting for a batch. */
  onInterrupt: (error: unknown) => void = () => undefined;

  set(): void {
    this.isSet = true;
    this.follower.wake();
  }

  /**
   * Stops the read and rejects the waiting call with `error` at once. The cursor itself may be waiting for a server
   * that does not answer, and such a request may take a minute to fail.
   */
  interrupt(error: unknown): void {
    this.set();
    this.onInterrupt(error);
  }
}
