/**
 * Flushes sealed slot generations: several jobs run at once, and their commits happen in the order of the log. A slot
 * generation is released only when its segment is committed, so a crash at any step finds its records in one of the
 * two.
 */
import { assert } from '../base/assert.ts';
import type { Announcer } from '../base/channels.ts';
import type { Clock } from '../base/clock.ts';
import { detached } from '../base/detached.ts';
import { Signal } from '../base/signal.ts';
import { inSlices } from '../base/slices.ts';
import type { CommitAnswer, CommitCoordinator, RunCoordinator } from '../coordinator/coordinator.ts';
import type { LaneCoordinator } from '../coordinator/embedded-coordinator.ts';
import { isLoadFailure } from '../errors/load-failure.ts';
import { isMillraceError, type MillraceError, deserializeError, serializeError } from '../errors/millrace-error.ts';
import { lostUploadAsOutage } from '../object/object-errors.ts';
import type { ObjectStoreDescriptor } from '../object/object-store.ts';
import { type RingGeometry, slotIndexOf } from '../ring/geometry.ts';
import { LaneWords } from '../ring/lane-words.ts';
import type { SealedSlot } from '../ring/producer.ts';
import type { SegmentRun } from '../record/run.ts';
import type { ChunkForm } from '../record/chunk-form.ts';
import type { FlushedRun, FlushedSegment, FlushJob } from './flush-job.ts';
import type { InlineFlushes } from './inline-flushes.ts';
import { codecsIn, logStartsOf } from './job-streams.ts';
import type { JobRunner } from './job-runner.ts';
import { commitLocalBatches, splitsOf, type LocalBatch } from './local-batches.ts';
import { type LocalPendingIds, withPendingIds } from './local-pending-ids.ts';
import { ReservedKeys } from './reserved-keys.ts';
import { type SerializedSegment, deserializeSegment } from './segment-message.ts';
import { isShortage, SHORTAGE_PATIENCE } from '../base/descriptors.ts';
import { Turns } from '../base/turns.ts';
import { backoff } from '../base/backoff.ts';

/** Keys are reserved in groups, off the path of a flush. */
const KEYS_AT_ONCE = 16;
/** A store that cannot be reached is asked again after this, doubling up to the maximum. */
const RETRY_FIRST = 100;
const RETRY_MAX = 10_000;
/** Asking for a descriptor burdens no service. */
const SHORTAGE_RETRY_MAX = 500;
/** A worker that ends takes only its job with it: a slot generation is given to so many, one after the other. */
const WORKERS_MAX = 3;
/** A slot generation that loses so often lets the other process get ahead. */
const REFUSALS_UNPAUSED = 4;
/** Of a commit that has batches and no object. */
const NO_CHECKSUM = '0'.repeat(16);

export interface FlushLane {
  readonly lane: number;
  readonly ring: SharedArrayBuffer;
  readonly geometry: RingGeometry;
}

/** What is still to be committed of a slot generation whose offsets the coordinator assigns. */
export interface LocalSlotGeneration {
  readonly pendingIds: LocalPendingIds;
  /** In log order. */
  readonly batches: readonly LocalBatch[];
  readonly kept: FlushJob['kept'];
  /** Takes the answer of a commit. Resolves with false if a part must be flushed again. A rejection changes nothing. */
  settle(runs: readonly FlushedRun[], answer: CommitAnswer | undefined): Promise<boolean>;
}

export interface FlushOptions {
  readonly coordinator: CommitCoordinator & RunCoordinator;
  readonly runner: JobRunner;
  readonly objects: ObjectStoreDescriptor;
  readonly storeId: Uint8Array;
  readonly clock: Clock;
  /** Streams whose compression is not the default. */
  readonly compression: () => ReadonlyMap<number, ChunkForm>;
  /** Absent without a WAL. The coordinator then assigns the offsets, and a commit advances no lane. */
  readonly lanes?: LaneCoordinator | undefined;
  /** Whether appends to the lane wait for what is being flushed, or would outrun a gentle flush. Default always. */
  readonly isPressed?: (lane: number) => boolean;
  /** Absent with a WAL. */
  readonly local?: (slot: SealedSlot) => LocalSlotGeneration;
  /**
   * A slot generation is committed: its memory is free. Without an answer there was nothing to commit. It is awaited.
   */
  readonly committed: (
    slot: SealedSlot,
    segment: FlushedSegment,
    answer: CommitAnswer | undefined,
    lane: FlushLane,
  ) => unknown;
  /** What the commit of these runs is to wait for. Default nothing. */
  readonly admit?: ((runs: readonly SegmentRun[]) => Promise<void> | undefined) | undefined;
  /** Default every segment goes to the object store. */
  readonly inline?: InlineFlushes | undefined;
  /** Flushing cannot go on. */
  readonly failed: (error: MillraceError) => void;
  readonly sleep: (milliseconds: number) => Promise<void>;
  /** Default nobody hears of the segments. */
  readonly announcer?: Announcer;
}

