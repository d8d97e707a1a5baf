/**
 * Acknowledges the appends of a diskless store. An append is durable once the object with its records is stored and the
 * coordinator has committed it, so appends wait for their slot generation, not their block. Until then, records have
 * *local offsets*, which this process counts. The commit tells how far each run's real offsets are shifted from them.
 */
import { assert, AssertionError } from '../base/assert.ts';
import { capture, captured } from '../base/promise-ends.ts';
import { MillraceError } from '../errors/millrace-error.ts';
import type { SealedSlot } from '../ring/producer.ts';
import { type Durability, type DurabilityObserver, DurableWaits, type GroupSplit, isDuplicate } from './durability.ts';

/** A call that waits for a commit. A `streamId` of 0 means that it only waits, and needs no offset. */
interface Entry {
  readonly resolve: (offset: number) => void;
  readonly reject: (error: unknown) => void;
  readonly streamId: number;
  /** The local offset of the call's first record. */
  readonly offset: number;
  readonly splits: GroupSplit[] | undefined;
}

/**
 * The result of a commit for one run: the `shift` to add to its local offsets, or the error that refused it. The shift
 * is `DUPLICATE` if the records are a publisher's, and another process had already stored them.
 */
export type RunOutcome = ({ readonly shift: number } | { readonly refused: MillraceError }) & {
  /** First local offset of the run. */
  readonly localOffset: number;
};

/**
 * The outcomes of each stream's runs, by stream id and in offset order. The runs of refused batches are left out, and
 * normally so are those of deleted streams.
 */
export type RunOutcomes = ReadonlyMap<number, readonly RunOutcome[]>;

export class CommitDurability implements Durability {
  readonly #observer: DurabilityObserver;
  readonly #waits = new DurableWaits();
  /** The calls that wait for the open slot generation. */
  #open: Entry[] = [];
  readonly #sealed = new Map<number, { readonly entries: readonly Entry[]; readonly logEnd: number }>();
  #lastSealed = -1;
  /** The outcomes of the last commits, newest first. Older ones are kept because a large append may span several. */
  readonly #outcomes: RunOutcomes[] = [];
  #durableEnd = 0;
  #failure: Error | undefined;

  constructor(observer: DurabilityObserver) {
    this.#observer = observer;
  }

  get durableEnd(): number {
    return this.#durableEnd;
  }

  /** Whether any append that is not part of an atomic batch waits for its commit. */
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

  /** Notes that the open slot generation was sealed at `logEnd`. Its calls now wait for its commit. */
  sealed(slotSequence: number, logEnd: number): void {
    assert(slotSequence > this.#lastSealed, 'slot generations are sealed in log order');
    this.#lastSealed = slotSequence;
    this.#sealed.set(slotSequence, { entries: this.#open, logEnd });
    this.#open = [];
  }

  /** Settles the calls of a slot generation that has been committed, or that held nothing to commit. */
  committed(slot: SealedSlot, outcomes: RunOutcomes): void {
    // A commit that was under way when the lane failed may still succeed, but `fail` has already rejected its appends.
    if (this.#failure !== undefined) return;
    const sealed = this.#sealed.get(slot.slotSequence);
    assert(sealed !== undefined, 'a slot generation is sealed before it is committed');
    assert(this.#sealed.keys().next().value === slot.slotSequence, 'slot generations are committed in log order');
    this.#sealed.delete(slot.slotSequence);
    const { entries, logEnd } = sealed;
    this.#durableEnd = logEnd;
    this.#outcomes.unshift(outcomes);
    for (const entry of entries) settle(entry, this.#outcomeOf(entry));
    // Appends enter the ring one after the other. If one ended in this slot generation, no append that still waits
    // began in an earlier one, so the older outcomes can go.
    if (entries.length > 0) this.#outcomes.length = 1;
    this.#waits.settle(this.#durableEnd);
    this.#observer.waiting(this.#open.length > 0 || this.#sealed.size > 0);
    this.#observer.durable();
  }

  /**
   * Returns the outcome of the run in which the call's records begin, and adds to the call's `splits` the real offset
   * at which each of its later runs begins. If a later run of the call was refused, it returns that outcome, and if the
   * stream was deleted, `undefined`.
   */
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
      // Within a slot generation, only the first records of an append can be duplicates, and the next run has the rest.
      // If all are duplicates, the split that is added below lies beyond the append's end and has no effect.
      const rest = isDuplicate(outcome.shift) ? runs[at + 1] : undefined;
      // A conflict means that another process has used or passed a publisher's ids. It refuses all of that publisher's
      // records in a run, never just those that follow duplicates. So a conflict here belongs to another append, and
      // must not fail this one.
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

/**
 * Returns the index of the last run that starts at or before `offset`. If none does, because the append began in an
 * earlier commit, it returns 0.
 */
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

/** Resolves or rejects one call. A call without a stream only waited for the commit, and resolves with 0. */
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
