/**
 * Applies the retention limits of all streams. It asks the coordinator which streams are due, finds their new log
 * starts, and trims them. Each trim names the epoch and the config from which it was computed, and the coordinator
 * refuses the trim if either has changed.
 *
 * `trimRuns` removes whole runs. It needs only metadata, and is cheap enough to follow every flush of a store that is
 * not shared. `pass` reads segments to trim inside a run. That is needed because a merged run may span weeks, hold a
 * record whose timestamp is so far in the future that the run never expires whole, or be larger than
 * `retention.maxBytes`.
 */
import { messageOf } from '../../base/any-error.ts';
import { required } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import { inSlices, Slicer, visit } from '../../base/slices.ts';
import { Turns } from '../../base/turns.ts';
import { DateMarkers } from '../../compaction/common/date-markers.ts';
import { culpritOf } from '../../compaction/job/resting-inputs.ts';
import { pagesOfStreams } from '../../coordinator/select-streams.ts';
import { type ConfigChanges, watchConfigs } from '../../coordinator/configs.ts';
import { CLOCK_LEAD_MAX } from '../../coordinator/coordinator.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { StreamConfig, StreamDescription } from '../../record/stream-config.ts';
import type { ClockTrust } from './clock-trust.ts';
import { expiredPrefixes, type RecordSource, type RetainedFrom, type StoredPrefix, type Trim } from './retained.ts';
import { SizeTrims } from './size-trims.ts';
import { CompactedSizeTrims } from './compacted-size-trims.ts';
import type { Trimming } from './trimming.ts';
import { trimWholeRuns } from './whole-runs.ts';

/** This many streams are checked concurrently, and their trims share a sync. */
const STREAMS_AT_ONCE = 32;
/** This many emptied streams are deleted together, in one sync or transaction. */
const DELETED_AT_ONCE = 512;
/** The work for one stream: to `select` or `filter` its id in a list, to `delete` it, and to `check` it for a trim. */
const STREAM_WORK = { select: 0.25, filter: 0.5, delete: 10, check: 40 };

export interface RetentionParts extends RecordSource {
  readonly trimming: Trimming;
  readonly clock: Clock;
  /** Reports an error after which the pass goes on. */
  readonly failed: (error: unknown) => void;
  readonly clockTrust: ClockTrust;
  /** Deletes the given empty streams, except any that has had an append in the meantime. */
  readonly deleteEmptied: (streams: readonly StreamDescription[]) => Promise<void>;
}

export class Retention {
  readonly #parts: RetentionParts;
  readonly #sizeTrims: SizeTrims;
  readonly #compactedSizeTrims: CompactedSizeTrims;
  /** Compacted streams are checked one at a time, because each check holds the stream's keys in memory. */
  readonly #compactedTurns = new Turns();
  readonly #clock: Clock;
  /** A stream *rests* after a check of its records' ages. This maps its id to the monotonic time of its next check. */
  readonly #restsUntil = new Map<number, number>();
  /** The causes of failure in this pass. An outage or a bad segment is reported once, however many streams meet it. */
  readonly #causes = new Set<unknown>();
  readonly #configChanges: () => Promise<ConfigChanges>;
  /** The streams whose config has changed since the previous pass. */
  #reconfigured: ConfigChanges['changed'] = 'all';
  /** The call of `trimRuns` that is queued and has not started yet. Further calls share it. */
  #requested: Promise<void> | undefined;

  /**
   * Retention puts into `overfull` the ids of the streams that need key compaction to get within `maxBytes`, except
   * those with `keyCompaction.minLag`. Compaction reads that set.
   */
  constructor(parts: RetentionParts, overfull: Set<number> = new Set()) {
    this.#parts = parts;
    this.#clock = parts.clock;
    this.#configChanges = watchConfigs(parts.coordinator);
    this.#sizeTrims = new SizeTrims(parts);
    this.#compactedSizeTrims = new CompactedSizeTrims(parts, this.#clock, overfull);
  }

