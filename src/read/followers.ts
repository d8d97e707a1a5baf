/**
 * Lets followers sleep at the end of their streams, and wakes only those whose stream has changed, so that idle
 * followers do not slow appends.
 *
 * Three designs were rejected. Waking or checking every follower of the store at each commit costs work for idle ones:
 * when all were woken, 1,000 followers of idle streams took 4 ms of CPU time for each record of another stream. Having
 * each append mark its stream as changed would cost a check for each record, and producers would have to send their
 * marks to the followers' thread. Sleeping in a `Promise.race` of all possible causes of waking would leak a handler,
 * at each sleep, on every one of those promises that never settles.
 */
import { clearInterval, setInterval } from '../base/event-loop.ts';
import type { Memtable } from '../memtable/memtable.ts';

/** The longest that a timer can wait. */
const KEEP_ALIVE_INTERVAL: number = 2 ** 31 - 1;

/**
 * In a diskless store, a follower can be registered under this number in place of a stream id. It is then woken after
 * each commit of this process to any stream, and each time that the watcher polls for the commits of other processes.
 */
export const ANY_COMMIT = 0;

/** The means by which one reader sleeps and is woken, whether it waits for records or for the end of an outage. */
export class Follower {
  #woken = false;
  #resolve: (() => void) | undefined;

  /** Ends the current sleep, or prevents the next one, because the reader has something to check. */
  wake(): void {
    this.#woken = true;
    this.#resolve?.();
    this.#resolve = undefined;
  }

  /** The reader calls this before it checks for records. A `wake` from then on prevents its next sleep. */
  look(): void {
    this.#woken = false;
  }

  /**
   * Resolves once `wake` has been called since the last `look`. A timer keeps the process alive meanwhile, because a
   * waiting reader is unfinished work even if nothing else happens.
   */
  async sleep(): Promise<void> {
    if (this.#woken) return;
    const timer = setInterval(() => undefined, KEEP_ALIVE_INTERVAL);
    await new Promise<void>((resolve) => void (this.#resolve = resolve));
    clearInterval(timer);
  }
}

/** The followers of one store, by the id of their stream. */
export class Followers {
  readonly #streams = new Map<number, Set<Follower>>();

  /** The number of streams that have followers. */
  get size(): number {
    return this.#streams.size;
  }

  has(streamId: number): boolean {
    return this.#streams.has(streamId);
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

  /** Wakes the followers of a stream that has changed. */
  wake(streamId: number): void {
    for (const follower of this.#streams.get(streamId) ?? []) follower.wake();
  }

  /** Wakes every follower, as when the store can no longer be read. */
  wakeAll(): void {
    for (const streamId of this.#streams.keys()) this.wake(streamId);
  }

  /**
   * Wakes the followers of the streams that have new durable records, now that a lane's WAL is durable up to the byte
   * position `durableEnd`.
   */
  wakeDurable(memtable: Memtable, durableEnd: number): void {
    for (const streamId of memtable.takeDurable(durableEnd)) this.wake(streamId);
  }
}
