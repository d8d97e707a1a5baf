/**
 * Tracks which appends wait for which block to become durable, in a lane with a WAL. A block has one promise, and `add`
 * derives an append's promise from it with `then`. So such an append allocates no resolving functions, and appends are
 * answered in log order, because `then` callbacks run in the order in which they were added.
 */
import { assert } from '../base/assert.ts';
import { capture, captured } from '../base/promise-ends.ts';

type Resolve = (offset: number) => void;
type Reject = (error: unknown) => void;

/** Consecutive appends that made their own promises while they were queued. One `then` callback settles them all. */
interface Callbacks {
  readonly resolves: Resolve[];
  readonly rejects: Reject[];
  readonly offsets: number[];
}

/** The appends whose last byte is in one block. */
class BlockAcks {
  readonly #durable = new Promise<number>(capture);
  readonly resolve: Resolve = captured.resolve;
  readonly reject: Reject = captured.reject;
  /**
   * Pairs of an append's index in the block and its offset. A pair is stored only if the offset is not the previous
   * append's plus one.
   */
  readonly #jumps: number[] = [];
  #added = 0;
  #lastAdded = -1;
  #taken = 0;
  #lastTaken = -1;
  #jump = 0;
  readonly #nextOffset = this.#take.bind(this);
  #callbacks: Callbacks | undefined;

  add(offset: number): Promise<number> {
    this.#callbacks = undefined;
    if (offset !== this.#lastAdded + 1) this.#jumps.push(this.#added, offset);
    this.#lastAdded = offset;
    this.#added += 1;
    return this.#durable.then(this.#nextOffset);
  }

  push(resolve: Resolve, reject: Reject, offset: number): void {
    const { resolves, rejects, offsets } = (this.#callbacks ??= this.#newCallbacks());
    resolves.push(resolve);
    rejects.push(reject);
    offsets.push(offset);
  }

  /** Returns the offset of the next append that `add` registered. It runs once for each, in order. */
  #take(): number {
    const jump = this.#jump;
    if (jump === this.#jumps.length || this.#jumps[jump] !== this.#taken++) return (this.#lastTaken += 1);
    this.#jump = jump + 2;
    return (this.#lastTaken = this.#jumps[jump + 1] as number);
  }

  #newCallbacks(): Callbacks {
    const callbacks: Callbacks = { resolves: [], rejects: [], offsets: [] };
    const { resolves, rejects, offsets } = callbacks;
    this.#durable.then(
      () => {
        for (let index = 0; index < offsets.length; index += 1) (resolves[index] as Resolve)(offsets[index] as number);
      },
      (error: unknown) => {
        for (const reject of rejects) reject(error);
      },
    );
    return callbacks;
  }
}

/** A closed block, with the appends that wait for it and the log position of its end. */
interface PendingBlock {
  readonly nextBlock: number;
  readonly logEnd: number;
  readonly acks: BlockAcks | undefined;
}

export class AckQueue {
  #open: BlockAcks | undefined;
  readonly #pending: PendingBlock[] = [];
  /** The sequence number after that of the last closed block. `#logEnd` is the log position of that block's end. */
  #nextBlock: number;
  #logEnd: number;
  /** The sequence number after that of the last durable block. */
  #durableBlocks: number;

  /** The log begins with the block numbered `nextBlock`, at the log position `logEnd`. */
  constructor(nextBlock: number, logEnd: number) {
    this.#nextBlock = nextBlock;
    this.#logEnd = logEnd;
    this.#durableBlocks = nextBlock;
  }

  /** The sequence number after that of the last closed block. */
  get nextBlock(): number {
    return this.#nextBlock;
  }

  /** The sequence number after that of the last block whose appends were resolved. */
  get durableBlocks(): number {
    return this.#durableBlocks;
  }

  /** Resolves with `offset` when the block that is open now is durable. */
  add(offset: number): Promise<number> {
    return (this.#open ??= new BlockAcks()).add(offset);
  }

  /** Like `add`, for an append that already has a promise. */
  push(resolve: Resolve, reject: Reject, offset: number): void {
    (this.#open ??= new BlockAcks()).push(resolve, reject, offset);
  }

  /** Notes that the open block was closed. All appends added since the previous block wait for this one. */
  publish(nextBlock: number, logEnd: number): void {
    assert(nextBlock === this.#nextBlock + 1, 'blocks are published one after the other');
    assert(logEnd >= this.#logEnd, 'the end of the log never goes back');
    this.#nextBlock = nextBlock;
    this.#logEnd = logEnd;
    this.#pending.push({ nextBlock, logEnd, acks: this.#open });
    this.#open = undefined;
  }

  /** Whether some closed block is not durable yet. */
  get hasPendingBlocks(): boolean {
    return this.#pending.length > 0;
  }

  /**
   * Resolves the appends of all blocks before `nextBlock`, one microtask later. Returns the log position up to which
   * the log is now durable, or `undefined` if no further block became durable.
   */
  settle(nextBlock: number): number | undefined {
    assert(nextBlock <= this.#nextBlock, 'only published blocks are durable');
    assert(nextBlock >= this.#durableBlocks, 'a durable block stays durable');
    this.#durableBlocks = nextBlock;
    let logEnd: number | undefined;
    let settled = 0;
    for (const block of this.#pending) {
      if (block.nextBlock > nextBlock) break;
      block.acks?.resolve(0);
      logEnd = block.logEnd;
      settled += 1;
    }
    this.#pending.splice(0, settled);
    return logEnd;
  }

  /** Rejects everything that waits. */
  rejectAll(error: unknown): void {
    for (const { acks } of this.#pending.splice(0)) acks?.reject(error);
    this.#open?.reject(error);
    this.#open = undefined;
  }
}
