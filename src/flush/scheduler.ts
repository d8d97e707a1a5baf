/**
 * A flush moves records from the ring into a segment, so that their slot and its WAL file can be reused. A *slot
 * generation* is one use of a slot. It consists of *blocks*, the units that the WAL writes. A block holds *frames*,
 * each with consecutive records, a tracking update or a truncation of one stream. Streams are interleaved there, while
 * a segment has each stream's records together, as a run.
 *
 * A flush takes these steps:
 *
 * 1. `FlushScheduler.add` waits until the WAL, if there is one, has made the blocks durable. It takes an object key
 *    that the coordinator has reserved.
 * 2. A *job* (`flush-job.ts`), usually on a worker thread, groups the frames by stream (`slot-frames.ts`), applies
 *    truncations (`stream-frames.ts`), and writes the runs (`run-writer.ts`).
 * 3. The scheduler commits the segment to the coordinator.
 * 4. It calls `committed`, and the lane frees the slot.
 *
 * Jobs may run concurrently, but commits happen in the order in which slots were added. A slot is freed only after its
 * commit, so with a WAL a crash at any step leaves the records in the WAL or in a committed segment. During an
 * *outage*, in which the coordinator or the object store is unavailable, each step is retried, unless `hurry` was
 * called. A segment is also written again if its worker dies or its key's reservation expires. Any other failure stops
 * all further commits.
 *
 * A run stores tracking either as a *delta*, which has only changes, or as a *snapshot* of the whole state. A feed's
 * *index* is a hidden stream, whose records are called *pages* and map the feed's positions to the user's records.
 *
 * In a diskless store, the coordinator assigns offsets at the commit. Until then, frames have *local* offsets that this
 * process counts, and runs are *relative*: they count from 0. The commit also carries *pending ids*, the publishing ids
 * of the uncommitted records, and *atomic batches*: groups of appends and consumer offsets that take effect together or
 * not at all. If another process has used the same publisher, the coordinator refuses the run, and the records that are
 * not duplicates are flushed again.
 *
 * `Sliced` functions yield estimates of their work in microseconds (`_WORK`), so that the caller can let the event loop
 * run.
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

/** Object keys are reserved this many at a time, so that few flushes wait for a reservation. */
const KEYS_AT_ONCE = 16;
/** During an outage, the first retry comes after this many milliseconds. The pause doubles up to the maximum. */
const RETRY_FIRST = 100;
const RETRY_MAX = 10_000;
/** A shortage of file descriptors is retried more often, because such retries put no load on any service. */
const SHORTAGE_RETRY_MAX = 500;
/** If a worker thread dies, its job is run again on another. The flush fails once this many workers have died on it. */
const WORKERS_MAX = 3;
/**
 * Once this many commits of a flush have had runs refused, the flush pauses before each try, so that the other process
 * that uses the same publisher can finish.
 */
const REFUSALS_UNPAUSED = 4;
/** The checksum in a commit that has atomic batches but no records, and therefore no object. */
const NO_CHECKSUM = '0'.repeat(16);

export interface FlushLane {
  readonly lane: number;
  readonly ring: SharedArrayBuffer;
  readonly geometry: RingGeometry;
}

/** The part of a diskless store's slot generation that is not committed yet. */
export interface LocalSlotGeneration {
  readonly pendingIds: LocalPendingIds;
  /** The atomic batches, in the order in which they were appended. */
  readonly batches: readonly LocalBatch[];
  readonly kept: FlushJob['kept'];
  /**
   * Applies the coordinator's answer to a commit. Resolves with false if some records must be flushed again. If it
   * rejects, it has changed nothing and can be called again.
   */
  settle(runs: readonly FlushedRun[], answer: CommitAnswer | undefined): Promise<boolean>;
}

