/**
 * Who waits for which block. A block has one promise, and the promise of each append is derived from it: that takes no
 * resolving functions, and reactions run in the order in which they were added, which is log order.
 */
import { assert } from '../base/assert.ts';
import { capture, captured } from '../base/promise-ends.ts';

type Resolve = (offset: number) => void;
type Reject = (error: unknown) => void;

/** Consecutive appends that have promises already. They share one reaction. */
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
  /** Only where an offset does not follow the one before: the number of the append, and its offset. */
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

/** A published block: what waits for it, and how far the log reaches once it is durable. */
interface PendingBlock {
  readonly nextBlock: number;
  readonly logEnd: number;
  readonly acks: BlockAcks | undefined;
}

export class AckQueue {
  #open: BlockAcks | undefined;
  readonly #pending: PendingBlock[] = [];
  /** One past the last published block, and the log position of its end. */
  #nextBlock: number;
  #logEnd: number;
  /** One past the last durable block. */
  #durableBlocks: number;

  /** `nextBlock` and `logEnd`: where the log begins. */
  constructor(nextBlock: number, logEnd: number) {
    this.#nextBlock = nextBlock;
    this.#logEnd = logEnd;
    this.#durableBlocks = nextBlock;
  }

  /** One past the last published block. */
  get nextBlock(): number {
    return this.#nextBlock;
  }

  /** One past the last block that was settled. */
  get durableBlocks(): number {
    return this.#durableBlocks;
  }

  /** Resolves with `offset` when the block that is open now is durable. */
  add(offset: number): Promise<number> {
    return (this.#open ??= new BlockAcks()).add(offset);
  }

  /** As `add`, for an append that has its promise already. */
  push(resolve: Resolve, reject: Reject, offset: number): void {
    (this.#open ??= new BlockAcks()).push(resolve, reject, offset);
  }

  /** The open block was published: it carries all entries so far. */
  publish(nextBlock: number, logEnd: number): void {
    assert(nextBlock === this.#nextBlock + 1, 'blocks are published one after the other');
    assert(logEnd >= this.#logEnd, 'the end of the log never goes back');
    this.#nextBlock = nextBlock;
    this.#logEnd = logEnd;
    this.#pending.push({ nextBlock, logEnd, acks: this.#open });
    this.#open = undefined;
  }

  /** Whether a published block is not durable yet. */
  get hasPendingBlocks(): boolean {
    return this.#pending.length > 0;
  }

  /**
   * Resolves every append in blocks before `nextBlock`, one microtask later. Returns the log position up to which the
   * log is durable; `undefined` when no published block became durable.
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
