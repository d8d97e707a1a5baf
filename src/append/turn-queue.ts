/** What found the ring full, and what came after it: everything enters the log in the order of its call. */
import { onAbort } from '../base/abort-listeners.ts';
import { capture, captured } from '../base/promise-ends.ts';
import { aborted } from '../errors/aborted.ts';

export interface Settle {
  readonly resolve: (offset: number) => void;
  readonly reject: (error: unknown) => void;
}

/** Something that enters the log in its turn. */
export interface Turn {
  /** Writes as much as there is room for. Returns whether all is written; throws when it is refused after all. */
  place(): boolean;
  /** Everything is written: says when to settle. */
  placed(settle: Settle): void;
  /** Whether a part is written, so that it cannot be withdrawn any more. Default: all is written at once. */
  isBegun?(): boolean;
  /** How many of its records are still to be written to the stream. Default none. */
  recordsOf?(stream: object): number;
}

/** What waits for its turn is its promise's two ends too: under pressure every append waits. */
export abstract class Waiting implements Settle {
  readonly promise: Promise<number> = new Promise<number>(capture);
  readonly resolve: (offset: number) => void = captured.resolve;
  readonly reject: (error: unknown) => void = captured.reject;
  /** Of the values that are kept meanwhile. */
  readonly bytes: number;

  constructor(bytes: number) {
    this.bytes = bytes;
  }

  abstract place(): boolean;
  abstract placed(): void;
  abstract recordsOf(stream: object): number;
}

/** Anything else that waits. */
export class WaitingTurn extends Waiting {
  /** Absent once it is withdrawn, and with it the records. */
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

  /** Returns false when it is too late. */
  withdraw(): boolean {
    if (this.#turn?.isBegun?.() !== true) this.#turn = undefined;
    return this.isWithdrawn;
  }
}

export class TurnQueue {
  #queue: Waiting[] = [];
  #bytes = 0;
  /** Entries that are withdrawn. They are taken out together: one signal may withdraw thousands. */
  #withdrawn = 0;
  /** What stops listening to the signal of an entry. */
  readonly #listening = new Map<Waiting, () => void>();

  /** How many wait. */
  get length(): number {
    return this.#queue.length - this.#withdrawn;
  }

  /** Bytes of values that wait. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Looks at everything that waits. */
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

  /** There may be room again: goes on until one finds none. */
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

  /** Takes out everything that waits. */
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
