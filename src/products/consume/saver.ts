/** Decides when a consumer's progress is saved, and how far it may run ahead of that. */
import { AsyncResource } from 'node:async_hooks';
import { onAbort } from '../../base/abort-listeners.ts';
import { MIB } from '../../limits/limits.ts';
import type { Backlog } from './backlog.ts';
import type { Caution } from './caution.ts';
import type { Consumer } from './consumer.ts';
import type { DeadLetter } from './dead-letters.ts';
import { bytesOf } from './format.ts';
import type { Journal } from './journal.ts';

/** Milliseconds from a change to its save. */
const INTERVAL = 50;
const UNSAVED_LETTER_BYTES: number = 8 * MIB;
/** After so many milliseconds without a turn of the event loop, another process may have taken over. */
const STALL = 2_500;

export class Saver {
  onSaved: () => void = () => undefined;
  readonly #consumer: Consumer;
  readonly #backlog: Backlog;
  readonly #journal: Journal;
  readonly #caution: Caution;
  #attempts = 0;
  #letterBytes = 0;
  #stalls = 0;
  #awakeAt = Infinity;
  #last: Promise<void> = Promise.resolve();
  /** Whether the last save has yet to begin. */
  #isAhead = false;
  #cancelTimer: (() => void) | undefined;
  #hasEnded = false;
  #cancelReview: (() => void) | undefined;

  constructor(consumer: Consumer, backlog: Backlog, journal: Journal, caution: Caution) {
    this.#consumer = consumer;
    this.#backlog = backlog;
    this.#journal = journal;
    this.#caution = caution;
    if (consumer.source.isShared && !consumer.stopping.aborted)
      onAbort(consumer.stopping, consumer.source.timers.every(STALL / 2, this.#countStall));
  }

  readonly #countStall = (): void => {
    const now = this.#consumer.source.clock.monotonic();
    if (now - this.#awakeAt >= STALL) this.#stalls += 1;
    this.#awakeAt = now;
  };

  /** Whether further attempts have to wait for a save. */
  get isBehind(): boolean {
    if (this.#consumer.source.isShared) this.#countStall();
    return this.#stalls > 0 || this.#attempts >= this.#caution.allowance || this.#letterBytes >= UNSAVED_LETTER_BYTES;
  }

  /** Whether this is the first work after a start that wrote nothing. It waits for a save, or no crash would show. */
  wakes(): boolean {
    if (!this.#journal.wake()) return false;
    this.#stalls += 1;
    return true;
  }

  countAttempt(): void {
    this.#attempts += 1;
  }

  countLetters(letters: readonly DeadLetter[]): void {
    for (const letter of letters) this.#letterBytes += bytesOf(letter);
  }

  soon(): void {
    this.#cancelTimer ??= this.#after(INTERVAL);
  }

  /** No timer begins another save after this one. */
  last(): Promise<void> {
    this.#hasEnded = true;
    return this.now();
  }

  #after(delay: number): (() => void) | undefined {
    if (this.#hasEnded) return undefined;
    return this.#consumer.source.timers.after(
      delay,
      AsyncResource.bind(() => void this.now()),
    );
  }

  /** Resolves when all that has happened so far is durable. A failure also ends the consumer. */
  now(): Promise<void> {
    if (this.#isAhead) return this.#last;
    this.#isAhead = true;
    this.#last = this.#last.then(() => this.#save());
    this.#last.catch(this.#consumer.fail);
    return this.#last;
  }

  async #save(): Promise<void> {
    this.#isAhead = false;
    this.#cancelTimer?.();
    this.#cancelReview?.();
    this.#cancelTimer = undefined;
    const [attempts, letterBytes, stalls] = [this.#attempts, this.#letterBytes, this.#stalls];
    await this.#backlog.save();
    this.#attempts -= attempts;
    this.#letterBytes -= letterBytes;
    this.#stalls -= stalls;
    const delay = Math.max(INTERVAL, this.#backlog.reviewAt - this.#consumer.source.clock.monotonic());
    if (delay < Infinity) this.#cancelReview = this.#after(Math.ceil(delay));
    this.onSaved();
  }
}