export interface FlushOptions {
  readonly coordinator: CommitCoordinator & RunCoordinator;
  readonly runner: JobRunner;
  readonly objects: ObjectStoreDescriptor;
  readonly storeId: Uint8Array;
  readonly clock: Clock;
  /** Returns the compression of each stream that does not use the default, by stream id. */
  readonly compression: () => ReadonlyMap<number, ChunkForm>;
  /** Records how far each lane's WAL is flushed. It is absent in a diskless store. */
  readonly lanes?: LaneCoordinator | undefined;
  /**
   * Whether the lane needs its flush at full speed, because appends are waiting for the slot or soon would be.
   * Otherwise, until `hurry` is called, the job writes gently, in small pieces that leave the disk to the WAL. The
   * default is full speed.
   */
  readonly isPressed?: (lane: number) => boolean;
  /** Returns what a diskless store still has to commit of the slot generation. It is absent with a WAL. */
  readonly local?: (slot: SealedSlot) => LocalSlotGeneration;
  /**
   * Called when a slot generation is committed, so that its slot can be reused. For a segment of several slot
   * generations, it is called only with the last. `answer` is `undefined` if the segment had no runs. The next commit
   * waits for the promise that this returns, if any.
   */
  readonly committed: (
    slot: SealedSlot,
    segment: FlushedSegment,
    answer: CommitAnswer | undefined,
    lane: FlushLane,
  ) => unknown;
  /**
   * May return a promise that the commit of these runs waits for. That slows flushes down while merges are far behind.
   * After `hurry`, it is no longer called.
   */
  readonly admit?: ((runs: readonly SegmentRun[]) => Promise<void> | undefined) | undefined;
  /** Stores small segments in PostgreSQL. Without it, every segment goes to the object store. */
  readonly inline?: InlineFlushes | undefined;
  /** Called once, when a flush has failed for good, unless `abandon` came first. No later flush is committed. */
  readonly failed: (error: MillraceError) => void;
  readonly sleep: (milliseconds: number) => Promise<void>;
  /** Emits the `flush` and `error` events, if it is given. */
  readonly announcer?: Announcer;
}

/** A segment that is written but not committed yet. `startedAt` is the monotonic time at which its job began. */
interface WrittenSegment {
  readonly segment: FlushedSegment | SerializedSegment;
  readonly startedAt: number;
  /** The bytes of the segment, if it is an inline object. */
  readonly content?: Uint8Array;
}

export interface FlushCounters {
  segments: number;
  records: number;
  storedBytes: number;
  running: number;
  waiting: number;
  retries: number;
  /**
   * Runs of a diskless store that the coordinator refused, because another process had used a publisher of that run or
   * of one that it must not overtake.
   */
  refusedRuns: number;
}

export class FlushScheduler {
  /**
   * The ids of the streams that have had records committed. `src/deletion` clears the set each time it checks which
   * streams to trim.
   */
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
  /**
   * The ids of deleted streams whose unflushed records must not reach a segment, because the streams had a deadline for
   * erasing removed records. Each job leaves out the streams that are in the set when it starts.
   */
  readonly omitted: Set<number> = new Set();
  readonly #options: FlushOptions;
  readonly #keys: ReservedKeys;
  /** Runs the commits one at a time, in the order of the calls to `add`. */
  readonly #commits = new Turns();
  #failure: MillraceError | undefined;
  /** Set by `hurry`. From then on, an outage fails the flush instead of being waited out. */
  #hurried = false;
  /**
   * How long a flush keeps retrying while the process lacks file descriptors or cannot load a module. `limitShortage`
   * limits it for callers that must not wait for ever, such as `open` and `close`.
   */
  #shortagePatience = Infinity;
  readonly #hurry = new Signal();
  /** For each flush of a recovered slot generation, the log starts of its streams. */
  readonly #logStarts = new WeakMap<readonly SealedSlot[], FlushJob['logStarts']>();
  #lastRuns: WeakRef<FlushedRun[]> | undefined;

  constructor(options: FlushOptions) {
    this.#options = options;
    this.#keys = new ReservedKeys(() => options.coordinator.reserveObjects(KEYS_AT_ONCE), options.clock);
  }

