import { Follower } from './followers.ts';

/** Ends a reading from outside, also while it waits. */
export class Halt {
  readonly follower: Follower = new Follower();
  isSet = false;
  /** As the option `reuse`, for a reader that passes on the options of its caller. */
  reusesMemory = false;
  /** Fails the calls that wait for a batch. */
  onInterrupt: (error: unknown) => void = () => undefined;

  set(): void {
    this.isSet = true;
    this.follower.wake();
  }

  /** As `set`, and the caller hears of `error` now: a request to a silent server may take a minute to fail. */
  interrupt(error: unknown): void {
    this.set();
    this.onInterrupt(error);
  }
}
