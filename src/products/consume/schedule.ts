/** What waits for its turn, in the order in which it becomes ready: a binary heap by monotonic time. */
import type { Clock } from '../../base/clock.ts';

/** Milliseconds between turns that are taken at the same time. */
const TICK = 0.001;

export class Schedule<Waiter extends { turn: number }> {
  readonly #clock: Clock;
  readonly #heap: Waiter[] = [];
  #latest = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get first(): Waiter | undefined {
    return this.#heap[0];
  }

  /** Of the next waiter; `Infinity` without one. */
  get firstTurn(): number {
    return this.#heap[0]?.turn ?? Infinity;
  }

  /** A turn behind all that are ready. */
  now(): number {
    return (this.#latest = Math.max(this.#latest + TICK, this.#clock.monotonic()));
  }

  add(waiter: Waiter, delay: number): void {
    const heap = this.#heap;
    waiter.turn = this.now() + delay;
    let at = heap.length;
    for (let parent; at > 0 && (parent = heap[(at - 1) >> 1] as Waiter).turn > waiter.turn; at = (at - 1) >> 1)
      heap[at] = parent;
    heap[at] = waiter;
  }

  take(): Waiter | undefined {
    const heap = this.#heap;
    const [first, last] = [heap[0], heap.pop()];
    if (last === undefined || heap.length === 0) return first;
    const turnAt = (index: number): number => heap[index]?.turn ?? Infinity;
    for (let at = 0; ;) {
      const child = 2 * at + (turnAt(2 * at + 2) < turnAt(2 * at + 1) ? 2 : 1);
      heap[at] = turnAt(child) < last.turn ? (heap[child] as Waiter) : last;
      if (heap[at] === last) return first;
      at = child;
    }
  }
}
