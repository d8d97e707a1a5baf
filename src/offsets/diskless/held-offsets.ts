/**
 * Keeps a stream's consumer offsets in call order while batches with offsets are on their way to the coordinator: what
 * is stored after a batch, under one of its references, waits for the batch to end.
 */
import { Signal } from '../../base/signal.ts';

/** `undefined` means removed. */
type Changes = Map<string, number | undefined>;

/** A batch from the call of its commit until its end. */
export interface OffsetHold {
  readonly offsets: ReadonlyMap<string, number>;
  /** Stored after this batch, and before the next one with the same reference. */
  readonly later: Changes;
  /** Position among all holds of the stream. */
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

  /** What the last batch with that reference stores, or what waits behind it. */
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

  /** Keeps an offset behind the last batch before `turn` that has its reference. False when there is none. */
  keep(reference: string, offset: number | undefined, turn: number): boolean {
    const hold = this.#holds.findLast((each) => each.turn < turn && each.offsets.has(reference));
    hold?.later.set(reference, offset);
    return hold !== undefined;
  }

  /** Returns the offsets that wait for no batch any more; `undefined` when the hold has ended before. */
  end(hold: OffsetHold): Changes | undefined {
    const index = this.#holds.indexOf(hold);
    if (index < 0) return undefined;
    this.#holds.splice(index, 1);
    hold.ended.notify();
    return new Map([...hold.later].filter(([reference, offset]) => !this.keep(reference, offset, hold.turn)));
  }

  /** Resolves when nothing that waits now does so any more; `undefined` when nothing does. */
  released(reference?: string): Promise<unknown> | undefined {
    const last = this.#holds.findLastIndex(({ later }) =>
      reference === undefined ? later.size > 0 : later.has(reference),
    );
    return last < 0 ? undefined : Promise.all(this.#holds.slice(0, last + 1).map(({ ended }) => ended.wait()));
  }

  /** Oldest first. */
  waiting(): [string, number | undefined][] {
    return this.#holds.flatMap(({ later }) => [...later]);
  }

  discard(): void {
    for (const { later } of this.#holds) later.clear();
  }
}
