/**
 * The queue of calls that found the ring full, and of all calls that came after them. It makes calls enter the log in
 * the order in which they were made. A call is *withdrawn* if its abort signal fires before any of it is written.
 */
import { onAbort } from '../base/abort-listeners.ts';
import { capture, captured } from '../base/promise-ends.ts';
import { aborted } from '../errors/aborted.ts';

export interface Settle {
  readonly resolve: (offset: number) => void;
  readonly reject: (error: unknown) => void;
}

/** The work of one call, which the lane carries out in the call's turn. */
export interface Turn {
  /** Writes as much as there is room for, and returns whether everything is written. Throws if the call is refused. */
  place(): boolean;
  /**
   * Called once everything is written. It must arrange for `settle` to be called, usually when the writes are durable.
   */
  placed(settle: Settle): void;
  /**
   * Whether a part is written, so that the call can no longer be withdrawn. A call that writes everything at once omits
   * this.
   */
  isBegun?(): boolean;
  /** Returns how many records the call has yet to write to the stream. A call without records omits this. */
  recordsOf?(stream: object): number;
}

/**
 * An entry of the queue. It holds its promise's `resolve` and `reject` itself, which saves an object for each entry
 * when every append has to wait.
 */
export abstract class Waiting implements Settle {
  readonly promise: Promise<number> = new Promise<number>(capture);
  readonly resolve: (offset: number) => void = captured.resolve;
  readonly reject: (error: unknown) => void = captured.reject;
  /** The bytes that the entry counts against the queue's limit. */
  readonly bytes: number;

  constructor(bytes: number) {
    this.bytes = bytes;
  }

  abstract place(): boolean;
  abstract placed(): void;
  abstract recordsOf(stream: object): number;
}

/** The entry for any call other than a plain single append, which uses `QueuedAppend`. */
export class WaitingTurn extends Waiting {
  /** This is cleared when the call is withdrawn, so that its records can be garbage-collected. */
  #turn: Turn | undefined;

  constructor(turn: Turn, bytes: number) {
    super(bytes);
    this.#turn = turn;
  }

  get isWithdrawn(): boolean {
    return this.#turn === undefined;
  }

  place(): boolean {
    return this.#turn?.place() ?? true;
  }

  placed(): void {
    this.#turn?.placed(this);
  }

  recordsOf(stream: object): number {
    return this.#turn?.recordsOf?.(stream) ?? 0;
  }

  /** Withdraws the call. Returns false if that is too late, because a part of it is written. */
  withdraw(): boolean {
    if (this.#turn?.isBegun?.() !== true) this.#turn = undefined;
    return this.isWithdrawn;
  }
}

export class TurnQueue {
  #queue: Waiting[] = [];
  #bytes = 0;
  /**
   * The number of withdrawn entries that are still in `#queue`. They are removed in bulk, because one signal may
   * withdraw thousands.
   */
  #withdrawn = 0;
  /** For each entry with a signal, the function that removes its abort listener. */
  readonly #listening = new Map<Waiting, () => void>();

  /** The number of calls that wait. */
  get length(): number {
    return this.#queue.length - this.#withdrawn;
  }

  /** The bytes that the waiting calls count against the queue's limit. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Counts the records that wait to be written to the stream. This scans the whole queue. */
  recordsOf(stream: object): number {
    return this.#queue.reduce((sum, waiting) => sum + waiting.recordsOf(stream), 0);
  }

  /** The last entry with records for the stream. */
  lastOf(stream: object): Waiting | undefined {
    return this.#queue.findLast((waiting) => waiting.recordsOf(stream) > 0);
  }

  add(waiting: Waiting): Promise<number> {
    this.#bytes += waiting.bytes;
    this.#queue.push(waiting);
    return waiting.promise;
  }

  /** Rejects an entry and calls `withdrawn` if the signal fires before anything of it is written. */
  withdrawOn(signal: AbortSignal, waiting: WaitingTurn, withdrawn: () => void): void {
    const withdraw = (): void => {
      if (!waiting.withdraw()) return;
      this.#leave(waiting);
      this.#withdrawn += 1;
      if (this.#withdrawn >= this.length) {
        this.#queue = this.#queue.filter((entry) => !isWithdrawn(entry));
        this.#withdrawn = 0;
      }
      waiting.reject(aborted(signal));
      withdrawn();
    };
    this.#listening.set(waiting, onAbort(signal, withdraw));
  }

  /** Places the waiting calls in order, until one finds the ring full. */
  drain(): void {
    let drained = 0;
    for (const waiting of this.#queue) {
      try {
        if (!waiting.place()) break;
        waiting.placed();
      } catch (error) {
        waiting.reject(error);
      }
      if (this.#withdrawn > 0 && isWithdrawn(waiting)) this.#withdrawn -= 1;
      else this.#leave(waiting);
      drained += 1;
    }
    this.#queue.splice(0, drained);
  }

  /** Empties the queue, and returns its entries for the caller to reject. */
  clear(): readonly Settle[] {
    for (const waiting of this.#listening.keys()) this.#leave(waiting);
    this.#bytes = 0;
    this.#withdrawn = 0;
    return this.#queue.splice(0);
  }

  #leave(waiting: Waiting): void {
    this.#bytes -= waiting.bytes;
    if (this.#listening.size === 0) return;
    this.#listening.get(waiting)?.();
    this.#listening.delete(waiting);
  }
}

function isWithdrawn(waiting: Waiting): boolean {
  return waiting instanceof WaitingTurn && waiting.isWithdrawn;
}
