/**
 * The tracker of one stream in a store without a WAL. The coordinator keeps the offsets and last ids for all processes
 * that share the store, and this class buffers the latest offset of each consumer. A publisher's last id advances with
 * the commit of its records, and only if the coordinator still has the id that this process expected. If not, another
 * process has published under the same name, which is a *conflict*.
 *
 * A buffered offset may reach the coordinator seconds after its call, and after a newer offset from another process. So
 * each write carries the time of the call, which PostgreSQL converts to its own clock, and the later call wins
 * (`consumer_stamps` in docs/internals/formats/postgres.md). These designs were rejected:
 *
 * - Writing each offset at once would make every `storeOffset` a transaction, and let it fail in an outage.
 * - Letting the higher offset win would undo steps back.
 * - Comparing with the value that this process last saw would reveal that another process has written, but not whether
 *   before the call or after it.
 *
 * A *refusal* is an error with which the coordinator rejects an offset, as for too many consumers. The call that stored
 * the offset may have resolved long before, so the refusal is kept for the consumer's next call or for `flush`.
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

/** The most refusals that are kept for later calls. Beyond that, the oldest one that no call waits for is dropped. */
const REFUSALS_REMEMBERED = 1_000;

/** When `store` was called for an offset, and whether the caller waits until the offset is durable. */
type Call = NonNullable<ReturnType<OffsetCalls['get']>>;

export interface SharedReferencesHost {
  readonly coordinator: OffsetCoordinator & PublisherCoordinator;
  readonly clock: Clock;
  /**
   * What the tracker needs to ask the coordinator for current last ids. Without it, publishers rely on the ids in
   * memory.
   */
  readonly lastIdLookups?: LastIdLookupsHost;
  /**
   * The milliseconds from one write of offsets to the next background write. If the last write is already that long
   * ago, a new offset waits at most `TRACKING_MIN_INTERVAL`.
   */
  readonly maxInterval: number;
  /** Calls `callback` after the delay. Returns a function that cancels the timer. */
  readonly later: (milliseconds: number, callback: () => void) => () => void;
  /** Reports the failure of a background write. After an outage, the tracker repeats the write. */
  readonly failed?: (error: unknown) => void;
  /**
   * Called when a publisher's records have entered the open slot generation, so that its commit advances the
   * publisher's last id. `previousId` is the last id before these records, as far as this process knows.
   */
  readonly addPendingId: (
    reference: string,
    previousId: number | undefined,
    publishingId: number,
    offset: number,
    records: number,
  ) => void;
  /** The tracker awaits this before any offsets go to the coordinator, including those of a batch. */
  readonly beforeWrite?: () => Promise<void> | undefined;
  /** Tells the host that the result of `stats` or `isBuffering` may have changed. */
  readonly changed?: () => void;
}

/** Keeps the offsets that one batch stores on one stream in call order with the stream's other offsets. */
export interface BatchedOffsetsHold {
  /** Resolves once nothing that was stored before the batch can overwrite its offsets. */
  prepare(): Promise<void>;
  /** Releases the offsets that waited for the batch. Calls after the first do nothing. */
  end(isApplied: boolean): void;
}