  /** Removes the whole runs that the streams no longer keep. */
  trimRuns(): Promise<void> {
    const { coordinator, trimming } = this.#parts;
    this.#requested ??= trimming.alone(async () => {
      this.#requested = undefined;
      await trimming.finishTrims();
      await coordinator.correctClock();
      const due = await coordinator.dueStreams('runs');
      const now = await this.#now(due);
      for await (const page of pagesOfStreams(coordinator, due))
        await trimWholeRuns(coordinator, page, now, (trim) => trimming.trimUnlessChanged(trim));
    });
    return this.#requested;
  }

  /**
   * Trims inside runs by age and then by size, and deletes the streams with `retention.deleteWhenEmpty` whose records
   * have all expired. With `all`, it checks the ages even of streams that were checked recently. If `onlyCompacted` is
   * given, compacted streams that are not in that set get no check of their size.
   */
  async pass(all: boolean, onlyCompacted?: ReadonlySet<number>, signal?: AbortSignal): Promise<unknown> {
    this.#causes.clear();
    return this.#byAge(all)
      .finally(() => this.#bySize(onlyCompacted))
      .finally(() => this.#deleteEmptied(signal));
  }

  /**
   * Returns the time against which the ages of the `due` streams' records are measured. It is the earlier of the
   * coordinator's time and this process's, so one clock that is ahead expires nothing early. For ten minutes after the
   * process's clock has jumped, it is `-Infinity`, so nothing counts as old. `retention.maxBytes` still applies then.
   */
  async #now(due: readonly number[]): Promise<number> {
    const { coordinator, clockTrust } = this.#parts;
    const now = due.length === 0 ? -Infinity : Math.min(await coordinator.coordinatorTime(), this.#clock.now());
    // The clock is checked even when nothing is due, because the ten minutes start only when a check notices the jump.
    return clockTrust.check() ? now : -Infinity;
  }

  async #deleteEmptied(signal: AbortSignal | undefined): Promise<void> {
    const { coordinator, clockTrust, deleteEmptied } = this.#parts;
    const slicer = new Slicer();
    for await (const page of pagesOfStreams(coordinator, await coordinator.emptiedStreams())) {
      for (let from = 0; from < page.length; from += DELETED_AT_ONCE) {
        if (signal?.aborted === true || !clockTrust.check()) return;
        await deleteEmptied(page.slice(from, from + DELETED_AT_ONCE));
        await slicer.spend(STREAM_WORK.delete * DELETED_AT_ONCE);
      }
    }
  }

  async #bySize(onlyCompacted: ReadonlySet<number> | undefined): Promise<void> {
    const due = new Map((await this.#sizeTrims.due()).map((stream) => [stream.streamId, stream]));
    const streamIds = new Set(due.keys());
    this.#compactedSizeTrims.keepOnly(streamIds);
    const changed = this.#reconfigured;
    await inSlices(
      visit(due, STREAM_WORK.filter, ([streamId, size]) => {
        if (changed !== 'all' && !changed.has(streamId) && this.#compactedSizeTrims.rests(streamId, size))
          streamIds.delete(streamId);
      }),
    );
    await this.#inGroups([...streamIds], async (streams) => {
      const others = streams.filter(({ config }) => config.cleanup !== 'compact');
      for (const { streamId } of others) this.#compactedSizeTrims.forget(streamId);
      await this.#trim(others, ({ streamId, config }, trimTo) =>
        this.#sizeTrims.find(required(due.get(streamId), 'it is due'), config).then(trimTo),
      );
      const compacted = streams.filter(
        ({ streamId, config }) =>
          config.cleanup === 'compact' && 'maxBytes' in config.retention && onlyCompacted?.has(streamId) !== false,
      );
      await this.#trim(compacted, (stream, trimTo) =>
        this.#compactedTurns.take(() => this.#compactedSizeTrims.find(stream)).then(trimTo),
      );
    });
  }

  async #inGroups(streamIds: number[], work: (streams: StreamDescription[]) => Promise<unknown>): Promise<void> {
    const slicer = new Slicer();
    for await (const page of pagesOfStreams(this.#parts.coordinator, streamIds)) {
      for (let from = 0; from < page.length; from += STREAMS_AT_ONCE) {
        await work(page.slice(from, from + STREAMS_AT_ONCE));
        await slicer.spend(STREAM_WORK.check * STREAMS_AT_ONCE);
      }
    }
  }

  async #byAge(all: boolean): Promise<unknown> {
    const monotonic = this.#clock.monotonic();
    const expiring = await this.#expiring();
    await this.#endRests(expiring, monotonic);
    const due: number[] = [];
    const addIfDue = (streamId: number): unknown => (all || !this.#restsUntil.has(streamId)) && due.push(streamId);
    await inSlices(visit(expiring, STREAM_WORK.select, addIfDue));
    const now = await this.#now(due);
    if (now === -Infinity && due.length > 0) return 'skipped';
    await this.#inGroups(due, async (streams) => {
      for (const { streamId, config } of await this.#expire(streams, now)) {
        this.#restsUntil.set(streamId, monotonic + periodOf(config));
      }
    });
    return undefined;
  }

  /**
   * Returns the ids of the streams that may have expired records. A run with timestamps in the future does not stop
   * expiry: it can be removed together with expired records that follow it. So the coordinator, which normally selects
   * the streams, judges each by its first run that is not in the future. But if the coordinator's clock is ahead, it
   * takes such a run for a recent one, and looks no further. So if it is over a minute ahead of this process's clock,
   * every stream with a `maxAge` is returned.
   */
  async #expiring(): Promise<number[]> {
    const { coordinator } = this.#parts;
    const lead = (await coordinator.coordinatorTime()) - this.#clock.now();
    if (lead <= CLOCK_LEAD_MAX) return coordinator.dueStreams('records');
    const configured = await coordinator.streams({ configured: true });
    return configured.flatMap(({ streamId, config }) => (config.retention.maxAge === undefined ? [] : [streamId]));
  }

  /**
   * Ends the rests whose time is over. A stream's rest also ends once the coordinator no longer lists it as expiring,
   * and when its config changes, because the new config may ask for more frequent checks.
   */
  async #endRests(expiring: readonly number[], monotonic: number): Promise<void> {
    const { changed } = await this.#configChanges();
    this.#reconfigured = changed;
    const kept = new Set<number>();
    if (changed !== 'all')
      await inSlices(visit(expiring, STREAM_WORK.filter, (streamId) => changed.has(streamId) || kept.add(streamId)));
    await inSlices(
      visit(this.#restsUntil, STREAM_WORK.filter, ([streamId, until]) => {
        if (until <= monotonic || !kept.has(streamId)) this.#restsUntil.delete(streamId);
      }),
    );
  }

  #expire(streams: readonly StreamDescription[], now: number): Promise<StreamDescription[]> {
    const dates = new DateMarkers(this.#parts.coordinator);
    return this.#trim(streams, async ({ streamId, config }, trimTo) => {
      const cutoff = now - (config.retention.maxAge ?? Infinity);
      let young: StoredPrefix | undefined;
      let start: RetainedFrom | undefined;
      // The trim is made only if the whole search succeeds. A trim up to a corrupt chunk would leave dead data in that
      // segment. Compaction would try to rewrite the segment and fail at the chunk, and `compact()` would reject.
      for await (const prefix of expiredPrefixes(this.#parts, streamId, cutoff, now, (held) => (young = held)))
        start = prefix;
      trimTo(start);
      if (young !== undefined) await dates.ensure({ streamId, config }, young.epoch, young.endOffset, this.#clock);
    });
  }

  /**
   * Calls `look` for each stream, and makes the trims that it asks for. Errors are reported instead of thrown, so that
   * one unreadable segment does not stop the other streams. Returns the streams for which `look` succeeded and the
   * trim, if any, was made.
   */
  async #trim(
    streams: readonly StreamDescription[],
    look: (stream: StreamDescription, trimTo: (start: RetainedFrom | undefined) => void) => Promise<void>,
  ): Promise<StreamDescription[]> {
    const errors: unknown[] = [];
    const failed = (error: unknown): void => void errors.push(error);
    const finished = new Set<StreamDescription>();
    const trims: Trim[] = [];
    await Promise.all(
      streams.map((stream) =>
        look(stream, (start) => start && trims.push({ ...start, stream })).then(() => finished.add(stream), failed),
      ),
    );
    const { trimming } = this.#parts;
    const trim = async (wanted: Trim): Promise<void> => {
      if (!(await trimming.trimUnlessChanged(wanted).catch(failed))) finished.delete(wanted.stream);
    };
    if (trims.length > 0) await trimming.alone(() => Promise.all(trims.map(trim)));
    for (const error of errors) await this.#report(error);
    return [...finished];
  }

  /**
   * Reports an error, unless this pass has already met its cause, or it only means that the stream was deleted or the
   * object was replaced in the meantime.
   */
  async #report(error: unknown): Promise<void> {
    if (isMillraceError(error, 'ERR_MILLRACE_STREAM_NOT_FOUND')) return;
    const key = culpritOf(error);
    const cause = isMillraceError(error) && error.retryable ? error.code : (key ?? messageOf(error));
    if (this.#causes.has(cause)) return;
    this.#causes.add(cause);
    const isMissing = isMillraceError(error, 'ERR_MILLRACE_OBJECT_NOT_FOUND') && typeof key === 'string';
    if (!isMissing || (await this.#parts.coordinator.classifyKeys([key]))[0] === 'committed') this.#parts.failed(error);
  }
}

/**
 * Returns how long a stream rests between two checks of its records' ages. Each check may read a chunk and write to the
 * coordinator, so checks are rare, at the price that expired records stay for a fraction of `maxAge` or of the deletion
 * deadline.
 */
function periodOf({ retention, deletionDeadline = Infinity }: StreamConfig): number {
  return Math.min((retention.maxAge ?? Infinity) / 8, deletionDeadline / 4);
}