/** A segment that is not committed yet, and when its job began, on the monotonic clock. */
interface WrittenSegment {
  readonly segment: FlushedSegment | SerializedSegment;
  readonly startedAt: number;
  /** Of an inline object. */
  readonly content?: Uint8Array;
}

export interface FlushCounters {
  segments: number;
  records: number;
  storedBytes: number;
  running: number;
  waiting: number;
  retries: number;
  /** Runs of a store without a WAL that the coordinator refused: a publisher in them had published elsewhere. */
  refusedRuns: number;
}

export class FlushScheduler {
  /** The ids of the streams that it has committed records of. Each pass of retention empties it. */
  readonly grown: Set<number> = new Set();
  readonly counters: FlushCounters = {
    segments: 0,
    records: 0,
    storedBytes: 0,
    running: 0,
    waiting: 0,
    retries: 0,
    refusedRuns: 0,
  };
  /** Deleted streams whose records the jobs to come leave out. */
  readonly omitted: Set<number> = new Set();
  readonly #options: FlushOptions;
  readonly #keys: ReservedKeys;
  /** Resolves when every flush so far is committed. */
  readonly #commits = new Turns();
  #failure: MillraceError | undefined;
  /** Nobody waits for a store that cannot be reached any more. */
  #hurried = false;
  /** How long a job waits for descriptors, or for its code: only `open` and `close` cannot wait for ever. */
  #shortagePatience = Infinity;
  readonly #hurry = new Signal();
  /** By stream id, of recovered slot generations. */
  readonly #logStarts = new WeakMap<readonly SealedSlot[], FlushJob['logStarts']>();
  #lastRuns: WeakRef<FlushedRun[]> | undefined;

  constructor(options: FlushOptions) {
    this.#options = options;
    this.#keys = new ReservedKeys(() => options.coordinator.reserveObjects(KEYS_AT_ONCE), options.clock);
  }

  /** A call of the coordinator has failed, which repeats it by itself. */
  noteOutage(error: unknown): void {
    if (this.counters.waiting > 0) this.#repeats(error);
  }

