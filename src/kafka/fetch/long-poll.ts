/**
 * Gathers one response. Partitions are looked up together, and encoded one after the other while the next few are
 * read. After the first round only those that have changed are visited, so a wake costs the same with any number.
 */
import { onAbort } from '../../base/abort-listeners.ts';
import { Signal } from '../../base/signal.ts';
import type { Timers } from '../../base/timers.ts';
import { type FetchParts, PartitionFetch, SLOW_AFTER, STALLED_AFTER, type WantedPartition } from './partition-fetch.ts';

/** Partitions whose first read starts before their turn. */
const PRIMED_MAX = 8;

interface PollParts extends Omit<FetchParts, 'progressed' | 'changed'> {
  readonly timers: Timers;
  readonly ending: AbortSignal;
}

export class LongPoll {
  readonly partitions: readonly PartitionFetch[];
  readonly #parts: PollParts;
  readonly #signal = new Signal();
  /** Those that this round has yet to finish, in order, and slow ones of earlier rounds. */
  readonly #round = new Set<PartitionFetch>();
  readonly #changed: Set<PartitionFetch>;
  #roundBegunAt = 0;
  #primedAfter: PartitionFetch | undefined;
  #hasFailure = false;
  #alarm: { readonly at: number; readonly cancel: () => void } | undefined;

  constructor(wanted: readonly WantedPartition[], parts: PollParts) {
    this.#parts = parts;
    const progressed = (): void => this.#signal.notify();
    const changed = (partition: PartitionFetch): void => {
      this.#changed.add(partition);
      progressed();
    };
    const shared = { ...parts, progressed, changed };
    this.partitions = wanted.map((each) => new PartitionFetch(each, shared));
    this.#changed = new Set(this.partitions);
  }

  /** Resolves when it is time to answer. */
  async run(maxWait: number): Promise<void> {
    const { clock, ending } = this.#parts;
    const forget = onAbort(ending, () => this.#signal.notify());
    try {
      await this.#gather(this.partitions.length === 0 ? -Infinity : clock.monotonic() + maxWait);
      // What was removed while the fetch waited must not be sent.
      this.#changed.clear();
      for (const partition of this.partitions) if (partition.isInDoubt) this.#changed.add(partition);
      if (this.#changed.size > 0) await this.#gather(-Infinity);
    } finally {
      forget();
      this.#alarm?.cancel();
    }
  }

  async #gather(deadline: number): Promise<void> {
    const { clock, ending, response } = this.#parts;
    this.#beginRound();
    for (;;) {
      const now = clock.monotonic();
      const blockedUntil = this.#advance(now);
      const isDue = response.hasEnough || this.#hasFailure || now >= deadline || ending.aborted;
      if (blockedUntil !== undefined) {
        const roundMax = response.bytes > 0 || ending.aborted ? SLOW_AFTER : STALLED_AFTER;
        if (isDue && now >= this.#roundBegunAt + roundMax) return;
        await this.#sleep(blockedUntil);
        continue;
      }
      // With nothing else to say, slow reads are worth waiting for.
      const patientUntil = response.bytes > 0 || this.#hasFailure || ending.aborted ? now : this.#stalledAt(now);
      if (isDue && now >= patientUntil) return;
      if (!this.#beginRound()) await this.#sleep(isDue ? patientUntil : deadline);
    }
  }

  /** Returns whether there was anything to look at. */
  #beginRound(): boolean {
    const { size } = this.#changed;
    for (const partition of this.#changed) {
      if (!partition.look()) continue;
      this.#changed.delete(partition);
      this.#round.add(partition);
    }
    this.#roundBegunAt = this.#parts.clock.monotonic();
    this.#primedAfter = undefined;
    return this.#changed.size < size;
  }

  /** Goes on until a partition has to wait for storage, and returns the time from which that one counts as slow. */
  #advance(now: number): number | undefined {
    for (const partition of this.#round) {
      partition.advance();
      this.#hasFailure ||= partition.failure !== undefined;
      const { busySince } = partition;
      if (busySince === undefined) this.#round.delete(partition);
      else if (now < busySince + SLOW_AFTER) {
        if (partition !== this.#primedAfter && partition.isUnserved) this.#primeAfter(partition);
        return busySince + SLOW_AFTER;
      }
    }
    return undefined;
  }

  #primeAfter(current: PartitionFetch): void {
    this.#primedAfter = current;
    let primed = 0;
    for (const partition of this.#round) {
      if (!partition.isUnserved) continue;
      partition.prime();
      if (++primed > PRIMED_MAX) return;
    }
  }

  /** When the first of the slow partitions counts as stalled; `now` without any. */
  #stalledAt(now: number): number {
    let first = Infinity;
    for (const { busySince = Infinity } of this.#round) first = Math.min(first, busySince);
    return first === Infinity ? now : first + STALLED_AFTER;
  }

  /** Ends at `until` at the latest. An earlier alarm stays, so that not every read sets a timer. */
  #sleep(until: number): Promise<void> {
    const { clock, timers } = this.#parts;
    if (until < (this.#alarm?.at ?? Infinity)) {
      this.#alarm?.cancel();
      const cancel = timers.after(Math.max(1, Math.ceil(until - clock.monotonic())), () => {
        this.#alarm = undefined;
        this.#signal.notify();
      });
      this.#alarm = { at: until, cancel };
    }
    return this.#signal.wait();
  }
}
