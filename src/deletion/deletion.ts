/**
 * Removes the data that a store no longer keeps. Segments are immutable and shared by streams, so that takes three
 * steps. Retention trims a stream in the coordinator. Compaction rewrites objects without their dead data. An object
 * that is replaced, or has no live run left, becomes *garbage*, which is deleted after its grace period. A stream's
 * *deletion deadline* limits how long its removed records may stay on any disk, and shortens the waits between these
 * steps, including the grace period, as far as it needs to.
 *
 * `retention/` finds and commits trims, the *collector* in `garbage/` deletes objects, and `wal/` flushes and erases
 * the WAL. `Deletion` is the schedule. It runs three background tasks, and two passes of one task never overlap:
 *
 * - `housekeeping` trims whole runs, and deletes the garbage that is due. It ends the expired *leases* of compaction
 *   jobs on their inputs, and the expired *reservations* of keys for new objects. At first, and then once an hour, it
 *   *sweeps*: it deletes the temporary files and partial uploads of killed processes. One such pass is a *round*.
 * - `expiry` trims inside runs, by age (`retention.maxAge`) and then by size (`retention.maxBytes`). It deletes the
 *   *emptied* streams: those with `retention.deleteWhenEmpty` whose records have all expired. It also *repairs* the
 *   internal streams in which `millrace/consume` keeps its state and copies of failed records: it deletes those whose
 *   source stream is gone, and erases the copies that a deletion deadline forbids.
 * - `space` compacts to free a full disk, and resizes the *reserve*, the disk space that is set aside for doing so.
 *
 * The order of events is:
 *
 * - After a flush commits: trim whole runs, unless the store is shared. Whenever a commit makes garbage, the collector
 *   also checks whether too much of it is waiting, unless the store is shared or its user has set the grace period.
 * - On the timer: each task runs every 10 s. A short deletion deadline makes housekeeping run more often.
 * - In `compact()`: flush and erase the WAL (`Store` does that first), housekeeping, expiry, free space, move the
 *   coordinator's *journals* (its lists of the records that were lately added to feeds) to segments, compact,
 *   housekeeping again, and resize the reserve.
 * - At close: free space, trim whole runs, expiry, compact, resize the reserve, and last housekeeping. The second to
 *   fourth steps are skipped if compaction is disabled or the writer has failed.
 *
 * Invariants: the coordinator refuses a trim of retention if the stream's epoch or config has changed since the trim
 * was computed. The coordinator forgets an object only once the object store has confirmed the deletion. Ages are
 * measured by the earlier of the coordinator's clock and the process's, so no record expires early if just one is
 * ahead.
 *
 * Terms:
 * - A *compacted* stream has `cleanup: 'compact'`, so key compaction drops its *replaced* values.
 * - The *writer* is the part of a store that appends and flushes.
 * - Copies of a store, such as one restored from a backup, may use the same *location* in an object store. One of them
 *   is its *owner*. The others delete only objects that they have written themselves.
 * - A *frame* holds consecutive records of one stream in the ring, and a *slot generation* is one use of a slot.
 * - Long loops let the event loop run after each *slice* of work. `_WORK` constants estimate that work in microseconds.
 */
import type { Background, Task } from '../base/background.ts';
import type { ChangeGate } from '../base/change-gate.ts';
import type { SteadyTime } from '../base/clock.ts';
import type { CompactionAgent, CompactRequest, CompactSummary } from '../compaction/agent.ts';
import type { Room } from '../compaction/plan/plan-share.ts';
import { isMillraceError, type MillraceError } from '../errors/millrace-error.ts';
import { isDiskFull } from '../errors/write-failure.ts';
import type { JournalMoves } from '../feeds/index/journal-moves.ts';
import { MIB } from '../limits/limits.ts';
import type { ObjectStore } from '../object/object-store.ts';
import type { Occasion, RepairHost } from '../offsets/consume/consumer-states.ts';
import { type Collector, type CollectorCounters, DELETE_AT_ONCE } from './garbage/collector.ts';
import { DEADLINE_SHARE } from './garbage/garbage-plan.ts';
import { isSweepRefused, unfinishedBefore } from './garbage/unfinished.ts';
import { Retention, type RetentionParts } from './retention/retention.ts';

/** The tasks run on a timer, and not only after writes, because the records of idle streams age too. */
const INTERVAL = 10_000;
/** Housekeeping runs no more often than this, however short a deletion deadline is. */
const INTERVAL_MIN = 100;
/** Sweeps are rare because each lists all unfinished objects. */
const SWEEP_INTERVAL = 3_600_000;
/** Opening waits this long for the repair of consumers, and closing for the last expiry and compaction. */
const CATCH_UP_TIME = 5_000;
/** After that, closing waits this long for the cancelled compaction jobs to end. */
const GIVE_UP_TIME = 1_000;
/** Closing waits this long for the last round of housekeeping. */
const LAST_ROUND_TIME = 2_000;
/**
 * The last round deletes only this many objects at a time, so that the coordinator has recorded the deletions when
 * `LAST_ROUND_TIME` is up.
 */
