/**
 * Gathers one response. Partitions are looked up together, and encoded one after the other while the next few are
 * read. Quiet partitions are not visited, so a fetch costs the same with any number of them.
 */
import { onAbort } from '../../../base/abort-listeners.ts';
import { Signal } from '../../../base/signal.ts';
import type { Timers } from '../../../base/timers.ts';
import type { Interest, Interests } from './interests.ts';
import { type FetchParts, PartitionFetch, SLOW_AFTER, STALLED_AFTER } from './partition-fetch.ts';

/** Partitions whose first read starts before their turn. */
const PRIMED_MAX = 8;

interface PollParts extends FetchParts {
  readonly timers: Timers;
  readonly ending: AbortSignal;
}

export class LongPoll {
  /** Those that were visited. */
  readonly partitions: Map<Interest, PartitionFetch> = new Map();
  readonly #interests: Interests;
  readonly #parts: PollParts;
  readonly #signal = new Signal();
  readonly #progressed = (): void => this.#signal.notify();
  /** Those that this round has yet to finish, in order, and slow ones of earlier rounds. */
  readonly #round = new Set<PartitionFetch>();
  readonly #changed = new Set<Interest>();
  #roundBegunAt = 0;
  #primedAfter: PartitionFetch | undefined;
  #hasFailure = false;
  #alarm: { readonly at: number; readonly cancel: () => void } | undefined;

  constructor(interests: Interests, parts: PollParts) {
    this.#interests = interests;
    this.#parts = parts;
  }

  /** Resolves when it is time to answer. The partition with the key `first` is served first. */
  async run(maxWait: number, first: string | undefined): Promise<void> {
    const { clock, ending } = this.#parts;
    for (const interest of this.#interests.unsettled(first)) this.#changed.add(interest);
    this.#interests.onChanged = (interest) => {
      this.#changed.add(interest);
      this.#progressed();
    };
    const forget = onAbort(ending, this.#progressed);
    try {
      await this.#gather(this.#interests.size === 0 ? -Infinity : clock.monotonic() + maxWait);
      // What was removed while the fetch waited must not be sent.
      this.#changed.clear();
      for (const { isInDoubt, wanted } of this.partitions.values()) if (isInDoubt) this.#changed.add(wanted);
      if (this.#changed.size > 0) await this.#gather(-Infinity);
    } finally {
      this.#interests.onChanged = undefined;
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
    for (const interest of this.#changed) {
      const partition = this.partitions.get(interest) ?? new PartitionFetch(interest, this.#parts, this.#progressed);
      this.partitions.set(interest, partition);
      if (!partition.look()) continue;
      this.#changed.delete(interest);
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