export class SharedReferences implements StreamReferences {
  readonly #streamId: number;
  #lookups: LastIdLookups | undefined;
  readonly #host: SharedReferencesHost;
  /** The buffered offsets. A value of `undefined` means that the consumer was deleted. */
  #pending = new Map<string, number | undefined>();
  /** The offsets of the write in progress. The coordinator may or may not have applied them yet. */
  #underWay: ReadonlyMap<string, number | undefined> = new Map();
  /**
   * The call that stored each offset in `#pending` or `#underWay`. `#heldCalls` has the same for the offsets in
   * `#held`.
   */
  readonly #calls = new Map<string, Call>();
  readonly #heldCalls = new Map<string, Call>();
  /** The coordinator's offsets as last listed, with this process's writes since. */
  #known = new Map<string, number>();
  /**
   * When `refresh` last listed the coordinator's offsets, to update `#known`, and the result of the caller's `look`,
   * which ran at the same time. A failed attempt is not kept.
   */
  #refreshed: { readonly at: number; readonly found: Promise<unknown> } | undefined;
  readonly #held = new HeldOffsets();
  /** Calls of `store` that wait for their `check`, such as whether the offset lies within the stream. */
  readonly #checking = new Set<Promise<unknown>>();
  /**
   * Each consumer's latest call in `#checking`. Checks finish in any order, so each call waits for the one before it to
   * keep the offsets in call order.
   */
  readonly #lastChecking = new Map<string, Promise<unknown>>();
  #pendingSince = 0;
  readonly #writing = new Turns();
  #writtenAt: number;
  #cancelTimer: (() => void) | undefined;
  /**
   * The refusals that have not been reported yet, by reference. The next `store` for that consumer throws its refusal.
   */
  readonly #refusals = new Map<string, MillraceError>();
  /** The number of calls that are waiting for their offset to become durable, by reference. */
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
    // Copy the unwritten offsets before the query. An offset that is stored during the query may lie beyond the end of
    // the stream that the query returns.
    const unwritten = this.#unwritten();
    const deltas = this.#deltas;
    const options = { belowStart: true, unwritten: callsOf(unwritten, this.#heldCalls, this.#calls) };
    const { superseded, ...stored } = await this.#host.coordinator.trackedOffsets(this.#streamId, options);
    // Keep `#known` if a write finished during the query, because the listing may not include that write.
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
    // `take` buffers the offset and calls `#watch` in one synchronous step. If `discard` ran between the two, it would
    // drop the offset without making this call reject.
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
      // A listing of the coordinator's offsets, which lets `store` recognise a step back, is reused for `maxInterval`.
      // A newer one would not be exact either, because other processes buffer their offsets for just as long.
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
    // A write finished during the listing, so either the listed or the known offset may be the newer one. Keep the
    // higher: at worst, a step forward is then mistaken for a step back and written at once.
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

  /**
   * Reserves a batch's place in the call order: its offsets apply after all offsets that were stored so far, and before
   * all later ones.
   */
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
      // Drop these consumers' buffered offsets. `prepare` wrote the earlier ones and later ones are still held, so
      // these had waited for an earlier batch that the same flush committed. They are older than this batch's offsets.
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

  /** Returns the changes that the coordinator may not have yet, oldest first. */
  #unwritten(): [string, number | undefined][] {
    return [...this.#underWay, ...this.#pending, ...this.#held.waiting()];
  }

  /**
   * Writes the buffered offsets, and resolves when they are durable. Rejects with a refusal that has not been reported,
   * except that of a deleted stream, whose offsets no longer matter.
   */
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

  /**
   * Writes the buffer. Rejects if the coordinator cannot be reached. A refusal does not reject, but goes into
   * `#refusals`.
   */
  #writeNow(): Promise<void> {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    return this.#writing.take(() => this.#write()).finally(this.#host.changed);
  }

  /**
   * Registers a call that waits for the consumer's offset to be written, and returns a function that unregisters it. A
   * refusal is kept until every such call has seen it. If the first call removed the refusal, the others would report
   * success.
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

  /**
   * Records that the publisher has committed this id, perhaps in another process. Does nothing if memory holds a higher
   * id for the publisher, or none.
   */
  advance(reference: string, lastPublished: LastPublished): void {
    const known = this.#publishers.get(reference);
    if (known !== undefined && known.publishingId <= lastPublished.publishingId)
      this.#publishers.set(reference, lastPublished);
  }

  /**
   * Records a conflict: the coordinator refused some of the publisher's records, so its later records that are still in
   * flight must be refused too, or their higher ids would make a retry of the refused ones look like duplicates.
   * `skipped` lists, in ascending order, the ids that the other process used for other records or skipped.
   */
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

  /** Drops the buffered offsets without writing them. Calls that wait for one of them reject. */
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

  /**
   * Called with the current log start. Drops from `#known` the consumers that the coordinator evicts when there are too
   * many.
   */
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

  /**
   * Writes the offsets in one call. If the coordinator refuses it, as for one consumer too many, each offset is written
   * separately, so that only those at fault are lost.
   */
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

  /**
   * Puts the offsets of a failed write back into the buffer. Offsets that were stored in the meantime are newer, and
   * win.
   */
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
      // After an outage, `#restore` schedules another attempt. A refusal is kept for the consumer's next `store`.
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