const DELETE_AT_CLOSE = 100;
/** Closing grows the reserve by up to this much, because the `space` task never runs in short-lived processes. */
const RESERVE_STEP_BYTES: number = 4 * MIB;

export interface HousekeepingCounters extends CollectorCounters {
  /** Failures of retention and deletion. */
  failures: number;
  /** When the last round without a failure ended, in milliseconds since the epoch. */
  lastSuccessAt: number | undefined;
  /** Only in a shared store: the milliseconds for which garbage stays, unless a deletion deadline shortens them. */
  deleteGrace?: number | undefined;
}

export interface DeletionParts extends Omit<RetentionParts, 'clock' | 'failed'> {
  readonly background: Background;
  readonly objects: ObjectStore;
  readonly time: SteadyTime;
  readonly collector: Collector;
  /** Whether other processes write to the store too. */
  readonly shared: boolean;
  readonly writer?: { readonly flush: { readonly grown: Set<number> }; onCommitted: () => void } | undefined;
  readonly consumers: { readonly areKnown: boolean; repair(occasion: Occasion, host: RepairHost): Promise<void> };
  readonly replica?: { readonly isStandby: boolean; readonly gate: ChangeGate } | undefined;
  readonly room: Room;
  readonly compaction: CompactionAgent;
  readonly journals?: JournalMoves | undefined;
}

export class Deletion {
  readonly #parts: DeletionParts;
  readonly #retention: Retention;
  readonly #expiry: Task;
  readonly #housekeeping: Task;
  readonly #space: Task;
  #housekeepingInterval: number | undefined;
  /** The coordinator's time at the last sweep. */
  #sweptAt = -Infinity;

  constructor(parts: DeletionParts) {
    const { background, collector, compaction } = parts;
    this.#parts = parts;
    this.#expiry = background.task('expiry');
    this.#housekeeping = background.task('housekeeping');
    this.#space = background.task('space');
    const { failed } = this.#expiry;
    this.#retention = new Retention({ ...parts, clock: background.clock, failed }, compaction.overfull);
    collector.onFailure = (error) => {
      // Keeping objects that another copy of the store may need is not a failure. `keptBytes` reports it instead.
      if (!isMillraceError(error, 'ERR_MILLRACE_NOT_OWNER')) this.#housekeeping.failed(error, 'deletion');
      else background.announcer?.tell('error', () => ({ where: 'deletion' as const, error }));
    };
  }

