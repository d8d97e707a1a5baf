/** Calls the handler for the first record of a queue, and notes what came of it. */
import { isUtf8 } from 'node:buffer';
import { isError } from '../../base/any-error.ts';
import { assert } from '../../base/assert.ts';
import { finishesWithin } from '../../base/bounded-wait.ts';
import { warn } from '../../errors/warnings.ts';
import type { Backlog } from './backlog.ts';
import { type Caution, crashError } from './caution.ts';
import type { Consumer } from './consumer.ts';
import { deadLettersOf, isEcho, reasonOf } from './dead-letters.ts';
import { DUE, placeOf, type SourceRecord } from './format.ts';
import type { Attempt, Failure } from './options.ts';
import type { Item, Queue } from './queue.ts';
import type { Retries } from './retries.ts';
import type { Saver } from './saver.ts';

/** By queue, the ends of the handlers that run on after their timeouts. */
export type Overdue = Map<string, Promise<unknown>>;

export interface Parts {
  readonly consumer: Consumer;
  readonly backlog: Backlog;
  readonly saver: Saver;
  readonly caution: Caution;
  readonly retries: Retries;
  readonly overdue: Overdue;
}

/** Milliseconds after its timeout at which a handler gets a warning. */
const STUCK_AFTER = 5_000;

const CONTROLLER = Symbol('controller');
/** Node makes a signal when it is first asked for, which costs more than an empty job. */
const LAZY_SIGNAL: PropertyDescriptor = {
  enumerable: true,
  configurable: true,
  get(this: { readonly [CONTROLLER]: AbortController }): AbortSignal {
    return this[CONTROLLER].signal;
  },
};

export class Attempts {
  readonly #parts: Parts;
  #failures = 0;
  #nextWarning = 1;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Resolves with whether the queue still has records. */
  async run(queue: Queue): Promise<boolean> {
    const { consumer, backlog, saver, caution } = this.#parts;
    const item = await backlog.first(queue);
    const { state } = item;
    if (state.name === 'missing') return backlog.finish(item);
    assert(state.name === 'read' || state.name === 'waiting', 'the first record of a queue is unfinished');
    const { record } = state;
    if (isEcho(consumer, record)) return backlog.finish(item);
    let view: unknown;
    try {
      view = consumer.source.view(record);
    } catch (thrown) {
      const hasBadKey = record.key !== null && !isUtf8(record.key);
      const error = hasBadKey
        ? new Error('the key is not UTF-8')
        : new Error('the value is not valid JSON', { cause: (thrown as Error).cause });
      const readable = { ...record, key: hasBadKey ? null : record.key, value: null };
      this.#report(error, readable, { attempt: 0, isDeadLetter: true });
      return this.#giveUp(item, record, 0, error);
    }
    if (queue.due === DUE.afterCrash) return this.#failed(item, record, crashError());
    backlog.update(queue, { isRunning: true });
    const saved = saver.saveIfDue('attempt', queue);
    caution.countAttempt(queue);
    if (saved !== undefined) await saved;
    if (consumer.stopping.aborted || consumer.isTruncated) return true;
    const controller = new AbortController();
    let failure: { readonly error: unknown } | undefined;
    consumer.handlers.set(controller, item.place);
    queue.busySince = consumer.workTime.now();
    saver.noteChange();
    try {
      await this.#call(item, view, controller);
    } catch (error) {
      failure = { error };
    }
    consumer.handlers.delete(controller);
    consumer.handlerEnded.notify();
    if (failure !== undefined && consumer.stopping.aborted) return true;
    consumer.suspected.delete(controller);
    return failure === undefined ? backlog.finish(item) : this.#failed(item, record, failure.error);
  }

