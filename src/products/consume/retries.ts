/** Holds the queues whose first record waits for its next attempt, until that is due. */
import { AsyncResource } from 'node:async_hooks';
import { onAbort } from '../../base/abort-listeners.ts';
import type { Consumer } from './consumer.ts';
import type { Summary } from './format.ts';
import { TIMER_MAX } from './options.ts';
import type { Queue } from './queue.ts';
import { Schedule } from './schedule.ts';

/** Milliseconds between two looks at the wall clock, which may be corrected at any time. */
const CLOCK_INTERVAL = 1_000;

export class Retries {
  onDue: (queues: readonly Queue[]) => void = () => undefined;
  readonly #consumer: Consumer;
  readonly #summary: Summary;
  /** The delays that began in this run. They do not depend on the wall clock. */
  readonly #own: Schedule<Queue>;
  /** Those of earlier runs, the first one last. */
  #stored: Queue[] = [];
  /** With the monotonic time, it gives the earliest time that it can be. */
  readonly #clockBase: number;
  #cancelTimer: (() => void) | undefined;

  constructor(consumer: Consumer, summary: Summary) {
    const { clock } = consumer.source;
    this.#consumer = consumer;
    this.#summary = summary;
    this.#own = new Schedule(clock);
    this.#clockBase = (summary.lastError?.time ?? -Infinity) - clock.monotonic();
    onAbort(consumer.stopping, () => this.#cancelTimer?.());
  }

  start(stored: Iterable<Queue>): void {
    this.#stored = [...stored].sort((left, right) => dueOf(left) - dueOf(right)).reverse();
    this.#release();
  }

  add(queue: Queue): void {
    this.#own.add(queue, dueOf(queue) - this.#consumer.source.clock.now());
    if (this.#own.first === queue) this.#wait();
  }

  get #time(): number {
    const { clock } = this.#consumer.source;
    return Math.max(clock.now(), this.#clockBase + clock.monotonic());
  }

  readonly #release = (): void => {
    const [time, turn] = [this.#time, this.#own.now()];
    const due = this.#stored.splice(this.#stored.findLastIndex((queue) => dueOf(queue) > time) + 1).reverse();
    while (this.#own.firstTurn <= turn) due.push(this.#own.take() as Queue);
    this.#wait();
    if (due.length > 0) this.onDue(due);
  };

  #wait(): void {
    const { source, stopping } = this.#consumer;
    const stored = dueOf(this.#stored.at(-1));
    const next = Math.min(stored, dueOf(this.#own.first));
    this.#summary.nextRetryAt = next < Infinity ? Math.ceil(next) : undefined;
    this.#cancelTimer?.();
    if (next === Infinity || stopping.aborted) return;
    const longest = stored < Infinity ? CLOCK_INTERVAL : TIMER_MAX;
    const delay = Math.min(this.#own.firstTurn - this.#own.now(), stored - this.#time, longest);
    this.#cancelTimer = source.timers.after(Math.max(0, Math.ceil(delay)), AsyncResource.bind(this.#release));
  }
}

function dueOf(queue: Queue | undefined): number {
  return queue === undefined ? Infinity : Number(queue.due);
}