  get counters(): HousekeepingCounters {
    const { failures, lastSuccessAt } = this.#housekeeping.stats;
    const { collector, shared } = this.#parts;
    const counters = { ...collector.counters, failures: failures + this.#expiry.stats.failures, lastSuccessAt };
    return shared ? { ...counters, deleteGrace: collector.grace } : counters;
  }

  /** Sets up what runs after a commit and on the timer. */
  start(compactInBackground: boolean): void {
    const { collector, compaction, journals, room, shared, writer } = this.#parts;
    let requested: Promise<void> | undefined;
    // A shared store trims whole runs only in housekeeping. Checking all streams at every commit of every process costs
    // too much.
    if (writer !== undefined && !shared) {
      writer.onCommitted = () => {
        const trims = this.#retention.trimRuns();
        // Several commits may share one promise, whose failure counts once. The next round tries the trims again.
        if (trims !== requested) trims.catch(this.#housekeeping.failed);
        requested = trims;
      };
    }
    collector.onDeadline = () => this.#scheduleHousekeeping();
    this.#scheduleHousekeeping();
    collector.survey().catch(this.#housekeeping.failed);
    journals?.start();
    this.#expiry.every(INTERVAL, (signal) => this.#expire(false, signal));
    this.#space.every(INTERVAL, async (signal) => {
      await compaction.reclaim(room).catch(this.#space.failed);
      if (!signal.aborted) await room.adjustReserve();
    });
    if (compactInBackground) compaction.start();
  }

  /**
   * Repairs the streams of `millrace/consume` as the store opens. A short-lived process ends before `expiry` runs on
   * its timer, and the repair cannot wait for the close, when those streams can no longer be read or trimmed.
   */
  async repairConsumers(): Promise<void> {
    const { background, consumers } = this.#parts;
    if (consumers.areKnown)
      await background.finish(() => this.#repair('opening').catch(this.#expiry.failed), CATCH_UP_TIME);
  }

  /** Does all the work that is due, for `store.compact()`. */
  async compact(request: CompactRequest): Promise<CompactSummary> {
    const { compaction, journals, room } = this.#parts;
    await this.keepHouse();
    await this.#expiry.run(() => this.#expire(true));
    const reclaimed = await compaction.reclaim(room, undefined, request);
    // Compaction runs even if the journals cannot be moved. `request` may even be `null` here, because only
    // `compaction.compact` validates it.
    const [moved] = await Promise.allSettled([journals?.moveAll((request as CompactRequest | null)?.signal)]);
    const summary = await compaction.compact(request, reclaimed);
    await this.keepHouse();
    await room.adjustReserve();
    if (moved.status === 'rejected') throw moved.reason;
    return summary;
  }

  /** Runs a round of housekeeping now. Garbage whose grace period a deletion deadline shortens is deleted at once. */
  keepHouse(): Promise<void> {
    return this.#housekeeping.run(() => this.#round(DELETE_AT_ONCE, true));
  }

  /**
   * The first step of closing. It works on what is due for a limited time, because a store whose processes all end
   * before the timer fires would otherwise never erase or merge anything. `writerEnd` says why the writer stopped.
   */
  async stopCompaction(writerEnd: MillraceError | undefined): Promise<void> {
    const { background, compaction, room } = this.#parts;
    this.#expiry.stop();
    this.#space.stop();
    await compaction.stop();
    const isClosed = writerEnd?.code === 'ERR_MILLRACE_CLOSED';
    const lastPasses = async (late: AbortSignal): Promise<void> => {
      if (isClosed || isDiskFull(writerEnd)) await compaction.reclaim(room, late).catch(this.#space.failed);
      if (!isClosed || !compaction.isEnabled) return;
      await this.#expiry.attempt(() => this.#retention.trimRuns().then(() => this.#expire(false, late, true)));
      await compaction.catchUp(late);
    };
    await background.finish(lastPasses, CATCH_UP_TIME, GIVE_UP_TIME);
    await room.adjustReserve(RESERVE_STEP_BYTES).catch(this.#space.failed);
  }

  /**
   * The second step of closing. It runs a last round, so that short processes delete garbage too. The caller passes
   * false for `withLast` if the writer has failed, because a failed disk must be left alone.
   */
  async stopHousekeeping(withLast: boolean): Promise<void> {
    const { background, collector, journals, shared, trimming } = this.#parts;
    this.#housekeeping.stop();
    if (!shared) collector.close();
    const lastRound = async (late: AbortSignal): Promise<void> => {
      await this.#housekeeping.attempt(async () => withLast && this.#round(DELETE_AT_CLOSE, true, late));
      // The last commits may have started trims or deletions, which must end before the coordinator closes.
      await trimming.exclusively(() => Promise.resolve());
      await collector.hold();
    };
    await Promise.all([background.finish(lastRound, LAST_ROUND_TIME), journals?.stop(withLast)]);
  }

  #scheduleHousekeeping(): void {
    const { deadline } = this.#parts.collector;
    const interval = Math.max(INTERVAL_MIN, Math.min(INTERVAL, Math.floor(deadline * DEADLINE_SHARE)));
    if (interval === this.#housekeepingInterval) return;
    this.#housekeeping.every(interval, (signal) => this.#round(DELETE_AT_ONCE, false, signal));
    this.#housekeepingInterval = interval;
  }

  async #round(atOnce: number, hurried: boolean, over?: AbortSignal): Promise<void> {
    const { coordinator, collector } = this.#parts;
    const trimmed = this.#retention.trimRuns().then(() => coordinator.expire());
    await trimmed.catch(this.#housekeeping.failed);
    // Garbage is deleted even if the trims failed. On a full disk, only deleting it makes room to record the trims.
    while (over?.aborted !== true) if ((await collector.collect(atOnce, hurried)) < atOnce) break;
    await trimmed;
    await this.#sweep();
  }

  /** Deletes the temporary files and parts of uploads that killed processes have left. */
  async #sweep(): Promise<void> {
    const { coordinator, objects, time, shared } = this.#parts;
    const now = await coordinator.coordinatorTime();
    // The difference is negative after a clock that was ahead has been corrected.
    if (Math.abs(now - this.#sweptAt) < SWEEP_INTERVAL) return;
    this.#sweptAt = now;
    const isGone = async (key: string): Promise<boolean> => (await coordinator.classifyKeys([key]))[0] === 'gone';
    await objects
      .removeUnfinished(unfinishedBefore(now, time), false, shared ? isGone : undefined)
      .catch((error: unknown) => isSweepRefused(error) || this.#housekeeping.failed(error));
  }

  #expire(all: boolean, signal?: AbortSignal, isLast = false): Promise<unknown> {
    const grown = this.#parts.writer?.flush.grown;
    // Checking the size of a compacted stream means reading it. To close quickly, the last pass checks only the
    // compacted streams to which this process has flushed records since the previous pass.
    const onlyCompacted = isLast ? new Set(grown) : undefined;
    grown?.clear();
    return this.#retention.pass(all, onlyCompacted, signal).finally(() => this.#repair(all ? 'request' : 'round'));
  }

  #repair(occasion: Occasion): Promise<void> {
    const { consumers, replica } = this.#parts;
    return consumers.repair(occasion, {
      failed: this.#expiry.failed,
      edit: async (change) => {
        // Several stores may be open with the same replica, but only one writes to it. Any other is a *standby*, whose
        // first change takes the replica over and stops the store that had it. A repair is such a change, so a standby
        // puts it off until its user has made one.
        if (replica?.isStandby !== true) await change();
        else void new Promise<void>((resolve) => replica.gate.whenOpened(resolve)).then(change);
      },
    });
  }
}
