/**
 * Applies the retention of all streams. It asks which are due, finds their new first offsets, and trims.
 * Each trim names the epoch and the config that it was judged by, and the coordinator refuses it if either has changed.
 *
 * `trimRuns` removes whole runs, and is cheap enough to follow every commit. `pass` reads segments: a merged run may
 * span weeks, hold a record from the far future, or be larger than `retention.maxBytes`.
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

/** Streams that are looked at side by side, and whose trims share a sync. */
const STREAMS_AT_ONCE = 32;
/** Streams whose deletions share a sync or a transaction. */
const DELETED_AT_ONCE = 512;
/** The work for each stream that is selected or filtered by its id, deleted, or checked for a trim. */
const STREAM_WORK = { select: 0.25, filter: 0.5, delete: 10, check: 40 };

export interface RetentionParts extends RecordSource {
  readonly trimming: Trimming;
  readonly clock: Clock;
  readonly failed: (error: unknown) => void;
  readonly clockTrust: ClockTrust;
  /** Deletes those that nothing was appended to meanwhile. */
  readonly deleteEmptied: (streams: readonly StreamDescription[]) => Promise<void>;
}

export class Retention {
  readonly #parts: RetentionParts;
  readonly #sizeTrims: SizeTrims;
  readonly #compactedSizeTrims: CompactedSizeTrims;
  /** Each look at a compacted stream holds keys in memory. */
  readonly #compactedTurns = new Turns();
  readonly #clock: Clock;
  /** Of the streams that were looked at lately, the monotonic time of their next turn. */
  readonly #restsUntil = new Map<number, number>();
  /** What has failed in this pass. An outage or a bad segment is one failure, however many streams meet it. */
  readonly #causes = new Set<unknown>();
  readonly #configChanges: () => Promise<ConfigChanges>;
  /** Since the pass before this one. */
  #reconfigured: ConfigChanges['changed'] = 'all';
  /** The `trimRuns` that has not started yet: further requests join it. */
  #requested: Promise<void> | undefined;

  /** `overfull` is as in `CompactedSizeTrims`. */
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
   * Trims inside the runs of the streams whose turn it is, or of `all`, and deletes the emptied streams. With
   * `onlyCompacted`, it reads no other compacted stream for its size.
   */
  async pass(all: boolean, onlyCompacted?: ReadonlySet<number>, signal?: AbortSignal): Promise<unknown> {
    this.#causes.clear();
    return this.#byAge(all)
      .finally(() => this.#bySize(onlyCompacted))
      .finally(() => this.#deleteEmptied(signal));
  }

  /**
   * The time by which the records of the `due` streams are judged. It is the earlier of the coordinator's and this
   * process's, so a clock that is ahead expires nothing early. After a jump it is `-Infinity`, and nothing is old.
   */
  async #now(due: readonly number[]): Promise<number> {
    const { coordinator, clockTrust } = this.#parts;
    const now = due.length === 0 ? -Infinity : Math.min(await coordinator.coordinatorTime(), this.#clock.now());
    // Also when nothing is due: a jump counts from the look that notices it.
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

  /** A coordinator whose time is ahead takes a run from the future for a young one, and names no stream behind it. */
  async #expiring(): Promise<number[]> {
    const { coordinator } = this.#parts;
    const lead = (await coordinator.coordinatorTime()) - this.#clock.now();
    if (lead <= CLOCK_LEAD_MAX) return coordinator.dueStreams('records');
    const configured = await coordinator.streams({ configured: true });
    return configured.flatMap(({ streamId, config }) => (config.retention.maxAge === undefined ? [] : [streamId]));
  }

  /** A rest also ends with the run that was trimmed, and with a new config, which may have a shorter period. */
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
      // A trim up to a corrupt chunk would make a rewrite due that cannot succeed, and `compact` would reject.
      for await (const prefix of expiredPrefixes(this.#parts, streamId, cutoff, now, (held) => (young = held)))
        start = prefix;
      trimTo(start);
      if (young !== undefined) await dates.ensure({ streamId, config }, young.epoch, young.endOffset, this.#clock);
    });
  }

  /** Returns the streams that need no other try: one unreadable segment must not stop the others. */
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

  /** A stream that was deleted meanwhile, or an object that was replaced, is no failure. */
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

/** Each look may read a chunk and write to the coordinator, so expired records wait for a part of their time. */
function periodOf({ retention, deletionDeadline = Infinity }: StreamConfig): number {
  return Math.min((retention.maxAge ?? Infinity) / 8, deletionDeadline / 4);
}
