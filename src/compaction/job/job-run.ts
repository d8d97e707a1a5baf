/**
 * Runs one step, which the coordinator calls a job: leases its inputs, renews the lease, has the outputs written, and
 * commits them. If that fails, it releases the inputs and discards the outputs.
 */
import { sideBySide } from '../../base/side-by-side.ts';
import type { Clock } from '../../base/clock.ts';
import { inSlices, Slicer } from '../../base/slices.ts';
import { markExpiry, unlessCoded } from '../../coordinator/expiry-markers.ts';
import type { Coordinator, FoundRun } from '../../coordinator/coordinator.ts';
import type { CommitJob, Job, JobPlan } from '../../coordinator/job.ts';
import { isInlineKey } from '../../coordinator/object-key.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import type { ObjectStoreDescriptor } from '../../object/object-store.ts';
import { isOutage, retryIf } from '../../object/retry.ts';
import { isEarly } from '../../base/early-time.ts';
import { decodeGeneration, hasBlooms, isCompacted, keepsTombstones } from '../../record/generation.ts';
import { DateMarkers, undatedRunsOf } from '../common/date-markers.ts';
import type { DeadEntries } from '../rewrite/page-rewriter.ts';
import type { Layout, SerializedLayout } from '../rewrite/layout.ts';
import { jobOutput, serializeLayout } from '../rewrite/layout-message.ts';
import { planLayout } from './layout-planner.ts';
import type { Sleep } from '../common/pace.ts';
import type { CompactionRunner, RewriteCounters, RewriteJob, RewriteResult } from '../rewrite/rewrite-job.ts';
import type { CompactionSettings } from '../common/settings.ts';
import { needsOf } from '../common/needs.ts';
import { neededTracking } from '../common/tracking-runs.ts';

export interface JobEnvironment {
  readonly coordinator: Coordinator;
  readonly runner: CompactionRunner;
  readonly objects: ObjectStoreDescriptor;
  readonly storeId: Uint8Array;
  readonly clock: Clock;
  readonly sleep: Sleep;
  readonly settings: CompactionSettings;
  /** The name of the lease's holder, for people who inspect the jobs of a store. */
  readonly worker: string;
  /**
   * The directory for the temporary file in which key compaction keeps the record keys that do not fit in memory.
   * Default the system's temporary directory.
   */
  readonly spillDirectory?: string | undefined;
  /**
   * For a job on the index of a feed: the entries to drop, because the records that they point at are gone. Default
   * none.
   */
  readonly deadEntries?: DeadEntries | undefined;
  /**
   * Whether the job may wait before it starts, if the jobs of all stores in the process share a limited amount of
   * memory. Only background jobs may.
   */
  readonly mayWait?: boolean;
  /** Aborts the job. */
  readonly signal: AbortSignal;
  /** Is called with the bytes of the job's input runs, once they are leased. */
  readonly leased?: (bytes: number) => void;
}

/** What a committed step has done. */
export interface JobReport {
  readonly plan: JobPlan;
  readonly inputs: number;
  readonly outputs: number;
  readonly result: { readonly counters: Readonly<RewriteCounters> };
  /** The number of input runs minus the number of output runs. */
  readonly runsRemoved: number;
  /**
   * The next step of a sweep needs these three fields: the offset up to which the stream is now compacted, the offset
   * from which its records are unripe, and the keys of the outputs that are not compacted.
   */
  readonly completeTo: number;
  readonly heldFrom?: number | undefined;
  readonly uncompactedKeys: readonly string[];
}

/** How often a commit is attempted while the coordinator cannot be reached. */
const COMMIT_ATTEMPTS = 8;
const COMMIT_PAUSE = 200;
/**
 * Roughly the microseconds of `DateMarkers.save` for one stream, and of one call to the coordinator. Each run involved
 * adds one. A `Slicer` adds these up to decide when to let the event loop run.
 */
const SAVE_WORK = 40;
const CALL_WORK = 8;