  #call(item: Item, view: unknown, controller: AbortController): unknown {
    const { handler, timeout } = this.#parts.consumer.settings;
    const result = handler(view, attemptOf(item.queue.attempts + 1, controller));
    return timeout === Infinity ? result : this.#inTime(item, Promise.resolve(result), controller);
  }

  async #inTime(
    { queue: { id }, place }: Item,
    result: Promise<unknown>,
    controller: AbortController,
  ): Promise<unknown> {
    const { consumer, overdue } = this.#parts;
    const [{ timers }, { timeout }] = [consumer.source, consumer.settings];
    const ended = result.catch(() => undefined);
    if (await finishesWithin(ended, timeout, timers)) return result;
    const text =
      'has a handler that runs on after its timeout, and holds up its key: it must end when its signal fires';
    const cancel = timers.after(STUCK_AFTER, () => consumer.warnOnce('MILLRACE_CONSUMER_STUCK', text));
    // It may still store its record's offset after the consumer has stopped.
    void ended.then(consumer.guardOffset(place));
    overdue.set(
      id,
      ended.then(cancel).then(() => overdue.delete(id)),
    );
    const error = new DOMException(`the handler timed out after ${timeout} ms`, 'TimeoutError');
    controller.abort(error);
    throw error;
  }

  #failed(item: Item, record: SourceRecord, error: unknown): boolean {
    const { consumer, backlog } = this.#parts;
    const { queue } = item;
    // An attempt that ended the process was counted at the start.
    const isCrash = queue.due === DUE.afterCrash;
    const attempts = queue.attempts + (isCrash ? 0 : 1);
    let delay: number | false = 0;
    try {
      delay = consumer.settings.delayAfter(attempts, error, consumer.source.view(record));
    } catch (thrown) {
      // The attempt still counts, or this record would end the consumer at every start. A `backoff` may know only
      // the errors of its handler.
      if (!isCrash) consumer.fail(thrown);
    }
    this.#report(error, record, { attempt: attempts, isDeadLetter: delay === false });
    if (delay === false) return this.#giveUp(item, record, attempts, error);
    // The clock counts whole milliseconds.
    const due = delay === 0 ? DUE.now : consumer.source.clock.now() + delay + 1;
    backlog.update(queue, { attempts, due, isRunning: false, crashes: isCrash ? queue.crashes : 0 });
    return true;
  }

  #report(error: unknown, record: SourceRecord, failure: Failure): void {
    const { consumer, backlog } = this.#parts;
    const [{ source }, { failed, reference, subject }] = [consumer, consumer.settings];
    const count = (backlog.failure?.count ?? 0) + 1;
    backlog.failure = { record, attempt: failure.attempt, error, time: source.clock.now(), count };
    source.tellFailure(reference, isError(error) ? error : new Error(reasonOf(consumer, error), { cause: error }));
    if (failed !== undefined)
      new Promise((resolve) => resolve(failed(error, source.view(record), failure))).catch(consumer.fail);
    else if ((this.#failures += 1) === this.#nextWarning) {
      this.#nextWarning *= 10;
      const advice = `The next warning is for failure ${this.#nextWarning}: pass the option failed to learn of each.`;
      const text = `${subject} has failed at record ${placeOf(record)}. ${advice}`;
      warn('MILLRACE_CONSUMER_FAILED', `${text}\n${stackOf(consumer, error)}`);
    }
  }

  #giveUp(item: Item, record: SourceRecord, attempts: number, error: unknown): boolean {
    const letters = deadLettersOf(this.#parts.consumer, record, attempts, error);
    this.#parts.saver.countLetters(letters);
    return this.#parts.backlog.finish(item, letters);
  }
}

/** All share one getter. V8 would allocate that of a literal in the old generation, anew for each attempt. */
function attemptOf(attempt: number, controller: AbortController): Attempt {
  const given = Object.defineProperty({ attempt }, CONTROLLER, { value: controller });
  return Object.defineProperty(given, 'signal', LAZY_SIGNAL) as Attempt;
}

/** Without the error's other properties, in which HTTP clients keep credentials. */
function stackOf(consumer: Consumer, error: unknown): string {
  const reason = reasonOf(consumer, error);
  try {
    if (!isError(error)) return reason;
    const { name, stack = '' } = error;
    return `${name}: ${reason}${/\n +at .*/s.exec(stack)?.[0] ?? ''}`;
  } catch {
    return reason;
  }
}
