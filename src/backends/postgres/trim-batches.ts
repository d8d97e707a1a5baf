/** Group commit for trims: those that arrive during a transaction share the next one. */
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { Decision } from '../../coordinator/commands/decision.ts';
import { trimStream } from '../../coordinator/commands/stream-commands.ts';
import type { TrimBasis, Trimmed } from '../../coordinator/coordinator.ts';
import type { StateEvent } from '../../coordinator/state/event.ts';
import type { State } from '../../coordinator/state/state.ts';
import { change } from './change.ts';
import type { Database } from './database.ts';
import type { Loader } from './loader.ts';
import { loadFronts } from './stream-places.ts';

/** A transaction keeps the writers of its streams waiting, so it takes no more than these. */
const STREAMS_MAX = 128;

interface Trim {
  readonly streamId: number;
  readonly beforeOffset: number;
  readonly basis: TrimBasis | undefined;
  readonly resolve: (trimmed: Trimmed) => void;
  readonly reject: (error: unknown) => void;
  /** What its steps have ended so far: a long trim takes several transactions. */
  runs: number;
  bytes: number;
}

export class TrimBatches {
  readonly #database: Database;
  readonly #waiting = new Set<Trim>();
  readonly #unanswered: Set<Promise<Trimmed>> = new Set();
  #isDraining: boolean = false;

  constructor(database: Database) {
    this.#database = database;
  }

  trim(streamId: number, beforeOffset: number, basis?: TrimBasis): Promise<Trimmed> {
    const trimmed = new Promise<Trimmed>((resolve, reject) => {
      this.#enqueue({ streamId, beforeOffset, basis, resolve, reject, runs: 0, bytes: 0 });
    });
    this.#unanswered.add(trimmed);
    return trimmed.finally(() => this.#unanswered.delete(trimmed));
  }

  /** Resolves when the trims so far are answered; `undefined` if there is none now. */
  get draining(): Promise<unknown> | undefined {
    return this.#unanswered.size === 0 ? undefined : Promise.allSettled(this.#unanswered);
  }

  #enqueue(trim: Trim): void {
    this.#waiting.add(trim);
    if (this.#isDraining) return;
    this.#isDraining = true;
    void Promise.resolve().then(() => this.#drain());
  }

  async #drain(): Promise<void> {
    while (this.#waiting.size > 0) await this.#step(this.#nextBatch(), true);
    this.#isDraining = false;
  }

  /** With `skipsLocked`, the trims of streams that somebody else has locked wait for them beside the queue. */
  async #step(batch: readonly Trim[], skipsLocked: boolean): Promise<void> {
    let targets = new Map<Trim, number>();
    let skipped: Trim[] = [];
    const load = async (loader: Loader): Promise<void> => {
      await loader.lockStreams(
        batch.map(({ streamId }) => streamId),
        skipsLocked,
      );
      skipped = batch.filter(({ streamId }) => skipsLocked && !loader.excerpt.lockedStreams.has(streamId));
      const taken = batch.filter((trim) => !skipped.includes(trim));
      const steps = await loadFronts(loader, taken);
      targets = new Map(taken.map((trim) => [trim, steps.get(trim.streamId) ?? trim.beforeOffset]));
      await loader.lockObjects(loader.excerpt.objectNumbers());
    };
    try {
      const answers = await change(this.#database, load, (state) => this.#judge(state, targets));
      for (const answer of answers) answer();
      if (skipped.length > 0) void this.#step(skipped, false);
    } catch (error) {
      for (const trim of batch) trim.reject(error);
      if (!isSilence(error)) return;
      // Each further batch would take as long to learn of it.
      for (const trim of this.#waiting) trim.reject(error);
      this.#waiting.clear();
    }
  }

  /** One trim of each stream, because all are judged against the same state. */
  #nextBatch(): Trim[] {
    const batch = new Map<number, Trim>();
    for (const trim of this.#waiting) {
      if (!batch.has(trim.streamId)) batch.set(trim.streamId, trim);
      if (batch.size === STREAMS_MAX) break;
    }
    for (const trim of batch.values()) this.#waiting.delete(trim);
    return [...batch.values()];
  }

  /** Answers with what to do after the commit. A trim that is refused fails alone. */
  #judge(state: State, targets: ReadonlyMap<Trim, number>): Decision<(() => void)[]> {
    const events: StateEvent[] = [];
    const answer = [...targets].map(([trim, target]) => {
      try {
        const decision = trimStream(state, trim.streamId, target, trim.basis);
        events.push(...decision.events);
        return () => this.#advance(trim, target, decision.answer);
      } catch (error) {
        return () => trim.reject(error);
      }
    });
    return { events, answer };
  }

  #advance(trim: Trim, target: number, { firstOffset, runs, bytes }: Trimmed): void {
    trim.runs += runs;
    trim.bytes += bytes;
    if (target !== trim.beforeOffset) this.#enqueue(trim);
    else trim.resolve({ firstOffset, runs: trim.runs, bytes: trim.bytes });
  }
}

function isSilence(error: unknown): boolean {
  return isMillraceError(error, 'ERR_MILLRACE_UNAVAILABLE') && error.details['reason'] === 'no answer';
}