  /**
   * Flushes slot generations that follow each other into one segment, oldest first, once `ready` resolves: their blocks
   * are durable then.
   */
  add(
    lane: FlushLane,
    slots: readonly SealedSlot[],
    ready: Promise<void>,
    snapshots: FlushJob['snapshots'] = new Map(),
  ): void {
    this.counters.waiting += 1;
    detached(() => {
      const written = ready.then(() => this.#write(lane, slots, snapshots));
      // The commit below waits for its turn; a rejection meanwhile is handled there.
      written.catch(() => undefined);
      void this.#commits.take(async () => {
        try {
          await this.#settle(lane, slots, snapshots, await written);
        } catch (error) {
          this.#fail(error);
        } finally {
          this.counters.waiting -= 1;
        }
      });
    });
  }

  /**
   * Flushes the slot generations that recovery has found, each with its snapshots. Records that were deleted or trimmed
   * since are left out: they may be what did not fit on the disk.
   */
  addRecovered(
    lane: FlushLane,
    slotGenerations: readonly SealedSlot[],
    snapshots: ReadonlyMap<number, FlushJob['snapshots']>,
  ): void {
    // Side by side, every slot generation would add a slice to each turn of the event loop.
    const lookups = new Turns();
    for (const slot of slotGenerations) {
      const slots = [slot];
      const others = snapshots.get(slot.slotSequence)?.keys() ?? [];
      const found = lookups.take(() => logStartsOf(this.#options.coordinator, lane, slots, others));
      const ready = found.then((logStarts) => void this.#logStarts.set(slots, logStarts));
      this.add(lane, slots, ready, snapshots.get(slot.slotSequence));
    }
  }

  /** Resolves when everything added so far is committed; rejects when flushing has failed. */
  async drain(): Promise<void> {
    await this.#commits.settled();
    if (this.#failure !== undefined) throw this.#failure;
  }

  /**
   * From now on a store that cannot be reached is a failure: a pause under way ends, and the attempt after it is the
   * last.
   */
  hurry(): void {
    this.#hurried = true;
    this.limitShortage();
    this.#hurry.notify();
  }

  /** Begins no further attempt. One that is under way may still commit. */
  abandon(error: MillraceError): void {
    this.#failure ??= error;
    this.hurry();
  }

  /** From now on a shortage of descriptors that lasts is a failure. */
  limitShortage(): void {
    this.#shortagePatience = SHORTAGE_PATIENCE;
  }

  async #write(
    lane: FlushLane,
    slots: readonly SealedSlot[],
    snapshots: FlushJob['snapshots'],
  ): Promise<WrittenSegment> {
    for (let workers = 1; ; workers += 1) {
      try {
        return await this.#runJob(lane, slots, snapshots);
      } catch (error) {
        if (workers === WORKERS_MAX || !isWorkerEnded(error)) throw error;
        this.#repeats(error);
      }
    }
  }

  async #runJob(
    lane: FlushLane,
    slots: readonly SealedSlot[],
    snapshots: FlushJob['snapshots'],
  ): Promise<WrittenSegment> {
    // Only a store that may come back is tried again, each time under a new name; a failed disk stops the engine.
    return this.#persist(async () => {
      const inline = this.#options.inline?.takes(lane, slots) === true ? this.#options.inline : undefined;
      const objectKey = await (inline?.keys ?? this.#keys).take();
      this.counters.running += 1;
      const startedAt = this.#options.clock.monotonic();
      try {
        const job = await this.#jobFor(lane, slots, snapshots, objectKey);
        if (inline !== undefined) return { ...(await inline.encode(job)), startedAt };
        return { segment: await this.#options.runner.flush(job, this.#hurried), startedAt };
      } catch (error) {
        await this.#giveUp(objectKey);
        throw lostUploadAsOutage(error);
      } finally {
        this.counters.running -= 1;
      }
    });
  }

  async #jobFor(
    lane: FlushLane,
    slots: readonly SealedSlot[],
    snapshots: FlushJob['snapshots'],
    objectKey: string,
  ): Promise<FlushJob> {
    const { ring, geometry } = lane;
    const { objects, storeId, clock, lanes } = this.#options;
    const createdAt = clock.now();
    const compression = await inSlices(codecsIn(lane, slots, this.#options.compression()));
    const local = this.#options.local?.(slots.at(-1) as SealedSlot);
    const splits = await inSlices(splitsOf(local?.batches ?? []));
    return {
      type: 'flush',
      ring,
      geometry,
      slots,
      storeId,
      objects,
      objectKey,
      createdAt,
      compression,
      snapshots,
      logStarts: this.#logStarts.get(slots),
      omitted: new Set(this.omitted),
      relative: lanes === undefined,
      splits,
      kept: local?.kept,
      gentle: !this.#hurried && this.#options.isPressed?.(lane.lane) === false,
    };
  }

  /**
   * Commits a segment. A machine that slept may wake up after the reservation of its key has ended: then the slot
   * generation, which is still in the ring, is written again. So are the runs that the coordinator refuses.
   */
  async #settle(
    lane: FlushLane,
    slots: readonly SealedSlot[],
    snapshots: FlushJob['snapshots'],
    first: WrittenSegment,
  ): Promise<void> {
    const slot = slots.at(-1) as SealedSlot;
    const local = this.#options.local?.(slot);
    let refusals = 0;
    for (let written = first; ; written = await this.#write(lane, slots, snapshots)) {
      try {
        const segment = await inSlices(deserializeSegment(written.segment, this.#spareRuns()));
        const answer = await this.#commit(lane, slot, segment, written);
        this.#options.inline?.answered(segment.objectKey);
        if (local === undefined || (await this.#persist(() => local.settle(segment.runs, answer)))) {
          await this.#options.committed(slot, segment, answer, lane);
          return;
        }
        refusals += 1;
        if (refusals >= REFUSALS_UNPAUSED) await this.#options.sleep(RETRY_FIRST);
      } catch (error) {
        if (!isReservationEnded(error)) throw error;
        this.#repeats(error);
        // Those that were reserved with it have ended too.
        this.#keys.discard();
        this.#options.inline?.keys.discard();
      }
    }
  }

  /** Runs outlive the young generation while their commit is synced. A manifest keeps none, so they are used again. */
  #spareRuns(): FlushedRun[] {
    const runs = this.#lastRuns?.deref() ?? [];
    if (this.#options.lanes !== undefined) this.#lastRuns = new WeakRef(runs);
    return runs;
  }

  /** Reservations end by themselves: an answer that does not come changes nothing. */
  async #giveUp(objectKey: string): Promise<void> {
    await this.#options.coordinator.abortObject(objectKey).catch(() => undefined);
  }

  async #commit(
    from: FlushLane,
    slot: SealedSlot,
    segment: FlushedSegment,
    written: WrittenSegment,
  ): Promise<CommitAnswer | undefined> {
    if (this.#failure !== undefined) throw this.#failure;
    const { coordinator, lanes } = this.#options;
    const relative = lanes === undefined;
    const wal = { lane: from.lane, slotSequence: slot.slotSequence, blockSequence: slot.lastBlock };
    const { objectKey: key, bytes, checksum, runs, truncations } = segment;
    const { pendingIds, batches = [] } = this.#options.local?.(slot) ?? {};
    const content = written.content && this.#options.inline?.contentOfCommit(written.content);
    if (runs.length === 0) {
      assert(truncations.length === 0, 'the run of a truncated stream says at least that it was truncated');
      if (!relative) await this.#persist(() => lanes.advanceFlushed(wal));
      const unwritten = { key, bytes, checksum: NO_CHECKSUM, runs, ...content };
      if (batches.length === 0) await this.#giveUp(key);
      else await this.#persist(() => commitLocalBatches(coordinator, unwritten, runs, batches));
      return undefined;
    }
    const admitted = this.#hurried ? undefined : this.#options.admit?.(runs);
    if (admitted !== undefined) await admitted;
    const withIds = pendingIds === undefined ? runs : await inSlices(withPendingIds(runs, pendingIds));
    const commit = { key, bytes, checksum, runs: withIds, truncations, relative, ...(relative ? content : { wal }) };
    const committing = (): Promise<CommitAnswer> =>
      batches.length === 0 ? coordinator.commitObject(commit) : commitLocalBatches(coordinator, commit, runs, batches);
    const answer = await this.#persist(committing);
    this.counters.segments += 1;
    this.counters.storedBytes += bytes;
    const records = this.#countRuns(runs, answer) - (segment.pages ?? 0);
    this.counters.records += records;
    this.#options.announcer?.tell('flush', () => {
      const duration = this.#options.clock.monotonic() - written.startedAt;
      const reason = new LaneWords(from.ring).reason(slotIndexOf(from.geometry, slot.slotSequence));
      return { objectKey: key, runs: runs.length, records, bytes, duration, reason };
    });
    return answer;
  }

  /** Returns the records of those that were taken. */
  #countRuns(runs: readonly FlushedRun[], answer: CommitAnswer): number {
    let sum = 0;
    runs.forEach(({ streamId, records }, index) => {
      if (answer.runs[index]?.refused === true) this.counters.refusedRuns += 1;
      else if (records > 0) {
        this.grown.add(streamId);
        sum += records;
      }
    });
    return sum;
  }

  /**
   * Repeats `action` while the service behind it cannot be reached. A commit whose answer was lost may have happened:
   * asked again, it tells what it answered then.
   */
  async #persist<T>(action: () => Promise<T>): Promise<T> {
    let shortSince: number | undefined;
    // Doubles the last pause, which a shortage may have capped, rather than counting attempts.
    for (let pause = RETRY_FIRST; ; pause = backoff(1, pause, RETRY_MAX)) {
      if (this.#failure !== undefined) throw this.#failure;
      try {
        return await action();
      } catch (error) {
        if (!isMillraceError(error, 'ERR_MILLRACE_UNAVAILABLE')) throw error;
        if (isShortage(error) || isLoadFailure(error)) {
          shortSince ??= this.#options.clock.monotonic();
          if (this.#options.clock.monotonic() - shortSince >= this.#shortagePatience) throw error;
          pause = Math.min(pause, SHORTAGE_RETRY_MAX);
        } else if (this.#hurried) throw error;
        this.#repeats(error);
      }
      await Promise.race([this.#options.sleep(pause), this.#hurry.wait()]);
    }
  }

  #repeats(error: unknown): void {
    this.counters.retries += 1;
    this.#options.announcer?.tell('error', () => ({ where: 'flush' as const, error }));
  }

  #fail(error: unknown): void {
    if (this.#failure !== undefined) return;
    this.#failure = isMillraceError(error)
      ? error
      : deserializeError(serializeError(error, 'ERR_MILLRACE_WORKER_DIED'));
    this.#options.failed(this.#failure);
  }
}

/** Nothing was committed under the key, nor can be: any other conflict says that somebody else wrote. */
export function isReservationEnded(error: unknown): boolean {
  return isMillraceError(error, 'ERR_MILLRACE_CONFLICT') && error.details['reservationEnded'] === true;
}

/** The worker is gone, by no fault of the disk: whatever it left lies under a name that is never used again. */
function isWorkerEnded(error: unknown): boolean {
  return isMillraceError(error) && error.details['workerEnded'] === true;
}
