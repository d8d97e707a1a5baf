/**
 * Keeps track of the age of records whose timestamps do not tell it, because they lie far in the future or are *early*,
 * which means before 1973. Retention by `maxAge` needs that age.
 *
 * The commit time of a segment proves how long its records have been stored, but a rewrite gives them a new commit
 * time. So a job first saves the old one in a *date marker*, which says that the stream's records up to an offset were
 * stored by a certain time. The coordinator stores a marker like a consumer's offset, with the time in the consumer's
 * name. That name has a reserved prefix, so listings of consumers leave it out.
 */
import type { Clock } from '../../base/clock.ts';
import { type Sliced, visit } from '../../base/slices.ts';
import { type Coordinator, type FoundRun, ONE_RUN } from '../../coordinator/coordinator.ts';
import type { Job } from '../../coordinator/job.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { StreamConfig, StreamDescription } from '../../record/stream-config.ts';
import { isEarly } from '../../base/early-time.ts';
import { type DateMarker, decodeMarkers, encodeMarker } from '../../record/offset-markers.ts';

/** A timestamp that is further in the future than this tells nothing about a record's age. */
export const FUTURE_MAX: number = 24 * 3_600_000;
/**
 * `maxAge` is divided into periods, and a stream keeps at most one marker for each. There are `least` periods, or up to
 * `most` if a short deletion deadline needs more exact ages.
 */
const PERIODS = { least: 32, most: 1024 };
const RUN_WORK = 0.05;
const STREAM_WORK = 0.25;

type DatedStream = Pick<StreamDescription, 'streamId' | 'config'>;

/** The runs of one stream that hold early or future timestamps. */
export interface UndatedRuns {
  readonly config: StreamConfig;
  readonly runs: FoundRun[];
}

/** Finds the job's runs with early or future timestamps, in the streams that have `retention.maxAge`. */
export function* undatedRunsOf({ inputs, streams }: Job, now: number): Sliced<UndatedRuns[]> {
  const byStream = new Map<number, FoundRun[]>();
  for (const { runs } of inputs) {
    yield* visit(runs, RUN_WORK, (run) => {
      if (run.records === 0 || (run.lastTimestamp <= now + FUTURE_MAX && !isEarly(run.firstTimestamp, now))) return;
      byStream.getOrInsert(run.streamId, []).push(run);
    });
  }
  const found: UndatedRuns[] = [];
  yield* visit(byStream.size > 0 ? streams : [], STREAM_WORK, ({ stream: { streamId, config } }) => {
    const runs = byStream.get(streamId);
    if (runs !== undefined && config.retention.maxAge !== undefined) found.push({ config, runs });
  });
  return found;
}

/**
 * Keeps only the last marker of each period, and the last of all markers that are older than `maxAge`. Dropping a
 * marker is safe, because its records then seem younger than they are, and only expire later.
 */
function thinOut(markers: readonly DateMarker[], config: StreamConfig, now: number): DateMarker[] {
  const { maxAge = Infinity } = config.retention;
  const { deletionDeadline = Infinity } = config;
  const period = Math.max(maxAge / PERIODS.most, Math.min(maxAge / PERIODS.least, deletionDeadline / 8));
  const byPeriod = new Map<number, DateMarker>();
  let covered = -1;
  for (const marker of markers.toSorted((left, right) => left.time - right.time)) {
    if (marker.offset <= covered) continue;
    covered = marker.offset;
    byPeriod.set(marker.time < now - maxAge ? -1 : Math.floor(marker.time / period), marker);
  }
  return [...byPeriod.values()];
}

/** Returns the offset below which the records were certainly stored before `time`. */
export function storedEnd(markers: readonly DateMarker[], epoch: number, time: number): number {
  return Math.max(
    0,
    ...markers.map((marker) => (marker.time < time && marker.epoch === epoch ? marker.offset + 1 : 0)),
  );
}

/** Reads and writes date markers. It caches commit times without limit, so an instance must be short-lived. */
export class DateMarkers {
  readonly #coordinator: Coordinator;
  readonly #commits = new Map<string, Promise<number>>();

  constructor(coordinator: Coordinator) {
    this.#coordinator = coordinator;
  }

  /** Returns the commit time of an object, or `Infinity` if the coordinator no longer lists it. */
  committedAt(objectKey: string): Promise<number> {
    const time =
      this.#commits.get(objectKey) ??
      this.#coordinator
        .listObjects({ after: objectKey.slice(0, -1), limit: 1 })
        .then(([object]) => (object?.key === objectKey ? object.committedAt : Infinity));
    this.#commits.set(objectKey, time);
    return time;
  }

  async read(streamId: number): Promise<DateMarker[]> {
    const { offsets } = await this.#coordinator.trackedOffsets(streamId);
    return decodeMarkers(offsets).filter((marker) => marker.kind === 'date');
  }

  /**
   * Saves markers for the runs. If the coordinator refuses them, as on a full disk or for a deleted stream, the job
   * goes on, and the records' age then counts from the job's commit.
   */
  async save(undated: UndatedRuns, now: number): Promise<void> {
    await this.#save(undated, now).catch((error: unknown) => {
      if (!isMillraceError(error) || error.code === 'ERR_MILLRACE_UNAVAILABLE') throw error;
    });
  }

  async #save({ config, runs }: UndatedRuns, now: number): Promise<void> {
    if (!(await this.#coordinator.hasRoomForDates())) return;
    const last = runs.reduce((latest, run) => (run.endOffset > latest.endOffset ? run : latest));
    const { streamId } = last;
    const { epoch, runs: current } = await this.#coordinator.findRuns(streamId, last.endOffset - 1, ONE_RUN);
    // The run was removed after the job leased it. If a truncation did that, its offsets may now belong to newer
    // records.
    if (current[0]?.objectKey !== last.objectKey) return;
    const markers: DateMarker[] = [];
    for (const { objectKey, endOffset } of runs) {
      const time = Math.ceil(await this.committedAt(objectKey));
      if (time < Infinity) markers.push({ kind: 'date', time, epoch, offset: endOffset - 1 });
    }
    await this.#add({ streamId, config }, epoch, markers, now);
  }

  /**
   * Adds a marker which says that all records of the stream were stored by now, unless a marker whose time is not far
   * in the future already covers those below `endOffset`. Retention calls this for records whose age only a commit time
   * tells. That time lies in the future if the clock was ahead at the commit, and would then keep the records from
   * expiring.
   */
  async ensure(stream: DatedStream, epoch: number, endOffset: number, clock: Clock): Promise<void> {
    if (storedEnd(await this.read(stream.streamId), epoch, clock.now() + FUTURE_MAX) >= endOffset) return;
    const { nextOffset } = await this.#coordinator.streamTotals(stream.streamId);
    const now = clock.now();
    await this.#add(stream, epoch, [{ kind: 'date', time: Math.ceil(now), epoch, offset: nextOffset - 1 }], now);
  }

  async #add({ streamId, config }: DatedStream, epoch: number, added: DateMarker[], now: number): Promise<void> {
    const stored = (await this.read(streamId)).filter((marker) => marker.epoch <= epoch);
    const kept = thinOut([...stored.filter((marker) => marker.epoch === epoch), ...added], config, now);
    const changes = new Map<string, number | undefined>();
    for (const marker of stored) if (!kept.includes(marker)) changes.set(encodeMarker(marker), undefined);
    for (const marker of kept) if (!stored.includes(marker)) changes.set(encodeMarker(marker), marker.offset);
    if (changes.size > 0) await this.#coordinator.storeOffsets(streamId, changes);
  }
}