/** Resolves with `undefined` if an input has been leased by another job, or is gone. */
export async function runPlan(plan: JobPlan, environment: JobEnvironment): Promise<JobReport | undefined> {
  const { coordinator, worker, settings } = environment;
  const job = await coordinator.claimJob(worker, plan, settings.lease);
  if (job === undefined) return undefined;
  environment.leased?.(job.inputs.reduce((sum, { runs }) => runs.reduce((of, run) => of + run.byteLength, sum), 0));
  return new JobRun(plan, job, environment).run();
}

class JobRun {
  readonly #plan: JobPlan;
  #job: Job;
  readonly #environment: JobEnvironment;
  readonly #cancel: SharedArrayBuffer = new SharedArrayBuffer(4);
  readonly #ended: AbortController = new AbortController();
  readonly #slicer: Slicer = new Slicer();
  #lost = false;
  #keys: readonly string[] = [];

  constructor(plan: JobPlan, job: Job, environment: JobEnvironment) {
    this.#plan = plan;
    this.#job = job;
    this.#environment = environment;
  }

  async run(): Promise<JobReport | undefined> {
    const heartbeat = this.#keepAlive();
    const { signal } = this.#environment;
    const cancel = (): void => {
      Atomics.store(new Int32Array(this.#cancel), 0, 1);
    };
    signal.addEventListener('abort', cancel);
    try {
      if (signal.aborted) cancel();
      const inputRuns = this.#job.inputs.reduce((sum, { runs }) => sum + runs.length, 0);
      await this.#saveDates();
      const now = await this.#now();
      const retentions = ownRetentions(this.#job, this.#environment.settings);
      const { layout, dropped, completeTo, heldFrom } = await this.#layOut(now);
      const result = await this.#rewrite(layout, now, retentions);
      this.#throwIfLost();
      const { jobId, token } = this.#job;
      const outputs = result.outputs.map((output) => jobOutput(layout, this.#keys.indexOf(output.key), output));
      await this.#slicer.spend(inputRuns);
      const { range } = this.#plan;
      const { coordinator } = this.#environment;
      const inputKeys = new Set(this.#job.inputs.map(({ key }) => key));
      const marked: Awaited<ReturnType<typeof markExpiry>>[] = [];
      await sideBySide([...(result.expired ?? [])], async (marker) => {
        marked.push(await markExpiry(coordinator, ...marker, inputKeys));
      });
      await this.#commit({ jobId, token, outputs, dropped, ...(range && { range }) });
      await sideBySide(marked, async (settle) => settle?.()).catch(unlessCoded);
      return {
        plan: this.#plan,
        inputs: this.#job.inputs.length,
        outputs: outputs.length,
        result: { counters: result.counters },
        runsRemoved: outputs.reduce((left, { runs }) => left - runs.length, inputRuns),
        completeTo,
        heldFrom,
        uncompactedKeys: outputs
          .filter(({ generation }) => !isCompacted(decodeGeneration(generation)))
          .map(({ key }) => key),
      };
    } catch (error) {
      await this.#giveUp();
      if (isMillraceError(error, 'ERR_MILLRACE_OBJECT_NOT_FOUND') && (await this.#hasDeadInput())) return undefined;
      throw this.#lost ? leaseLost(this.#job, error) : error;
    } finally {
      signal.removeEventListener('abort', cancel);
      this.#ended.abort();
      await heartbeat;
    }
  }

  /**
   * Whether an input has become garbage during the job. A deletion deadline or a full disk can have it deleted at once,
   * so a missing input does not prove corruption.
   */
  async #hasDeadInput(): Promise<boolean> {
    const keys = this.#job.inputs.map(({ key }) => key);
    const classes = await this.#environment.coordinator.classifyKeys(keys).catch(() => []);
    return classes.some((keyClass) => keyClass !== 'committed');
  }

  async #saveDates(): Promise<void> {
    const { coordinator, clock, settings, signal } = this.#environment;
    // Retention measures the age of records with implausible timestamps from their object's commit, which this job
    // renews. So the old commit times are saved first, as *date markers*. Timestamps are judged as retention judges
    // them: against the earlier of the local time and the coordinator's, here its time when the lease began.
    const now = Math.min(clock.now(), this.#job.leaseUntil - settings.lease);
    const markers = new DateMarkers(coordinator);
    await sideBySide(await inSlices(undatedRunsOf(this.#job, now), this.#slicer), async (undated) => {
      if (signal.aborted) throw new MillraceError('ERR_MILLRACE_ABORTED', 'the job was cancelled');
      await markers.save(undated, now);
      await this.#slicer.spend(SAVE_WORK + undated.runs.length);
    });
  }

  /**
   * Plans the layout, and then drops the job's own lists of input runs. They are large, and would otherwise stay in
   * memory until the job ends.
   */
  async #layOut(now: number): Promise<Omit<Layout, 'outputs'> & { readonly layout: SerializedLayout }> {
    const needed = await this.#neededTracking();
    const hasLag = this.#job.streams.some(({ stream }) => stream.config.keyCompaction?.minLag !== undefined);
    const commits = await this.#commitTimes(
      this.#job.inputs.filter(({ runs }) => hasLag && runs.some((run) => isEarly(run.firstTimestamp, now))),
    );
    const layout = await inSlices(
      planLayout(this.#job, needed, this.#environment.settings, now, commits),
      this.#slicer,
    );
    this.#job = { ...this.#job, streams: [], inputs: this.#job.inputs.map((input) => ({ ...input, runs: [] })) };
    return {
      layout: serializeLayout(layout),
      dropped: layout.dropped,
      completeTo: layout.completeTo,
      heldFrom: layout.heldFrom,
    };
  }

  /**
   * Fetches the runs with *needed* tracking, which is a stream's newest snapshot and the deltas after it. It does so
   * for each stream whose input runs hold tracking or begin below the log start, and returns the oldest such run and
   * those in the inputs. If a new snapshot makes the answer outdated, the job only copies more tracking than it has to.
   */
  async #neededTracking(): Promise<Map<number, readonly FoundRun[]>> {
    const { coordinator } = this.#environment;
    const logStarts = new Map(this.#job.streams.map(({ stream, firstOffset }) => [stream.streamId, firstOffset]));
    const concerned = new Set<number>();
    for (const { runs } of this.#job.inputs) {
      for (const run of runs) {
        const isHeld = run.firstOffset < (logStarts.get(run.streamId) ?? 0);
        if (isHeld || run.trackingBytes > 0 || run.trackingSnapshot) concerned.add(run.streamId);
      }
    }
    const needed = new Map<number, readonly FoundRun[]>();
    const inputKeys = new Set(this.#plan.inputKeys);
    for (const streamId of concerned) {
      const runs = await neededTracking(coordinator, streamId);
      needed.set(
        streamId,
        runs.filter(({ objectKey }, index) => index === 0 || inputKeys.has(objectKey)),
      );
      await this.#slicer.spend(CALL_WORK + runs.length);
    }
    return needed;
  }

  async #now(): Promise<number> {
    const { coordinator, settings } = this.#environment;
    // Inline objects are merged several times a second, which is too often to ask the coordinator for its time. Their
    // jobs use the coordinator's time when the lease began.
    return this.#plan.inputKeys.some(isInlineKey)
      ? this.#job.leaseUntil - settings.lease
      : coordinator.coordinatorTime();
  }

  async #rewrite(layout: SerializedLayout, now: number, streamRetentions: Map<number, number>): Promise<RewriteResult> {
    const { coordinator, runner, objects, storeId, settings, spillDirectory } = this.#environment;
    const { inputKeys } = this.#plan;
    const isInline = inputKeys.some(isInlineKey);
    if (layout.outputs.length > 0) {
      this.#keys = (await coordinator.reserveObjects(layout.outputs.length)).keys;
    }
    const inputs = this.#job.inputs.map(({ key, generation }) => ({ key, ...decodeGeneration(generation) }));
    const rewrite: RewriteJob = {
      type: 'rewrite',
      kind: this.#job.kind,
      objects,
      storeId,
      createdAt: now,
      inputs: this.#job.inputs.map(({ key, bytes, checksum }) => ({ key, bytes, checksum })),
      contents: isInline ? await coordinator.readInline(inputKeys) : undefined,
      layout,
      keys: this.#keys,
      deadEntries: this.#environment.deadEntries,
      tombstoneRetention: settings.tombstoneRetention,
      streamRetentions,
      compactedAt: await this.#commitTimes(inputs.filter(keepsTombstones)),
      packedKeys: new Set(this.#job.inputs.filter(({ generation }) => hasBlooms(generation)).map(({ key }) => key)),
      bytesPerSecond: settings.bytesPerSecond / settings.maxConcurrentJobs,
      memoryBytes: settings.jobBytes,
      mayWait: this.#environment.mayWait === true,
      spillDirectory,
      spills: needsOf(this.#plan).spills !== false,
      cancel: this.#cancel,
    };
    this.#throwIfLost();
    return runner.rewrite(rewrite);
  }

  async #commitTimes(inputs: readonly { readonly key: string }[]): Promise<Map<string, number>> {
    const markers = new DateMarkers(this.#environment.coordinator);
    const times = new Map<string, number>();
    await sideBySide(inputs, async ({ key }) => {
      times.set(key, await markers.committedAt(key));
    });
    return times;
  }

  /**
   * Commits, and retries after an outage. That is safe even if only the reply was lost, because the coordinator
   * recognizes a repeated commit of a job.
   */
  async #commit(commit: CommitJob): Promise<void> {
    const { coordinator, sleep } = this.#environment;
    const pause = (failures: number): Promise<void> => sleep(COMMIT_PAUSE * failures);
    await retryIf(isOutage, COMMIT_ATTEMPTS, () => coordinator.commitJob(commit), pause);
  }

  /**
   * Renews the lease until the job has ended. A failed renewal is retried at the next heartbeat. The job is cancelled
   * if a renewal is refused, or if none has succeeded for the length of the lease, counted from before the last
   * successful request was sent. That is checked only after each attempt, so the job may outlast its lease.
   */
  async #keepAlive(): Promise<void> {
    const { coordinator, settings, clock, sleep } = this.#environment;
    const { signal } = this.#ended;
    const { jobId, token } = this.#job;
    let renewedAt = clock.monotonic();
    while (!signal.aborted) {
      await sleep(settings.heartbeat, signal);
      if (signal.aborted) return;
      const askedAt = clock.monotonic();
      let held: boolean | undefined;
      try {
        held = await coordinator.renewJob(jobId, token, settings.lease);
      } catch {
        held = undefined;
      }
      if (held === true) renewedAt = askedAt;
      if (held === false || clock.monotonic() - renewedAt >= settings.lease) {
        this.#lose();
        return;
      }
    }
  }

  #lose(): void {
    if (this.#ended.signal.aborted) return;
    this.#lost = true;
    Atomics.store(new Int32Array(this.#cancel), 0, 1);
  }

  #throwIfLost(): void {
    if (this.#lost) throw leaseLost(this.#job, undefined);
  }

  /**
   * Turns the outputs into garbage, and releases the inputs. If the coordinator cannot be reached, it does both by
   * itself when the reservations and the lease expire.
   */
  async #giveUp(): Promise<void> {
    const { coordinator } = this.#environment;
    try {
      for (const key of this.#keys) await coordinator.abortObject(key);
      await coordinator.releaseJob(this.#job.jobId, this.#job.token);
    } catch {
      // The reservations and the lease will expire. The caller reports the error that made the job fail, not this one.
    }
  }
}

/**
 * Returns the `tombstoneRetention`, which is how long key compaction keeps a tombstone, of each stream that sets its
 * own. After a jump of the clock, the driver sets the store's value to `Infinity` so that no tombstone expires. The
 * streams' values must not override that, so none are returned then.
 */
function ownRetentions({ streams }: Job, { tombstoneRetention }: CompactionSettings): Map<number, number> {
  const retentions = new Map<number, number>();
  for (const { stream } of tombstoneRetention === Infinity ? [] : streams) {
    const own = stream.config.keyCompaction?.tombstoneRetention;
    if (own !== undefined) retentions.set(stream.streamId, own);
  }
  return retentions;
}

function leaseLost({ jobId }: Job, cause: unknown): MillraceError {
  if (isMillraceError(cause, 'ERR_MILLRACE_LEASE_LOST')) return cause;
  return new MillraceError('ERR_MILLRACE_LEASE_LOST', `job ${jobId} lost its lease: its outputs are removed`, {
    details: { jobId },
    cause,
  });
}
