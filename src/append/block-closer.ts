/**
 * When the open block of a lane goes to the WAL. A block takes whole pages, and in a server each request is a tick of
 * its own, so the ticks of one turn of the event loop share a block. docs/internals/threads.md lists the exceptions.
 */
import { atExit } from '../base/at-exit.ts';
import { PAGE_BYTES } from '../base/bytes.ts';
import type { Clock } from '../base/clock.ts';
import { setImmediate } from '../base/event-loop.ts';
import type { RingProducer } from '../ring/producer.ts';

/** Milliseconds of waiting that are worth a page. */
const PAGE_TIME = 1;
/** A lane is busy for so many milliseconds after a turn in which several ticks appended. */
const BUSY_TIME = 100;
/** Milliseconds that `process.exit()` waits for a write. */
const EXIT_PATIENCE = 250;

/**
 * Whose lane it is. The store may wait for the blocks of a `producer` thread, which may block or be terminated. A
 * `simulated` WAL runs in the lane's thread, and its ring may be reused right after the turn.
 */
export type LaneRole = 'store' | 'producer' | 'simulated';

export class BlockCloser {
  readonly #producer: RingProducer;
  readonly #clock: Clock;
  readonly #role: LaneRole;
  readonly #close: () => void;
  #isInTurn = false;
  /** Ticks of this turn that have appended, and when the first began. */
  #ticks = 0;
  #turnStart = 0;
  /** Whether the last turn had one such tick, as sequential appends do. */
  #wasAlone = true;
  /** So many ticks of this turn close their blocks themselves, because the last turn was long and had few. */
  #unshared = 0;
  #busyUntil = -Infinity;
  /** When the first tick of the open block began, once that tick has ended. */
  #openSince = Infinity;
  /** The open block waits for the write before it. */
  #isHeld = false;
  #cancelExit: (() => void) | undefined;

  constructor(producer: RingProducer, clock: Clock, role: LaneRole, close: () => void) {
    this.#producer = producer;
    this.#clock = clock;
    this.#role = role;
    this.#close = close;
  }

  /** At a tick's first append, so that the turn ends before any immediate that the caller sets after that. */
  tickBegan(start: number): void {
    this.#ticks += 1;
    if (this.#isInTurn) return;
    this.#isInTurn = true;
    this.#turnStart = start;
    setImmediate(this.#endTurn);
  }

  tickEnded(start: number): void {
    if (!this.#producer.hasOpenBlock) return;
    this.#openSince = Math.min(this.#openSince, start);
    if (!this.#shares || this.#isOverdue(start)) this.#close();
    else if (this.#role !== 'simulated') this.#cancelExit ??= atExit(this.#exit);
  }

  /** A write has ended. The clients that it answers get one turn to join the held block with their next requests. */
  durable(): void {
    if (this.#isHeld) setImmediate(this.#answered);
    // An append that follows on the answer to the turn's only one is still sequential.
    else if (this.#ticks === 1 && !this.#producer.hasOpenBlock && !this.#isWriting) this.#ticks = 0;
  }

  /** The block has closed, or never will. */
  reset(): void {
    this.#openSince = Infinity;
    this.#isHeld = false;
    this.#cancelExit?.();
    this.#cancelExit = undefined;
  }

  get #isBusy(): boolean {
    return this.#turnStart < this.#busyUntil;
  }

  /** Whether the tick that has just ended leaves its block open for others. */
  get #shares(): boolean {
    if (this.#ticks <= this.#unshared) return false;
    if (!this.#isBusy) return this.#ticks > 1 && this.#role !== 'producer';
    return this.#ticks > 1 || !this.#wasAlone || this.#isHeld || this.#awaitsWrite;
  }

  get #isWriting(): boolean {
    return !this.#producer.words.allDurable(this.#producer.blockSequence);
  }

  get #awaitsWrite(): boolean {
    return this.#role === 'store' && this.#isBusy && this.#producer.openBytes < PAGE_BYTES && this.#isWriting;
  }

  /** A block that is closed sooner than a commit takes makes the rest of its turn wait for two commits. */
  #isOverdue(now: number): boolean {
    const waited = now - this.#openSince - PAGE_TIME;
    return waited >= 0 && waited >= this.#producer.words.commitTime && !this.#isWriting;
  }

  readonly #endTurn = (): void => {
    this.#closeOrHold();
    const now = this.#clock.monotonic();
    const pages = (now - this.#turnStart) / PAGE_TIME;
    this.#unshared = this.#ticks <= pages ? pages : 0;
    this.#wasAlone = this.#ticks <= 1;
    if (!this.#wasAlone) this.#busyUntil = now + BUSY_TIME;
    this.#ticks = 0;
    this.#isInTurn = false;
  };

  readonly #answered = (): void => {
    if (this.#isOverdue(this.#clock.monotonic())) this.#close();
    else if (this.#isHeld) setImmediate(this.#closeOrHold);
  };

  readonly #closeOrHold = (): void => {
    if (!this.#producer.hasOpenBlock) return;
    if (this.#awaitsWrite) this.#isHeld = true;
    else this.#close();
  };

  /** The WAL worker ends with the store's thread, but outlives that of a producer. */
  readonly #exit = (): void => {
    this.#close();
    if (this.#role === 'store') this.#producer.words.blockUntilDurable(EXIT_PATIENCE);
  };
}
