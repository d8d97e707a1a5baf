/** Gives free slots to the queues that are ready and to new records, in turns. */
import { onAbort } from '../../base/abort-listeners.ts';
import { assert } from '../../base/assert.ts';
import { finishesWithin } from '../../base/bounded-wait.ts';
import { setImmediate } from '../../base/event-loop.ts';
import { Signal } from '../../base/signal.ts';
import { Turns } from '../../base/turns.ts';
import { Attempts, type Parts } from './attempts.ts';
import { isSuspect, timeAlone } from './caution.ts';
import type { Records } from './consumer.ts';
import { DUE } from './format.ts';
import type { Queue } from './queue.ts';
import { Schedule } from './schedule.ts';
import { Scout } from './scout.ts';

/** Keys with unfinished records. Each takes memory. */
const QUEUES_MAX = 100_000;
/** Milliseconds after a look at the source that has changed nothing. */
const REST = 250;
/** Milliseconds after which handlers that never wait let the event loop turn. */
const SLICE = 5;

export class Dispatcher {
  readonly #parts: Parts;
  readonly #attempts: Attempts;
  readonly #schedule: Schedule<Queue>;
  readonly #scout: Scout;
  readonly #ended = new Signal();
  readonly #taken = new Signal();
  readonly #suspects = new Turns();
  #running = 0;
  #isPaused = false;
  #intake: { readonly records: Records; next: number } | undefined;
  #intakeTurn = 0;
  #sliceEnd: number | undefined;
  #isCaughtUp = false;
  #isLooking = false;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#attempts = new Attempts(parts);
    this.#schedule = new Schedule(parts.consumer.source.clock);
    this.#scout = new Scout(parts.consumer, parts.backlog);
    parts.saver.onSaved = this.#dispatch;
    parts.retries.onDue = (queues): void => {
      for (const queue of queues) this.#schedule.add(queue, 0);
      this.#dispatch();
    };
  }

  readonly onCaughtUp = (): void => {
    this.#isCaughtUp = true;
    this.#dispatch();
  };

  /** A filtered read has looked this far. It asks for no batch until the last one is in the backlog. */
  readonly looked = ({ next }: { readonly next: number }): void => {
    const { backlog, saver } = this.#parts;
    assert(this.#intake === undefined, 'the place passes no match that the backlog lacks');
    if (next <= backlog.next) return;
    backlog.next = next;
    saver.noteChange();
  };

  /** Resolves when the consumer has stopped, and its handlers have ended or timed out. */
  async run(batches: AsyncIterable<Records>): Promise<void> {
    const { consumer, backlog, retries, saver } = this.#parts;
    onAbort(consumer.stopping, () => this.#taken.notify());
    retries.start(backlog.queues.values());
    saver.noteChange();
    this.#intakeTurn = this.#schedule.now();
    try {
      for await (const records of batches) {
        if (records.length > 0) this.#intake = { records, next: 0 };
        this.#dispatch();
        if (this.#intake !== undefined && !consumer.stopping.aborted) await this.#taken.wait();
        if (consumer.stopping.aborted) break;
      }
    } catch (error) {
      if (!consumer.stopping.aborted) consumer.fail(error);
    }
    await this.#suspects.take(() => this.#fewerThan(1));
  }

  readonly #dispatch = (): void => {
    const { consumer, backlog, saver } = this.#parts;
    if (consumer.stopping.aborted) return;
    // The run before had these in memory. They need no slot to be read, or they could stay overtaken without a copy.
    while (backlog.hasUnreadOvertaken && this.#hasRoom()) {
      const queue = this.#takeNew(this.#schedule.now());
      if (queue !== undefined) this.#schedule.add(queue, 0);
      saver.noteChange();
    }
    while (!this.#isPaused && this.#running < consumer.settings.concurrency) {
      const [now, { firstTurn }] = [this.#schedule.now(), this.#schedule];
      const takesNew = this.#intakeTurn < firstTurn && this.#hasRoom();
      if ((!takesNew && firstTurn === Infinity) || !this.#isInSlice(now)) break;
      if (saver.saveIfDue('work') !== undefined) return;
      saver.noteChange();
      const queue = takesNew ? this.#takeNew(now) : this.#schedule.take();
      if (queue !== undefined) this.#start(queue);
    }
    if (consumer.settings.untilIdle && this.#isIdle) this.#look(this.#stopAtEnd);
  };

  /** Whether there is a new record, and memory for it. */
  #hasRoom(): boolean {
    const { consumer, backlog, overdue } = this.#parts;
    if (this.#intake === undefined) return false;
    if (Math.max(backlog.queues.size, overdue.size) >= QUEUES_MAX) {
      consumer.warnOnce('MILLRACE_CONSUMER_FULL', `has ${QUEUES_MAX} waiting keys: new records wait until one is done`);
      // Nothing tells of the end of an overdue handler whose queue is gone.
      this.#look(() => Promise.resolve(false));
    } else if (!backlog.isFull) return true;
    else if (this.#schedule.first === undefined) this.#look(this.#makeRoom);
    return false;
  }

  /** One at a time, beside the handlers. `look` resolves with whether the next one may follow at once. */
  #look(look: () => Promise<boolean>): void {
    if (this.#isLooking) return;
    const { source, stopping, fail } = this.#parts.consumer;
    const goOn = async (): Promise<void> => {
      if (!(await look())) await source.timers.sleep(REST, stopping);
      this.#isLooking = false;
      this.#dispatch();
    };
    this.#isLooking = true;
    goOn().catch((error: unknown) => stopping.aborted || fail(error));
  }

  readonly #makeRoom = async (): Promise<boolean> => {
    const { backlog, saver } = this.#parts;
    if (!this.#scout.knowsFreeKey()) {
      if (!backlog.isSlow) return false;
      return (await this.#scout.look()) || this.#scout.knowsFreeKey();
    }
    backlog.spill();
    await saver.saveIfDue('heldUp');
    return true;
  };

  get #isIdle(): boolean {
    return this.#isCaughtUp && this.#intake === undefined && this.#parts.backlog.queues.size === 0;
  }

  /** The follower may not know yet what the last handlers have appended. */
  readonly #stopAtEnd = (): Promise<boolean> => {
    const { consumer, backlog } = this.#parts;
    return consumer.patiently(async () => {
      const { next: from, added } = backlog;
      const range = { ...consumer.settings.filter, from, limit: 1, signal: consumer.stopping };
      for await (const [record] of consumer.read(range)) if (record !== undefined) return false;
      if (this.#isIdle && added === backlog.added) consumer.stop(undefined);
      return true;
    });
  };

  #takeNew(now: number): Queue | undefined {
    const intake = this.#intake;
    const queue = intake && this.#parts.backlog.add(intake.records.record(intake.next++), now);
    if (intake?.next === intake?.records.length) {
      this.#intake = undefined;
      this.#taken.notify();
    }
    if (queue !== undefined) this.#intakeTurn = now;
    return queue;
  }

  #start(queue: Queue): void {
    const { consumer, overdue } = this.#parts;
    const earlier = overdue.get(queue.id);
    if (earlier !== undefined) {
      queue.busySince = consumer.workTime.now() - consumer.settings.timeout;
      consumer.workTime.begin();
      void earlier.then(() => {
        consumer.workTime.end();
        this.#enqueue(queue);
        this.#dispatch();
      });
    } else if (isSuspect(queue) && queue.due !== DUE.afterCrash) {
      this.#isPaused = this.#suspects.isIdle;
      this.#suspects.take(() => this.#runAlone(queue)).catch(consumer.fail);
    } else void this.#run(queue);
  }

  async #run(queue: Queue): Promise<void> {
    const { consumer, saver } = this.#parts;
    this.#running += 1;
    consumer.workTime.begin();
    saver.countAttempt();
    try {
      if (await this.#attempts.run(queue)) this.#enqueue(queue);
    } catch (error) {
      consumer.fail(error);
    }
    // Otherwise new keys would get one turn for a whole round of retries that fail.
    if (queue.attempts > 1) this.#intakeTurn = 0;
    this.#running -= 1;
    consumer.workTime.end();
    saver.noteChange();
    this.#ended.notify();
    this.#dispatch();
  }

  async #runAlone(queue: Queue): Promise<void> {
    const { consumer, saver } = this.#parts;
    const { timers } = consumer.source;
    this.#isPaused = true;
    await finishesWithin(this.#fewerThan(1), timeAlone(queue), timers);
    await this.#fewerThan(consumer.settings.concurrency);
    if (consumer.stopping.aborted) return;
    const saved = this.#run(queue).then(() => saver.saveIfDue('alone'));
    await finishesWithin(saved, timeAlone(queue), timers);
    this.#isPaused = false;
    this.#dispatch();
  }

  async #fewerThan(handlers: number): Promise<void> {
    while (this.#running >= handlers) await this.#ended.wait();
  }

  #enqueue(queue: Queue): void {
    if (!queue.isRunning) queue.busySince = Infinity;
    if (queue.due) this.#parts.retries.add(queue);
    else this.#schedule.add(queue, 0);
  }

  #isInSlice(now: number): boolean {
    if (this.#sliceEnd !== undefined) return now < this.#sliceEnd;
    this.#sliceEnd = now + SLICE;
    setImmediate(() => {
      this.#sliceEnd = undefined;
      this.#dispatch();
    });
    return true;
  }
}
