/**
 * Consumers and publishers of a stream without a WAL: the coordinator keeps them, for all processes that share it.
 * Stored offsets gather here, last write wins; publishers move with the commit of their records, which compares before
 * it sets.
 */
import { addIds } from '../../publishers/refused-ids.ts';
import { required } from '../../base/assert.ts';
import { type Clock, systemClock } from '../../base/clock.ts';
import type {
  OffsetCalls,
  OffsetCoordinator,
  PublisherCoordinator,
  LastPublished,
  TrackedOffsets,
} from '../../coordinator/coordinator.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { crowdedOut } from '../../record/tracking-eviction.ts';
import { HeldOffsets, type OffsetHold } from './held-offsets.ts';
import { LastIdLookups, type LastIdLookupsHost } from '../../publishers/diskless/last-id-lookups.ts';
import type { TrackerStats } from '../../tracking/tracking-totals.ts';
import { applyOffsets } from '../pending-offsets.ts';
import { TRACKING_MIN_INTERVAL } from '../tracking-policy.ts';
import type { ConsumerPosition, Duplicate, IdRange, StreamReferences } from '../../tracking/stream-references.ts';
import { Turns } from '../../base/turns.ts';

/** Refusals that nobody has asked for; the oldest is forgotten first. */
const REFUSALS_REMEMBERED = 1_000;

type Call = NonNullable<ReturnType<OffsetCalls['get']>>;

export interface SharedReferencesHost {
  readonly coordinator: OffsetCoordinator & PublisherCoordinator;
  readonly clock: Clock;
  /** Without it, publishers go by what they remember. */
  readonly lastIdLookups?: LastIdLookupsHost;
  /** Offsets are written this often at most; after a rest of that length, sooner. Milliseconds. */
  readonly maxInterval: number;
  /** Calls back after some milliseconds, unless cancelled. */
  readonly later: (milliseconds: number, callback: () => void) => () => void;
  /** A write that nobody waits for has failed, and will be repeated. */
  readonly failed?: (error: unknown) => void;
  /**
   * A publisher's records entered the open slot generation. `previousId`: the id before them, as far as this process
   * knows.
   */
  readonly addPendingId: (
    reference: string,
    previousId: number | undefined,
    publishingId: number,
    offset: number,
    records: number,
  ) => void;
  /** Offsets reach the coordinator only after this, also those of a batch. */
  readonly beforeWrite?: () => Promise<void> | undefined;
  /** What `stats` or `isBuffering` say may have changed. */
  readonly changed?: () => void;
}

/** The offsets that one batch stores on one stream. */
export interface BatchedOffsetsHold {
  /** Resolves once nothing that was stored before the batch can overwrite its offsets. */
  prepare(): Promise<void>;
  /** Only the first call counts. */
  end(isApplied: boolean): void;
}

export class SharedReferences implements StreamReferences {
  readonly #streamId: number;
  #lookups: LastIdLookups | undefined;
  readonly #host: SharedReferencesHost;
  /** Stored and not with the coordinator yet; `undefined` means removed. */
  #pending = new Map<string, number | undefined>();
  /** On their way to the coordinator, which may have them or not. */
  #underWay: ReadonlyMap<string, number | undefined> = new Map();
  /** The calls of the offsets that are pending or under way, and of those that are held. */
  readonly #calls = new Map<string, Call>();
  readonly #heldCalls = new Map<string, Call>();
  /** The coordinator's offsets as last listed, with this process's writes since. */
  #known = new Map<string, number>();
  /** The last lookup of `refresh`, unless it has failed. */
  #refreshed: { readonly at: number; readonly found: Promise<unknown> } | undefined;
  readonly #held = new HeldOffsets();
  /** Calls of `store` whose offset is being checked. */
  readonly #checking = new Set<Promise<unknown>>();
  /** By reference, the last of them. Checks end in any order, and offsets are taken in that of their calls. */
  readonly #lastChecking = new Map<string, Promise<unknown>>();
  #pendingSince = 0;
  readonly #writing = new Turns();
  #writtenAt: number;
  #cancelTimer: (() => void) | undefined;
  /** Why offsets of the last refused write were refused: whoever stores under the same reference is told. */
  readonly #refusals = new Map<string, MillraceError>();
  /** How many wait for a write under a reference. */
  readonly #watched = new Map<string, number>();
  readonly #loading = new Map<string, Promise<void>>();
  readonly #publishers = new Map<string, LastPublished>();
  #conflicts: Map<string, IdRange[]> | undefined;
  #deltas = 0;
  #interval = 0;