  /** Counts and reports a failure that the coordinator is retrying by itself, if a flush is waiting. */
  noteOutage(error: unknown): void {
    if (this.counters.waiting > 0) this.#repeats(error);
  }

  /**
   * Flushes consecutive slot generations, given oldest first, into one segment. The job starts when `ready` resolves,
   * which in a store with a WAL says that their blocks are durable.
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
      // The commit below handles a rejection, but only when its turn comes. Until then it must not count as unhandled.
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
   * Flushes the slot generations that recovery found in the WAL, each with its tracking snapshots. A stream's records
   * are left out if the stream was deleted, or if all of them in that slot generation are trimmed. The user may have
   * removed them to make the flush fit on a full disk.
   */
  addRecovered(
    lane: FlushLane,
    slotGenerations: readonly SealedSlot[],
    snapshots: ReadonlyMap<number, FlushJob['snapshots']>,
  ): void {
    // The lookups of log starts run one at a time. Concurrent ones would each add their work to every turn of the event
    // loop.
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
   * Stops waiting out outages. A pause between retries ends at once, and the next attempt is the last. Only a failure
   * to get file descriptors or to load a module is still retried, for a limited time. Flushes also run at full speed
   * from now on, and do not wait for `admit`.
   */
  hurry(): void {
    this.#hurried = true;
    this.limitShortage();
    this.#hurry.notify();
  }

  /** Starts no further attempt at any flush. An attempt that is under way may still commit. */
  abandon(error: MillraceError): void {
    this.#failure ??= error;
    this.hurry();
  }

  /** From now on, a lasting failure to get file descriptors or to load a module fails the flush. */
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
    // An outage is retried, each time under a new object key. Any other error, such as a failed disk, is thrown.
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
   * Commits a segment. If the reservation of its key has expired, as after the machine has slept, the slot generation
   * is still in the ring and is written again under a new key. So are the records of refused runs that
   * `LocalSlotGeneration.settle` keeps.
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
        // The unused keys were reserved at about the same time, so they are assumed to have expired too.
        this.#keys.discard();
        this.#options.inline?.keys.discard();
      }
    }
  }

  /**
   * Returns the previous flush's run objects for reuse. They live until their commit is synced, which is long enough to
   * reach V8's old generation, where garbage is costly. They are reused only with a WAL, whose coordinator is known to
   * keep no reference to them.
   */
  #spareRuns(): FlushedRun[] {
    const runs = this.#lastRuns?.deref() ?? [];
    if (this.#options.lanes !== undefined) this.#lastRuns = new WeakRef(runs);
    return runs;
  }

  /** Releases the reservation of a key. A failure is ignored, because the reservation expires by itself. */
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

  /** Counts the refused runs and notes the streams that grew. Returns the number of records in the accepted runs. */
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
   * Repeats `action` during an outage or a shortage of file descriptors, as far as `hurry` and `limitShortage` allow.
   * Repeating a commit is safe: if it succeeded and only its answer was lost, the coordinator gives the same answer
   * again.
   */
  async #persist<T>(action: () => Promise<T>): Promise<T> {
    let shortSince: number | undefined;
    // Each pause is double the previous one. It is not derived from a count of attempts, because a shortage of file
    // descriptors may have capped the previous pause.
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

/**
 * Whether a commit was refused because the reservation of its key had expired. Nothing was or can be committed under
 * that key, so the segment can safely be written again. Any other conflict means that another writer interfered.
 */
export function isReservationEnded(error: unknown): boolean {
  return isMillraceError(error, 'ERR_MILLRACE_CONFLICT') && error.details['reservationEnded'] === true;
}

/**
 * Whether the job failed because its worker thread died, and not because of the disk. A retry is safe, because it uses
 * a new object key and so never meets what the dead worker wrote.
 */
function isWorkerEnded(error: unknown): boolean {
  return isMillraceError(error) && error.details['workerEnded'] === true;
}
