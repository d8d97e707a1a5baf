/**
 * When the open block of a lane goes to the WAL. A block takes whole pages, and in a server each request is a tick of
 * its own, so the ticks of one turn of the event loop share a block. docs/internals/threads.md lists the exceptions.
 */
import { atExit } from '../base/at-exit.ts';
import { PAGE_BYTES } from '../base/bytes.ts';
import type { Clock } from '../base/clock.ts';
import { setImmediate } from '../base/event-loop.ts';
import type { RingProducer } from '../ring/producer.ts';

/** A lane is busy for so many milliseconds after a turn in which several ticks appended. */
const BUSY_TIME = 100;
/** Milliseconds that `process.exit()` waits for a write. */
const EXIT_PATIENCE = 250;

/** Whose lane it is. A `simulated` WAL runs in the lane's thread, and its ring may be reused right after the turn. */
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
  #busyUntil = -Infinity;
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

  tickEnded(): void {
    if (!this.#producer.hasOpenBlock) return;
    if (!this.#shares) {
      this.#close();
      return;
    }
    // The WAL worker ends with the store's thread, but outlives that of a producer.
    if (this.#role === 'store') this.#cancelExit ??= atExit(this.#exit);
    this.#producer.park();
  }

  /** A write has ended. The clients that it answers get one turn to join the held block with their next requests. */
  durable(): void {
    if (this.#cancelExit !== undefined && !this.#producer.hasOpenBlock && !this.#isWriting) this.stop();
    if (this.#isHeld) setImmediate(this.#answered);
    // An append that follows on the answer to the turn's only one is still sequential.
    else if (this.#ticks === 1 && !this.#producer.hasOpenBlock && !this.#isWriting) this.#ticks = 0;
  }

  closed(): void {
    this.#isHeld = false;
  }

  /** No block waits for the disk any more. */
  stop(): void {
    this.#isHeld = false;
    this.#cancelExit?.();
    this.#cancelExit = undefined;
  }

  get #isBusy(): boolean {
    return this.#turnStart < this.#busyUntil;
  }

  /** Whether the tick that has just ended leaves its block open for others. */
  get #shares(): boolean {
    return this.#ticks > 1 || (this.#isBusy && (!this.#wasAlone || this.#isHeld || this.#awaitsWrite));
  }

  get #isWriting(): boolean {
    return !this.#producer.words.allDurable(this.#producer.blockSequence);
  }

  get #awaitsWrite(): boolean {
    return this.#role !== 'simulated' && this.#isBusy && this.#producer.openBytes < PAGE_BYTES && this.#isWriting;
  }

  readonly #endTurn = (): void => {
    this.#closeOrHold();
    this.#wasAlone = this.#ticks <= 1;
    if (!this.#wasAlone) this.#busyUntil = this.#clock.monotonic() + BUSY_TIME;
    this.#ticks = 0;
    this.#isInTurn = false;
  };

  readonly #answered = (): void => {
    if (this.#isHeld) setImmediate(this.#closeOrHold);
  };

  readonly #closeOrHold = (): void => {
    if (!this.#producer.hasOpenBlock) return;
    if (this.#awaitsWrite) this.#isHeld = true;
    else this.#close();
  };

  readonly #exit = (): void => {
    this.#close();
    this.#producer.words.blockUntilDurable(EXIT_PATIENCE);
  };
}
