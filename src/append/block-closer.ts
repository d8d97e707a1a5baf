/**
 * Decides when a lane's open block is closed and so goes to the WAL. A block takes whole pages of 4 KiB, and in a
 * server each request is a tick of its own. A block for each request would waste the ring and the WAL, and multiply
 * flushes. So the ticks of one turn of the event loop share a block, which closes in `setImmediate`. Between the ticks
 * the block is parked, because a later callback may run for long or never return, and that must not keep earlier
 * appends off the disk, or hold up a trim on another thread that waits for them.
 *
 * A lane is *busy* for 100 ms after a turn in which several ticks appended. This class makes three exceptions:
 * - If the lane is not busy, or the last turn had only one appending tick, the block closes after the turn's first
 *   tick, unless the next exception applies.
 * - In a busy lane, a block smaller than a page is *held* while a WAL write is pending, and for one more turn after
 *   that write's acknowledgements. That turn lets the clients that were just answered add their next requests. Without
 *   it, a few clients would split into two sets that take turns, each waiting for the other's sync as well as its own.
 *   The lane of a simulated store, as used in tests, holds no block.
 * - `process.exit()` on the store's thread closes a parked block, and waits briefly for its write.
 *
 * `RingProducer` closes a block earlier if it is full, its slot is sealed, its tick makes many calls, or an idle WAL
 * worker can start on it (`offer`). The WAL worker closes a block that is parked at two of its checks in a row. A store
 * with a replica must not write its WAL until it has checked that no other store writes to that replica. Until then,
 * its blocks are closed instead of parked, and are withheld from the worker. A diskless lane has no `BlockCloser`, so
 * its blocks close only when they are full or their slot is sealed.
 */
import { atExit } from '../base/at-exit.ts';
import { PAGE_BYTES } from '../base/bytes.ts';
import type { Clock } from '../base/clock.ts';
import { setImmediate } from '../base/event-loop.ts';
import type { RingProducer } from '../ring/producer.ts';

/** Milliseconds for which a lane is busy after a turn in which several ticks appended. */
const BUSY_TIME = 100;
/** Milliseconds that `process.exit()` waits for a write. */
const EXIT_PATIENCE = 250;

/**
 * Says whether the lane belongs to the store's thread, to a producer thread or to a simulated store. A simulated store
 * writes its WAL on the lane's own thread, and another store may reuse its ring right after the current turn of the
 * event loop.
 */
export type LaneRole = 'store' | 'producer' | 'simulated';

export class BlockCloser {
  readonly #producer: RingProducer;
  readonly #clock: Clock;
  readonly #role: LaneRole;
  readonly #close: () => void;
  #isInTurn = false;
  /** The number of ticks that have appended in this turn of the event loop. `#turnStart` is when the first began. */
  #ticks = 0;
  #turnStart = 0;
  /** Whether at most one tick appended in the last turn, as when a caller awaits each append. */
  #wasAlone = true;
  #busyUntil = -Infinity;
  /** Whether the open block is held until the pending WAL write ends. */
  #isHeld = false;
  #cancelExit: (() => void) | undefined;

  constructor(producer: RingProducer, clock: Clock, role: LaneRole, close: () => void) {
    this.#producer = producer;
    this.#clock = clock;
    this.#role = role;
    this.#close = close;
  }

  /**
   * Called at a tick's first append. It schedules the end of the turn now, so that the block closes before any
   * `setImmediate` callback that the caller schedules after its append.
   */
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
    // Only the store's thread needs an exit hook, because the WAL worker ends with it. When a producer thread exits,
    // the WAL worker lives on and closes the parked block.
    if (this.#role === 'store') this.#cancelExit ??= atExit(this.#exit);
    this.#producer.park();
  }

  /**
   * Called when a WAL write has ended. The clients that it answers get one turn to add their next requests to the held
   * block.
   */
  durable(): void {
    if (this.#cancelExit !== undefined && !this.#producer.hasOpenBlock && !this.#isWriting) this.stop();
    if (this.#isHeld) setImmediate(this.#answered);
    // The turn's only tick has been answered. A further tick in this turn is then probably the same caller going on,
    // not a concurrent one, so it counts as the turn's first tick again.
    else if (this.#ticks === 1 && !this.#producer.hasOpenBlock && !this.#isWriting) this.#ticks = 0;
  }

  closed(): void {
    this.#isHeld = false;
  }

  /** Drops the hold and the exit hook, because all blocks are durable or the lane has failed. */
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
