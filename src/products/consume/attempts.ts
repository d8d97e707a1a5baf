/** Calls the handler for the first record of a queue, and notes what came of it. */
import { onAbort } from '../../base/abort-listeners.ts';
import { finishesWithin } from '../../base/bounded-wait.ts';
import type { Backlog, Item, Queue } from './backlog.ts';
import { type Caution, crashError } from './caution.ts';
import type { Consumer } from './consumer.ts';
import { deadLettersOf, isEcho } from './dead-letters.ts';
import type { SourceRecord } from './format.ts';
import type { Saver } from './saver.ts';

/** By queue, the ends of the handlers that run on after their timeouts. */
export type Overdue = Map<string, Promise<unknown>>;

export interface Parts {
  readonly consumer: Consumer;
  readonly backlog: Backlog;
  readonly saver: Saver;
  readonly caution: Caution;
  readonly overdue: Overdue;
}

/** Milliseconds after its timeout at which a handler gets a warning. */
const STUCK_AFTER = 5_000;

export class Attempts {
  readonly #parts: Parts;
  readonly #controllers = new Set<AbortController>();

  constructor(parts: Parts) {
    this.#parts = parts;
    const { stopping } = parts.consumer;
    onAbort(stopping, () => this.#controllers.forEach((controller) => controller.abort(stopping.reason)));
  }

  /** Resolves with whether the queue still has records. */
  async run(queue: Queue): Promise<boolean> {
    const { consumer, backlog, saver, caution } = this.#parts;
    const item = await backlog.first(queue);
    const { record } = item;
    if (record === undefined || isEcho(consumer, record)) return backlog.finish(item);
    if (queue.due === false) return this.#giveUp(item, record, queue.attempts, crashError());
    backlog.update(queue, { isRunning: true });
    if (caution.savesFirst(queue)) await saver.now();
    if (consumer.stopping.aborted || consumer.isTruncated) return true;
    let view: unknown;
    try {
      view = consumer.source.view(record);
    } catch (error) {
      return this.#giveUp(item, record, 0, new Error('the value is not valid JSON', { cause: (error as Error).cause }));
    }
    const controller = new AbortController();
    this.#controllers.add(controller);
    try {
      await this.#call(queue, view, controller);
    } catch (error) {
      return consumer.stopping.aborted || this.#failed(item, record, error);
    } finally {
      this.#controllers.delete(controller);
    }
    return backlog.finish(item);
  }

  #call(queue: Queue, view: unknown, controller: AbortController): unknown {
    const { handler, timeout } = this.#parts.consumer.settings;
    const result = handler(view, {
      attempt: queue.attempts + 1,
      // Node makes a signal when it is first asked for, which costs more than an empty job.
      get signal() {
        return controller.signal;
      },
    });
    return timeout === Infinity ? result : this.#inTime(queue.id, Promise.resolve(result), controller);
  }

  async #inTime(id: string, result: Promise<unknown>, controller: AbortController): Promise<unknown> {
    const { consumer, overdue } = this.#parts;
    const [{ timers }, { timeout }] = [consumer.source, consumer.settings];
    const ended = result.catch(() => undefined);
    if (await finishesWithin(ended, timeout, timers)) return result;
    const text =
      'has a handler that runs on after its timeout, and holds up its key: it must end when its signal fires';
    const cancel = timers.after(STUCK_AFTER, () => consumer.warnOnce('MILLRACE_CONSUMER_STUCK', text));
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
    const attempts = item.queue.attempts + 1;
    let delay: number | false = 0;
    try {
      delay = consumer.settings.delayAfter(attempts, error);
    } catch (thrown) {
      // The attempt still counts, or this record would end the consumer at every start.
      consumer.fail(thrown);
    }
    backlog.stall(item.queue);
    if (delay === false) return this.#giveUp(item, record, attempts, error);
    // The clock counts whole milliseconds.
    const due = delay === 0 ? 0 : consumer.source.clock.now() + delay + 1;
    backlog.update(item.queue, { attempts, due, isRunning: false, crashes: 0 });
    return true;
  }

  #giveUp(item: Item, record: SourceRecord, attempts: number, error: unknown): boolean {
    const letters = deadLettersOf(this.#parts.consumer, record, attempts, error);
    this.#parts.saver.countLetters(letters);
    return this.#parts.backlog.finish(item, letters);
  }
}