  constructor(streamId: number, host: SharedReferencesHost) {
    this.#streamId = streamId;
    this.#host = host;
    this.#writtenAt = host.clock.monotonic() - host.maxInterval;
  }

  get isBuffering(): boolean {
    return this.#pending.size > 0 || !this.#writing.isIdle || this.#refusals.size > 0 || !this.#held.isEmpty;
  }

  async position(reference: string): Promise<ConsumerPosition> {
    if (this.#lastChecking.has(reference)) await Promise.allSettled([this.#lastChecking.get(reference)]);
    const { offsets, firstOffset } = await this.tracked();
    return { offset: offsets.get(reference), firstOffset };
  }

  async tracked(): Promise<TrackedOffsets> {
    // As it is now: what is stored while the coordinator answers may lie beyond the end that it tells.
    const unwritten = this.#unwritten();
    const deltas = this.#deltas;
    const options = { belowStart: true, unwritten: callsOf(unwritten, this.#heldCalls, this.#calls) };
    const { superseded, ...stored } = await this.#host.coordinator.trackedOffsets(this.#streamId, options);
    // The listing may be older than a write that finished meanwhile.
    if (deltas === this.#deltas) this.#known = new Map(stored.offsets);
    this.trimmed(stored.firstOffset);
    const current = new Map(unwritten);
    for (const reference of superseded ?? []) current.delete(reference);
    return { ...stored, offsets: applyOffsets(new Map(stored.offsets), current) };
  }

  async store(
    reference: string,
    offset: number | undefined,
    durable: boolean,
    check?: Promise<unknown>,
  ): Promise<void> {
    const { turn } = this.#held;
    const call = { at: systemClock.monotonic(), isDurable: durable };
    // Watched in the step that takes it: `discard` tells only those who watch.
    const take = (verdict?: unknown): (() => void) | undefined => {
      this.#tell(reference);
      call.isDurable ||= verdict === 'durable' || (offset !== undefined && offset < (this.#latest(reference) ?? 0));
      if (this.#held.keep(reference, offset, turn)) this.#heldCalls.set(reference, call);
      else this.#gather(reference, offset, call);
      if (!call.isDurable) this.#arm();
      this.#host.changed?.();
      return call.isDurable ? this.#watch(reference) : undefined;
    };
    const before = this.#lastChecking.get(reference);
    const ready = before === undefined ? check : Promise.allSettled([before, check]).then(() => check);
    const leave = ready === undefined ? take() : await this.#whileChecking(reference, ready.then(take));
    if (leave === undefined) return;
    try {
      const released = this.#held.released(reference);
      if (released !== undefined) await released;
      await this.#writeNow();
      const refusal = this.#refusals.get(reference);
      if (refusal !== undefined) throw refusal;
    } finally {
      leave();
      this.#host.changed?.();
    }
  }

  refresh<Found>(reference: string, look: () => Promise<Found>): Promise<Found | undefined> | undefined {
    if (this.#isUnwritten(reference) || this.#lastChecking.has(reference)) return undefined;
    const { clock, maxInterval, lastIdLookups } = this.#host;
    return lastIdLookups?.waitLimit.ask(() => {
      const at = clock.monotonic();
      // The offsets that other processes buffer may be as old.
      if (this.#refreshed === undefined || at - this.#refreshed.at >= maxInterval)
        this.#refreshed = { at, found: this.#listBeside(look) };
      return this.#refreshed.found as Promise<Found>;
    });
  }

  async #listBeside<Found>(look: () => Promise<Found>): Promise<Found> {
    const deltas = this.#deltas;
    const [found, { offsets }] = await Promise.all([look(), this.tracked()]).catch((error: unknown) => {
      this.#refreshed = undefined;
      throw error;
    });
    if (deltas === this.#deltas) return found;
    // Either may be the later offset. The higher one can only make a step durable without need.
    for (const [reference, offset] of offsets)
      this.#known.set(reference, Math.max(offset, this.#known.get(reference) ?? 0));
    return found;
  }

  written(): Promise<unknown> | undefined {
    if (this.#checking.size > 0) return Promise.allSettled(this.#checking).then(() => this.#writeNow());
    return this.#pending.size > 0 || !this.#writing.isIdle ? this.#writeNow() : undefined;
  }

  #isUnwritten(reference: string): boolean {
    return this.#pending.has(reference) || this.#underWay.has(reference);
  }

  #latest(reference: string): number | undefined {
    const batched = this.#held.latest(reference);
    if (batched !== undefined) return batched;
    return ([this.#pending, this.#underWay].find((offsets) => offsets.has(reference)) ?? this.#known).get(reference);
  }

  isBatched(reference: string): boolean {
    return this.#held.has(reference);
  }

  #whileChecking<T>(reference: string, taken: Promise<T>): Promise<T> {
    this.#checking.add(taken);
    this.#lastChecking.set(reference, taken);
    return taken.finally(() => {
      this.#checking.delete(taken);
      if (this.#lastChecking.get(reference) === taken) this.#lastChecking.delete(reference);
    });
  }

  /** A batch is to store these offsets, after all that were stored so far and before all to come. */
  hold(offsets: ReadonlyMap<string, number>): BatchedOffsetsHold {
    const hold = this.#held.hold(offsets);
    const checks = [...this.#checking];
    this.#host.changed?.();
    return {
      prepare: async () => {
        await Promise.allSettled(checks);
        await this.#host.beforeWrite?.();
        if (offsets.keys().some((reference) => this.#isUnwritten(reference))) await this.#writeNow();
      },
      end: (isApplied) => this.#release(hold, isApplied),
    };
  }

  #release(hold: OffsetHold, isApplied: boolean): void {
    const later = this.#held.end(hold);
    if (later === undefined) return;
    if (isApplied) {
      // What waited for an earlier batch of the same commit is overtaken.
      for (const reference of hold.offsets.keys()) this.#pending.delete(reference);
      applyOffsets(this.#known, hold.offsets);
      this.#deltas += 1;
    }
    for (const [reference, offset] of later) this.#gather(reference, offset, callIn(reference, this.#heldCalls));
    for (const reference of hold.offsets.keys()) if (!this.#held.has(reference)) this.#heldCalls.delete(reference);
    if (later.size > 0) this.#arm();
    this.#host.changed?.();
  }

  #gather(reference: string, offset: number | undefined, call: Call): void {
    this.#calls.set(reference, call);
    if (this.#pending.size === 0) this.#pendingSince = this.#host.clock.monotonic();
    this.#pending.set(reference, offset);
  }

  /** Oldest first. */
  #unwritten(): [string, number | undefined][] {
    return [...this.#underWay, ...this.#pending, ...this.#held.waiting()];
  }

  /** Writes what has gathered; resolves when it is durable. A stream that was deleted meanwhile has nothing to keep. */
  async flush(): Promise<void> {
    const released = this.#held.released();
    if (released !== undefined) await released;
    await this.#writeNow();
    const refusals = [...this.#refusals.values()];
    for (const reference of this.#refusals.keys()) {
      if (!this.#watched.has(reference)) this.#refusals.delete(reference);
    }
    this.#host.changed?.();
    for (const refusal of refusals) {
      if (refusal.code !== 'ERR_MILLRACE_STREAM_NOT_FOUND') throw refusal;
    }
  }

  /** Rejects when the coordinator could not be reached; refusals are noted by reference. */
  #writeNow(): Promise<void> {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    return this.#writing.take(() => this.#write()).finally(this.#host.changed);
  }

  /**
   * Keeps the refusal of a write under `reference` until all who wait for one have seen it: whoever comes first must
   * not take it away from another, who would believe his offset stored.
   */
  #watch(reference: string): () => void {
    this.#watched.set(reference, (this.#watched.get(reference) ?? 0) + 1);
    return () => {
      const left = (this.#watched.get(reference) ?? 0) - 1;
      if (left > 0) {
        this.#watched.set(reference, left);
        return;
      }
      this.#watched.delete(reference);
      this.#refusals.delete(reference);
    };
  }

  #remember(reference: string, refusal: MillraceError): void {
    this.#refusals.set(reference, refusal);
    if (this.#refusals.size <= REFUSALS_REMEMBERED) return;
    const oldest = [...this.#refusals.keys()].find((known) => !this.#watched.has(known));
    if (oldest !== undefined) this.#refusals.delete(oldest);
  }

  #tell(reference: string): void {
    const refusal = this.#refusals.get(reference);
    if (!this.#watched.has(reference)) this.#refusals.delete(reference);
    if (refusal !== undefined) throw refusal;
  }

  truncate(): void {
    // Streams without a WAL are never truncated.
  }

  ready(reference: string): Promise<void> {
    let loading = this.#loading.get(reference);
    if (loading === undefined) {
      loading = this.#load(reference);
      this.#loading.set(reference, loading);
      loading.catch(() => {
        this.#loading.delete(reference);
      });
    }
    return loading;
  }

  publisher(reference: string): LastPublished | undefined {
    return this.#publishers.get(reference);
  }

  get #lastIds(): LastIdLookups | undefined {
    const { lastIdLookups } = this.#host;
    return (this.#lookups ??= lastIdLookups && new LastIdLookups(this.#streamId, lastIdLookups));
  }

  committed(reference: string): Promise<LastPublished | undefined> | undefined {
    return this.#lastIds?.ask(reference);
  }

  confirm(reference: string, duplicates: readonly Duplicate[], earlier: Promise<unknown>): Promise<void> | undefined {
    return this.#lastIds?.confirm(reference, duplicates, earlier);
  }

  heldBack(reference: string, ids: IdRange, conflict: object): Promise<void> | undefined {
    return this.#lastIds?.heldBack(reference, ids, conflict);
  }

  published(reference: string, publishingId: number, offset: number, records: number = 1): void {
    this.#host.addPendingId(reference, this.#publishers.get(reference)?.publishingId, publishingId, offset, records);
    this.#publishers.set(reference, { publishingId, offset: NaN });
    this.#host.changed?.();
  }

  /** The publisher has reached that id, perhaps through another process. */
  advance(reference: string, lastPublished: LastPublished): void {
    const known = this.#publishers.get(reference);
    if (known !== undefined && known.publishingId <= lastPublished.publishingId)
      this.#publishers.set(reference, lastPublished);
  }

  /** Records of the publisher are refused, and so must be those in flight behind them. `skipped` ascends. */
  noteConflict(reference: string, skipped: readonly number[]): void {
    const gaps = this.#conflicts?.get(reference) ?? [];
    (this.#conflicts ??= new Map()).set(reference, addIds(gaps, skipped));
  }

  conflict(reference: string): readonly IdRange[] | undefined {
    return this.#conflicts?.get(reference);
  }

  forget(reference: string): void {
    this.#conflicts?.delete(reference);
    this.#loading.delete(reference);
    this.#publishers.delete(reference);
    this.#host.changed?.();
  }

  /** Forgets what has not been written; whoever waits for it is told. */
  discard(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    for (const [reference] of [...this.#pending, ...this.#held.waiting()]) {
      if (this.#watched.has(reference)) this.#remember(reference, notWritten(reference));
    }
    this.#pending.clear();
    this.#held.discard();
    this.#host.changed?.();
  }

  /** The log starts at `firstOffset` now. */
  trimmed(firstOffset: number): void {
    for (const reference of crowdedOut(this.#known, firstOffset)) this.#known.delete(reference);
    this.#host.changed?.();
  }

  stats(): TrackerStats {
    const references = applyOffsets(new Map(this.#known), this.#unwritten()).size;
    const counts = { references, publishers: this.#publishers.size, deltas: this.#deltas };
    return { ...counts, interval: this.#interval, snapshots: 0, bytes: 0, share: 0 };
  }

  async #load(reference: string): Promise<void> {
    const lastPublished = await this.#host.coordinator.publisherMark(this.#streamId, reference);
    if (lastPublished === undefined) this.#publishers.delete(reference);
    else this.#publishers.set(reference, lastPublished);
    this.#host.changed?.();
  }

  async #write(): Promise<void> {
    const taken = this.#pending;
    if (taken.size === 0) return;
    this.#pending = new Map();
    this.#underWay = taken;
    const { clock } = this.#host;
    this.#interval = clock.monotonic() - this.#pendingSince;
    try {
      await this.#store(taken);
      this.#deltas += 1;
    } finally {
      this.#underWay = new Map();
      for (const reference of this.#calls.keys()) if (!this.#pending.has(reference)) this.#calls.delete(reference);
      this.#writtenAt = clock.monotonic();
    }
  }

  /** One consumer too many: the others are stored all the same, one by one. */
  async #store(taken: ReadonlyMap<string, number | undefined>): Promise<void> {
    try {
      const before = this.#host.beforeWrite?.();
      if (before !== undefined) await before;
      await this.#host.coordinator.storeOffsets(this.#streamId, taken, callsOf(taken, this.#calls));
      applyOffsets(this.#known, taken);
    } catch (error) {
      if (!isMillraceError(error)) throw error;
      if (error.code === 'ERR_MILLRACE_UNAVAILABLE') {
        this.#restore(taken);
        throw error;
      }
      const [reference] = taken.keys();
      if (taken.size === 1 && reference !== undefined) this.#remember(reference, error);
      else await this.#storeEach(taken);
    }
  }

  async #storeEach(taken: ReadonlyMap<string, number | undefined>): Promise<void> {
    const errors: unknown[] = [];
    for (const entry of taken) {
      await this.#store(new Map([entry])).catch((error: unknown) => {
        errors.push(error);
      });
    }
    if (errors.length > 0) throw errors[0];
  }

  /** What was stored meanwhile is newer. */
  #restore(taken: ReadonlyMap<string, number | undefined>): void {
    this.#pending = new Map([...taken, ...this.#pending]);
    this.#arm();
  }

  #arm(): void {
    if (this.#cancelTimer !== undefined) return;
    const rested = this.#host.clock.monotonic() - this.#writtenAt;
    const wait = Math.max(Math.min(TRACKING_MIN_INTERVAL, this.#host.maxInterval), this.#host.maxInterval - rested);
    this.#cancelTimer = this.#host.later(wait, () => {
      this.#cancelTimer = undefined;
      // What did not arrive is tried again; refusals wait for whoever stores next.
      this.#writeNow().catch((error: unknown) => this.#host.failed?.(error));
    });
  }
}

function callIn(reference: string, ...known: readonly OffsetCalls[]): Call {
  return required(known.find((calls) => calls.has(reference))?.get(reference), 'an unwritten offset has its call');
}

function callsOf(changes: Iterable<readonly [string, unknown]>, ...known: readonly OffsetCalls[]): OffsetCalls {
  return new Map(Array.from(changes, ([reference]) => [reference, callIn(reference, ...known)]));
}

function notWritten(reference: string): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_CLOSED',
    `the offset of ${reference} was not written: the store stopped, or the stream was deleted`,
    { details: { reference } },
  );
}
