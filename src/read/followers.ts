/**
 * Readers at the end of their streams. Each is woken when its own stream has more: with one signal for the store, a
 * thousand that wait at idle streams took 4 ms of a processor for each record that another stream got.
 */
import { clearInterval, setInterval } from '../base/event-loop.ts';
import type { Memtable } from '../memtable/memtable.ts';

/** The longest that a timer can wait. */
const KEEP_ALIVE_INTERVAL: number = 2 ** 31 - 1;

/** In the place of a stream id, without a WAL: woken after each commit here, and at each look for those of others. */
export const ANY_COMMIT = 0;

/** One reader, whatever it waits for. */
export class Follower {
  #woken = false;
  #resolve: (() => void) | undefined;

  /** There is something to look at. */
  wake(): void {
    this.#woken = true;
    this.#resolve?.();
    this.#resolve = undefined;
  }

  /** Comes before looking, so that what comes in between is not slept through. */
  look(): void {
    this.#woken = false;
  }

  /**
   * Resolves when it was woken since it looked. A reader that waits is work in progress: the process must not end
   * although nothing else happens in it.
   */
  async sleep(): Promise<void> {
    if (this.#woken) return;
    const timer = setInterval(() => undefined, KEEP_ALIVE_INTERVAL);
    await new Promise<void>((resolve) => void (this.#resolve = resolve));
    clearInterval(timer);
  }
}

/** All of a store. */
export class Followers {
  readonly #streams = new Map<number, Set<Follower>>();

  /** Streams that have any. */
  get size(): number {
    return this.#streams.size;
  }

  count(streamId: number): number {
    return this.#streams.get(streamId)?.size ?? 0;
  }

  add(streamId: number, follower: Follower): void {
    this.#streams.getOrInsertComputed(streamId, () => new Set()).add(follower);
  }

  remove(streamId: number, follower: Follower): void {
    const present = this.#streams.get(streamId);
    present?.delete(follower);
    if (present?.size === 0) this.#streams.delete(streamId);
  }

  /** The stream has changed. */
  wake(streamId: number): void {
    for (const follower of this.#streams.get(streamId) ?? []) follower.wake();
  }

  /** The store can no longer be read. */
  wakeAll(): void {
    for (const streamId of this.#streams.keys()) this.wake(streamId);
  }

  /** A lane is durable up to `durableEnd`, a log position. */
  wakeDurable(memtable: Memtable, durableEnd: number): void {
    for (const streamId of memtable.takeDurable(durableEnd)) this.wake(streamId);
  }
}
