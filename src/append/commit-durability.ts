/**
 * Durable when committed: without a WAL an append is acknowledged when its object is in the store and the coordinator
 * has assigned its offset. Entries wait by slot generation; records carry local offsets until the commit says where
 * their run went.
 */
import { assert, AssertionError } from '../base/assert.ts';
import { capture, captured } from '../base/promise-ends.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import type { SealedSlot } from '../ring/producer.ts';
import { type Durability, type DurabilityObserver, DurableWaits, type GroupSplit, isDuplicate } from './durability.ts';

interface Entry {
  readonly resolve: (offset: number) => void;
  readonly reject: (error: unknown) => void;
  readonly streamId: number;
  /** Counted by this process. */
  readonly offset: number;
  readonly splits: GroupSplit[] | undefined;
}

/** What a commit made of a stream's run: what to add to its local offsets, which may be `DUPLICATE`, or its error. */
export type RunOutcome = ({ readonly shift: number } | { readonly refused: MillraceError }) & {
  /** First local offset of the run. */
  readonly localOffset: number;
};

/** By stream id, in the order of their offsets. Runs of deleted streams and of refused batches are left out. */
export type RunOutcomes = ReadonlyMap<number, readonly RunOutcome[]>;

export class CommitDurability implements Durability {
  readonly #observer: DurabilityObserver;
  readonly #waits = new DurableWaits();
  /** Of the slot generation that is open. */
  #open: Entry[] = [];
  readonly #sealed = new Map<number, { readonly entries: readonly Entry[]; readonly logEnd: number }>();
  #lastSealed = -1;
  /** Of the last commits, newest first: an append that is spread over several begins in an earlier one. */
  readonly #outcomes: RunOutcomes[] = [];
  #durableEnd = 0;
  #failure: Error | undefined;

  constructor(observer: DurabilityObserver) {
    this.#observer = observer;
  }

  get durableEnd(): number {
    return this.#durableEnd;
  }

  /** Whether records wait that are not part of a batch. */
  get hasAppends(): boolean {
    const slotGenerations = [...this.#sealed.values(), { entries: this.#open }];
    return slotGenerations.some(({ entries }) => entries.some(({ streamId }) => streamId !== 0));
  }

  add(streamId: number, offset: number, splits?: GroupSplit[]): Promise<number> {
    const promise = new Promise<number>(capture);
    this.push(captured.resolve, captured.reject, streamId, offset, splits);
    return promise;
  }

  push(
    resolve: (offset: number) => void,
    reject: (error: unknown) => void,
    streamId: number,
    offset: number,
    splits?: GroupSplit[],
  ): void {
    this.#open.push({ resolve, reject, streamId, offset, splits });
    if (this.#open.length === 1) this.#observer.waiting(true);
  }

  closed(): void {
    // A closed block is still in memory only: nothing becomes durable before its slot generation is committed.
  }

  /** The open slot generation ended at `logEnd`: its entries wait for its commit. */
  sealed(slotSequence: number, logEnd: number): void {
    assert(slotSequence > this.#lastSealed, 'slot generations are sealed in log order');
    this.#lastSealed = slotSequence;
    this.#sealed.set(slotSequence, { entries: this.#open, logEnd });
    this.#open = [];
  }

  /** A slot generation is committed, or holds nothing to commit. */
  committed(slot: SealedSlot, outcomes: RunOutcomes): void {
    // A commit that was under way at the failure may still succeed. Its appends were rejected then.
    if (this.#failure !== undefined) return;
    const sealed = this.#sealed.get(slot.slotSequence);
    assert(sealed !== undefined, 'a slot generation is sealed before it is committed');
    assert(this.#sealed.keys().next().value === slot.slotSequence, 'slot generations are committed in log order');
    this.#sealed.delete(slot.slotSequence);
    const { entries, logEnd } = sealed;
    this.#durableEnd = logEnd;
    this.#outcomes.unshift(outcomes);
    for (const entry of entries) settle(entry, this.#outcomeOf(entry));
    // Appends enter the ring one after the other: once one has ended in this slot, none that waits began before it.
    if (entries.length > 0) this.#outcomes.length = 1;
    this.#waits.settle(this.#durableEnd);
    this.#observer.waiting(this.#open.length > 0 || this.#sealed.size > 0);
    this.#observer.durable();
  }

  /** Of the entry's first run, unless a later one was refused or deleted. Fills the entry's splits. */
  #outcomeOf({ streamId, offset, splits }: Entry): RunOutcome | undefined {
    for (const outcomes of this.#outcomes) {
      const runs = outcomes.get(streamId) ?? [];
      const at = runAt(runs, offset);
      const outcome = runs[at];
      if (outcome === undefined) {
        if (outcomes === this.#outcomes[0]) return undefined;
        continue;
      }
      if ('refused' in outcome) return outcome;
      // In one slot generation, only the front of an append can be duplicates. If all of it is, this split lies beyond
      // its end.
      const rest = isDuplicate(outcome.shift) ? runs[at + 1] : undefined;
      // A conflict takes all of a publisher's records in a run, so one that follows duplicates is another append's.
      if (rest !== undefined && 'refused' in rest && rest.refused.code !== 'ERR_MILLRACE_CONFLICT') return rest;
      if (rest !== undefined && 'shift' in rest) {
        splits?.unshift({ index: rest.localOffset - offset, offset: rest.localOffset + rest.shift });
      }
      if (outcome.localOffset <= offset) return outcome;
      splits?.unshift({ index: outcome.localOffset - offset, offset: outcome.localOffset + outcome.shift });
    }
    throw new AssertionError('the commit in which an append begins is remembered');
  }

  whenDurable(logEnd: number): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return logEnd <= this.#durableEnd ? Promise.resolve() : this.#waits.add(logEnd);
  }

  fail(error: Error): void {
    if (this.#failure !== undefined) return;
    this.#failure = error;
    const entries = [...[...this.#sealed.values()].flatMap((sealed) => sealed.entries), ...this.#open];
    this.#sealed.clear();
    this.#open = [];
    for (const { reject } of entries) reject(error);
    this.#waits.rejectAll(error);
    this.#observer.waiting(false);
    this.#observer.durable();
  }
}

/** Index of the last run that starts at or before `offset`; 0 for an append that began in an earlier commit. */
function runAt(runs: readonly RunOutcome[], offset: number): number {
  let low = 0;
  let high = runs.length;
  while (high - low > 1) {
    const middle = (low + high) >>> 1;
    if ((runs[middle] as RunOutcome).localOffset <= offset) low = middle;
    else high = middle;
  }
  return low;
}

/** Entries without a stream are barriers. */
function settle(entry: Entry, outcome: RunOutcome | undefined): void {
  if (outcome === undefined) {
    if (entry.streamId === 0) entry.resolve(0);
    else entry.reject(deletedBeforeCommit(entry.streamId));
  } else if ('refused' in outcome) {
    entry.reject(outcome.refused);
  } else {
    entry.resolve(entry.offset + outcome.shift);
  }
}

export function deletedBeforeCommit(streamId: number): MillraceError {
  return new MillraceError('ERR_MILLRACE_STREAM_NOT_FOUND', `stream ${streamId} was deleted before the commit`, {
    details: { streamId },
  });
}
