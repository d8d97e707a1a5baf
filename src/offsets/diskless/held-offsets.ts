/**
 * Keeps a stream's consumer offsets in call order while batches with offsets are on their way to the coordinator. Each
 * such batch has a *hold*. If a consumer that a batch names stores another offset, that offset waits in the hold until
 * the batch has been applied or refused.
 */
import { Signal } from '../../base/signal.ts';

/** Offsets by reference. A value of `undefined` means that the consumer was deleted. */
type Changes = Map<string, number | undefined>;

/** The hold of one batch. It lasts from the call of `commit` until the batch is applied or refused. */
export interface OffsetHold {
  readonly offsets: ReadonlyMap<string, number>;
  /**
   * The offsets that wait for this batch. Each was stored after it, and before the next batch with the same consumer.
   */
  readonly later: Changes;
  /** The sequence number of this hold among all holds of the stream. */
  readonly turn: number;
  readonly ended: Signal;
}

export class HeldOffsets {
  readonly #holds: OffsetHold[] = [];
  #turn = 0;

  get isEmpty(): boolean {
    return this.#holds.length === 0;
  }

  /** The `turn` of the next hold. */
  get turn(): number {
    return this.#turn;
  }

  has(reference: string): boolean {
    return this.#holds.some(({ offsets }) => offsets.has(reference));
  }

  /**
   * Returns the consumer's newest offset in any hold: the one that waits for the last batch that names the consumer, or
   * else that batch's own.
   */
  latest(reference: string): number | undefined {
    const hold = this.#holds.findLast(({ offsets }) => offsets.has(reference));
    return hold && (hold.later.has(reference) ? hold.later : hold.offsets).get(reference);
  }

  hold(offsets: ReadonlyMap<string, number>): OffsetHold {
    const hold = { offsets, later: new Map(), turn: this.#turn, ended: new Signal() };
    this.#turn += 1;
    this.#holds.push(hold);
    return hold;
  }

  /**
   * Makes an offset wait for the last batch before `turn` that names the same consumer. Returns false if there is no
   * such batch.
   */
  keep(reference: string, offset: number | undefined, turn: number): boolean {
    const hold = this.#holds.findLast((each) => each.turn < turn && each.offsets.has(reference));
    hold?.later.set(reference, offset);
    return hold !== undefined;
  }

  /**
   * Ends a hold, and returns those of its waiting offsets that no earlier batch still holds back. Returns `undefined`
   * if the hold has already ended.
   */
  end(hold: OffsetHold): Changes | undefined {
    const index = this.#holds.indexOf(hold);
    if (index < 0) return undefined;
    this.#holds.splice(index, 1);
    hold.ended.notify();
    return new Map([...hold.later].filter(([reference, offset]) => !this.keep(reference, offset, hold.turn)));
  }

  /**
   * Resolves when all offsets that are waiting now, or only those of `reference`, have been released. Returns
   * `undefined` if none is waiting.
   */
  released(reference?: string): Promise<unknown> | undefined {
    const last = this.#holds.findLastIndex(({ later }) =>
      reference === undefined ? later.size > 0 : later.has(reference),
    );
    return last < 0 ? undefined : Promise.all(this.#holds.slice(0, last + 1).map(({ ended }) => ended.wait()));
  }

  /** Returns all waiting offsets, oldest first. */
  waiting(): [string, number | undefined][] {
    return this.#holds.flatMap(({ later }) => [...later]);
  }

  discard(): void {
    for (const { later } of this.#holds) later.clear();
  }
}
