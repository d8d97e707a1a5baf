/**
 * Lets all lanes wake the WAL worker and the compressor. It has two words, which any of these threads may write: the
 * counter `BELL`, which only means "look for work again", and `SLEEPING`, which counts the workers that sleep.
 *
 * A worker reads `BELL`, looks for work, increments `SLEEPING`, and waits only if `BELL` is unchanged. A producer
 * publishes its block, increments `BELL`, and makes a system call only if `SLEEPING` is not zero. So the worker sees
 * the new `BELL` or the producer sees the new `SLEEPING`, and no wake-up is lost.
 */
import type { Clock } from '../base/clock.ts';

const BELL = 0;
const SLEEPING = 32;
const DOORBELL_BYTES = 256;
/** If the bell rings within this many milliseconds of the start of a `sleep`, the next `sleep` spins first. */
const SOON = 0.1;
/** How often a spinning worker reads the bell before it sleeps. That takes about 50 microseconds. */
const LOOKS = 5_000;

export function allocateDoorbell(): SharedArrayBuffer {
  return new SharedArrayBuffer(DOORBELL_BYTES);
}

export class Doorbell {
  readonly #words: Int32Array;
  /** Whether the bell last rang so soon that spinning is likely to be faster than sleeping. */
  #spins = false;

  readonly #clock: Clock | undefined;

  /** Only a worker that may spin passes a `clock`, with which it times its waits. */
  constructor(buffer: SharedArrayBuffer, clock?: Clock) {
    this.#words = new Int32Array(buffer);
    this.#clock = clock;
  }

  /** Called after publishing something for a worker. It costs a system call only while a worker sleeps. */
  ring(): void {
    Atomics.add(this.#words, BELL, 1);
    if (Atomics.load(this.#words, SLEEPING) !== 0) Atomics.notify(this.#words, BELL);
  }

  /**
   * A worker calls this before it looks for work, and passes the result to `sleep`. If the bell rings in between,
   * `sleep` returns at once.
   */
  read(): number {
    return Atomics.load(this.#words, BELL);
  }

  /**
   * Blocks until the bell's count differs from `seen`, for at most `timeout` milliseconds. Waking a sleeping thread
   * takes a quarter as long as a small WAL write with its sync. So a worker that has a `clock` spins first if its last
   * wait was short, as when a caller awaits each append.
   */
  sleep(seen: number, timeout: number): void {
    const begun = this.#clock?.monotonic() ?? 0;
    for (let look = 0; this.#spins && look < LOOKS; look += 1) {
      if (Atomics.load(this.#words, BELL) !== seen) return;
    }
    this.rest(seen, timeout);
    this.#spins = this.#clock !== undefined && this.#clock.monotonic() - begun < SOON;
  }

  /**
   * Like `sleep`, for when the bell is not expected to ring soon. It does not spin, and neither does the next `sleep`.
   */
  rest(seen: number, timeout: number): void {
    this.#spins = false;
    Atomics.add(this.#words, SLEEPING, 1);
    Atomics.wait(this.#words, BELL, seen, timeout);
    Atomics.add(this.#words, SLEEPING, -1);
  }
}
