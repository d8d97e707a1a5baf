/** Keeps count of what a consumer has yet to save, and saves it when `saveReason` says so. */
import { AsyncResource } from 'node:async_hooks';
import { onAbort } from '../../base/abort-listeners.ts';
import type { Backlog } from './backlog.ts';
import { type Caution, isSuspect } from './caution.ts';
import type { Consumer } from './consumer.ts';
import type { DeadLetter } from './dead-letters.ts';
import { bytesOf, type QueueState } from './format.ts';
import type { Journal } from './journal.ts';
import { type Moment, SAVE_INTERVAL, saveReason } from './save-rule.ts';

/** After so many milliseconds without a turn of the event loop, another process may have taken over. */
const STALL = 2_500;

export class Saver {
  onSaved: () => void = () => undefined;
  readonly #consumer: Consumer;
  readonly #backlog: Backlog;
  readonly #journal: Journal;
  readonly #caution: Caution;
  #hasChanged = false;
  #isStartUnsaved: boolean;
  #attempts = 0;
  #letterBytes = 0;
  #stalls = 0;
  #awakeAt = Infinity;
  #last: Promise<void> = Promise.resolve();
  /** Whether the last save has yet to begin. */
  #isAhead = false;
  #cancelTimer: (() => void) | undefined;
  /** No timer begins another save after that of the stop. */
  #hasEnded = false;

  constructor(consumer: Consumer, backlog: Backlog, journal: Journal, caution: Caution) {
    this.#consumer = consumer;
    this.#backlog = backlog;
    this.#journal = journal;
    this.#caution = caution;
    this.#isStartUnsaved = journal.isDormant;
    if (consumer.source.isShared && !consumer.stopping.aborted)
      onAbort(consumer.stopping, consumer.source.timers.every(STALL / 2, this.#countStall));
  }

  readonly #countStall = (): void => {
    const now = this.#consumer.source.clock.monotonic();
    if (now - this.#awakeAt >= STALL) this.#stalls += 1;
    this.#awakeAt = now;
  };

  countAttempt(): void {
    this.#attempts += 1;
  }

  countLetters(letters: readonly DeadLetter[]): void {
    for (const letter of letters) this.#letterBytes += bytesOf(letter);
  }

  noteChange(): void {
    if (this.#hasChanged) return;
    this.#hasChanged = true;
    this.#setTimer();
  }

  /** Returns the save if one is due. It resolves when all that has happened is durable. A failure ends the consumer. */
  saveIfDue(moment: Moment, queue?: QueueState): Promise<void> | undefined {
    if (moment === 'work' && this.#consumer.source.isShared) this.#countStall();
    const reason = saveReason(moment, {
      hasChanged: this.#hasChanged,
      untilSlow: moment === 'timer' ? this.#backlog.untilSlow : Infinity,
      isStartUnsaved: this.#isStartUnsaved,
      stalls: this.#stalls,
      attempts: this.#attempts,
      attemptsMax: this.#caution.attemptsMax,
      letterBytes: this.#letterBytes,
      isSuspect: queue !== undefined && isSuspect(queue),
    });
    if (reason === undefined) return undefined;
    if (reason === 'start') this.#journal.wake();
    this.#hasEnded ||= reason === 'stop';
    if (!this.#isAhead) {
      this.#isAhead = true;
      this.#last = this.#last.then(() => this.#save());
      this.#last.catch(this.#consumer.fail);
    }
    return this.#last;
  }

  #setTimer(): void {
    this.#cancelTimer?.();
    const delay = this.#hasChanged ? SAVE_INTERVAL : Math.max(SAVE_INTERVAL, Math.ceil(this.#backlog.untilSlow));
    if (this.#hasEnded || delay === Infinity) return;
    const fire = (): void => {
      if (this.saveIfDue('timer') === undefined) this.#setTimer();
    };
    this.#cancelTimer = this.#consumer.source.timers.after(delay, AsyncResource.bind(fire));
  }

  async #save(): Promise<void> {
    this.#isAhead = this.#hasChanged = false;
    this.#cancelTimer?.();
    const [attempts, letterBytes, stalls] = [this.#attempts, this.#letterBytes, this.#stalls];
    const savesStart = !this.#journal.isDormant;
    await this.#backlog.save();
    this.#attempts -= attempts;
    this.#letterBytes -= letterBytes;
    this.#stalls -= stalls;
    if (savesStart) this.#isStartUnsaved = false;
    if (!this.#hasChanged) this.#setTimer();
    this.onSaved();
  }
}
