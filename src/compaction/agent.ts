/**
 * Finds work and has it done: in the background at an interval, and on demand until nothing is due. Several of them may
 * work on one store, in any number of processes: the coordinator gives each object to one job at a time.
 */
import type { Announcer } from '../base/channels.ts';
import { throwIfAborted } from '../errors/aborted.ts';
import { checkSignal, flag, invalid, shown } from '../errors/argument-checks.ts';
import { isMillraceError, MillraceError, packError, unpackError } from '../errors/millrace-error.ts';
import { checkOptionNames } from '../errors/option-names.ts';
import type { CompleteCoordinator } from '../coordinator/complete/complete-coordinator.ts';
import type { JobPlan } from '../coordinator/job.ts';
import { MIB } from '../limits/limits.ts';
import type { FooterReader } from './dead-records.ts';
import { countJob, type CompactionCounters, newCounters } from './counters.ts';
import { JobCeiling } from './job-ceiling.ts';
import { type JobEnvironment, type JobReport, runPlan } from './job-run.ts';
import { planJobs } from './plan.ts';
import { planShare, type Room } from './plan-share.ts';
import { JOB_RUNS_MAX, liveBytesOf, type PlanRequest } from './plan-groups.ts';
import { reclaimOnce } from './reclaim.ts';
import { RestingInputs } from './resting-inputs.ts';
import type { CompactionSettings } from './settings.ts';
import { surveyOf } from './survey.ts';
import type { CompactionView } from './view.ts';
import { ViewLoader } from './view-loader.ts';
import { isShortage } from '../base/descriptors.ts';
import { Turns } from '../base/turns.ts';
import { backoff } from '../base/backoff.ts';

export interface CompactionAgentOptions extends Omit<JobEnvironment, 'signal'> {
  readonly coordinator: CompleteCoordinator;
  /** Default nobody hears of the jobs. */
  readonly announcer?: Announcer;
  /** Default dead bytes are estimated from offsets alone. */
  readonly readFooter?: FooterReader;
  /** Tombstones are kept while it says no. Default always yes. */
  readonly trustsClock?: () => boolean;
}

const REQUEST_OPTIONS: ReadonlySet<string> = new Set(['stream', 'force', 'signal']);

/** What `compact` is to do. */
export interface CompactRequest {
  /** Only objects that hold this stream. Default all. */
  readonly stream?: string;
  /** Ignore ages and ratios. Default false. */
  readonly force?: boolean;
  /** Ends the work between two rounds of jobs, with `ERR_MILLRACE_ABORTED`. What was committed stays. */
  readonly signal?: AbortSignal;
}

/** What one call of `compact` has done. */
export interface CompactSummary {
  /** Jobs that were committed. */
  jobs: number;
  /** Objects that they read. */
  inputs: number;
  /** Objects that they wrote. */
  outputs: number;
  /** Bytes read. */
  readBytes: number;
  /** Bytes written. */
  writtenBytes: number;
  /** User records that are in no output: trimmed ones, and those that a later one of their key replaces. */
  recordsDropped: number;
  /** Why objects that were due for deletion are still there; absent if none are. They are tried again later. */
  deletionError?: MillraceError;
}

/** Rounds in a row that end with retryable errors, or in which others had all the inputs, before `compact` gives up. */
const FRUITLESS_ROUNDS_MAX = 5;
/** With the pauses between them, about as long as a read waits for a descriptor. */
const SHORTAGE_ROUNDS_MAX = 11;
const FRUITLESS_PAUSE = 200;
/** Pauses between rounds grow up to this while the coordinator cannot be reached. */
const PAUSE_MAX = 300_000;

/** So many newly dead bytes in committed objects start a round before its time. */
const WAKING_BYTES: number = 32 * MIB;
/** What `catchUp` reads at most. */
const SHARE_BYTES: number = 256 * MIB;
/** Or what a throttled job reads in so many seconds: one that closing gives up is work lost, at every close. */
const SHARE_SECONDS = 2;
/** Jobs with more runs take turns: each run takes kilobytes of heap, here and in the worker. */
const LARGE_JOB_RUNS: number = JOB_RUNS_MAX / 2;

interface Round {
  readonly planned: number;
  readonly reports: readonly JobReport[];
  readonly errors: readonly MillraceError[];
}

export class CompactionAgent {
  readonly counters: CompactionCounters = newCounters();
  readonly #options: CompactionAgentOptions;
  readonly #views: ViewLoader;
  readonly #resting: RestingInputs;
  readonly #ceiling: JobCeiling;
  readonly #stopping: AbortController = new AbortController();
  #background: Promise<void> | undefined;
  #paused = false;
  /** Ends the wait for the next background round. */
  #waking: AbortController = new AbortController();
  /** The least dead bytes that `nudge` has seen since it last started a round. */
  #deadBytes = 0;
  /** Rounds follow each other: two at once would plan the same jobs. */
  readonly #turns = new Turns();

  constructor(options: CompactionAgentOptions) {
    this.#options = options;
    this.#views = new ViewLoader(options.coordinator, options.settings, options.readFooter);
    this.#resting = new RestingInputs(options.clock);
    this.#ceiling = new JobCeiling(options.clock);
  }

  /** Looks for work from now on. */
  start(): void {
    this.#background ??= this.#loop();
  }

  /** Gives running jobs up and waits until nothing of them is left. Calls of `compact` reject. Final. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#waking.abort();
    await this.#background;
    await this.#turns.settled();
  }

  /** Records have died: starts a background round now if they are many, for fast ingest outruns the interval. */
  async nudge(): Promise<void> {
    const { committedBytes, liveBytes } = await this.#options.coordinator.stats();
    const deadBytes = committedBytes - liveBytes;
    const isMuch = deadBytes >= this.#deadBytes + WAKING_BYTES;
    if (isMuch || deadBytes < this.#deadBytes) this.#deadBytes = deadBytes;
    if (isMuch) this.#waking.abort();
  }

  /** Whether it was started, and is not paused in this process. */
  get isEnabled(): boolean {
    return this.#background !== undefined && !this.#paused;
  }

  /** After `stop`: does a bounded share of what is due, most urgent first. Failed jobs are counted, not thrown. */
  async catchUp(signal: AbortSignal): Promise<void> {
    if (await this.#options.coordinator.compactionPaused()) return;
    let requestedAt: number | undefined;
    const { bytesPerSecond, maxConcurrentJobs } = this.#options.settings;
    let budget = Math.min(SHARE_BYTES, (bytesPerSecond / maxConcurrentJobs) * SHARE_SECONDS);
    while (!signal.aborted) {
      const view = this.#resting.without(await this.#views.load(false, false, signal));
      requestedAt ??= view.now;
      const { plans, bytes } = planShare({ view, settings: this.#settings, requestedAt }, budget);
      if ((await this.#runAll(plans, view, signal)).reports.length === 0) return;
      budget -= bytes;
    }
  }

  /** While the disk is full, frees the objects that a few live bytes keep. Without a signal, `stop` ends it. */
  async reclaim(room: Room, signal: AbortSignal = this.#stopping.signal): Promise<void> {
    const step = async (): Promise<boolean> => {
      const view = this.#resting.without(await this.#views.load());
      const run = async (plan: JobPlan): Promise<boolean> =>
        (await this.#runAll([plan], view, signal)).reports.length > 0;
      return reclaimOnce({ view, settings: this.#settings }, room, run);
    };
    while (!signal.aborted && room.isFull()) if (!(await this.#turns.take(step))) return;
  }

  /** Starts no more jobs in the background of this process; running ones go on, and so does `compact`. */
  pause(): void {
    this.#paused = true;
    this.counters.paused = true;
  }

  /** Ends the pause of this process; one of the whole store stays. */
  resume(): void {
    this.#paused = false;
    this.counters.paused = false;
  }

  /**
   * Runs jobs until none is due. Rejects with the error of a job that cannot succeed (an input is missing or damaged)
   * once the others have ended; `ERR_MILLRACE_STREAM_NOT_FOUND`, `ERR_MILLRACE_CLOSED`.
   */
  async compact(request: CompactRequest = {}): Promise<CompactSummary> {
    checkOptionNames(request, REQUEST_OPTIONS, 'compact');
    const force = flag('force', request.force);
    checkSignal(request.signal);
    const streamId = await this.#streamIdOf(request.stream);
    const summary = { jobs: 0, inputs: 0, outputs: 0, readBytes: 0, writtenBytes: 0, recordsDropped: 0 };
    const { now: requestedAt } = await this.#options.coordinator.stats();
    for (let fruitless = 0; ;) {
      this.#throwIfStopped();
      throwIfAborted(request.signal);
      const round = await this.#turns.take(() => this.#round({ force, streamId, requestedAt }));
      addRound(summary, round);
      if (round.planned === 0) return summary;
      // Jobs that were given up say that they were aborted.
      this.#throwIfStopped();
      const failure = round.errors.find(({ retryable }) => !retryable);
      if (failure !== undefined) throw failure;
      if (round.reports.length > 0) {
        fruitless = 0;
        continue;
      }
      fruitless += 1;
      if (fruitless >= (round.errors.some(isShortage) ? SHORTAGE_ROUNDS_MAX : FRUITLESS_ROUNDS_MAX)) {
        const [error] = round.errors;
        if (error !== undefined) throw error;
        // Others have the inputs, and finish what they have begun.
        return summary;
      }
      await this.#options.sleep(FRUITLESS_PAUSE * fruitless);
    }
  }

  get #settings(): CompactionSettings {
    const { settings, trustsClock } = this.#options;
    return trustsClock?.() === false ? { ...settings, tombstoneRetention: Infinity } : settings;
  }

  async #loop(): Promise<void> {
    const { sleep, settings } = this.#options;
    const { signal } = this.#stopping;
    let failures = 0;
    while (!signal.aborted) {
      await sleep(backoff(failures, settings.interval, Math.max(PAUSE_MAX, settings.interval)), this.#waking.signal);
      this.#waking = new AbortController();
      if (signal.aborted || this.#paused) continue;
      try {
        this.counters.paused = await this.#options.coordinator.compactionPaused();
        if (this.counters.paused) continue;
        await this.#turns.take(() => this.#round({}));
        failures = 0;
      } catch (error) {
        this.#countFailure(error);
        failures += 1;
      }
    }
  }

  /** Plans once and runs the plans. In the background, inputs that have failed lately are left out. */
  async #round(request: Omit<PlanRequest, 'view' | 'settings'>): Promise<Round> {
    const { signal } = this.#stopping;
    const isRequested = request.requestedAt !== undefined;
    const loaded = await this.#views.load(request.force, isRequested, signal, request.streamId !== undefined);
    this.counters.survey = surveyOf(loaded);
    const view = isRequested ? loaded : this.#resting.without(loaded);
    return this.#runAll(planJobs({ ...request, view, settings: this.#ceiling.lower(this.#settings) }), view, signal);
  }

  async #runAll(plans: readonly JobPlan[], view: CompactionView, signal: AbortSignal): Promise<Round> {
    const reports: JobReport[] = [];
    const errors: MillraceError[] = [];
    const objects = new Map(view.objects.map((object) => [object.key, object]));
    const large = new Turns();
    const run = (plan: JobPlan): Promise<JobReport | undefined> => {
      const inputs = plan.inputKeys.flatMap((key) => objects.get(key) ?? []);
      const bytes = liveBytesOf(inputs);
      return inputs.reduce((sum, { liveRuns }) => sum + liveRuns, 0) <= LARGE_JOB_RUNS
        ? this.#run(plan, bytes, signal)
        : large.take(async () => (signal.aborted ? undefined : this.#run(plan, bytes, signal)));
    };
    const queue = plans[Symbol.iterator]();
    const lanes = Math.min(plans.length, this.#options.settings.maxConcurrentJobs);
    await Promise.all(
      Array.from({ length: lanes }, async () => {
        for (const plan of queue) {
          if (signal.aborted) return;
          try {
            const report = await run(plan);
            if (report !== undefined) reports.push(report);
          } catch (error) {
            errors.push(codedError(error));
          }
        }
      }),
    );
    if (errors.length === 0) this.counters.lastSuccessAt = this.#options.clock.now();
    return { planned: plans.length, reports, errors };
  }

  async #run(plan: JobPlan, inputBytes: number, signal: AbortSignal): Promise<JobReport | undefined> {
    this.counters.running += 1;
    const startedAt = this.#options.clock.monotonic();
    try {
      const hints = { ...plan.hints, joinRuns: !this.#resting.hadConflict(plan) };
      const report = await runPlan({ ...plan, hints }, { ...this.#options, settings: this.#settings, signal });
      if (report === undefined) return undefined;
      this.#resting.succeeded(plan);
      countJob(this.counters, report);
      this.#tell(report, startedAt);
      return report;
    } catch (error) {
      if (!signal.aborted) {
        this.#resting.failed(plan, error);
        this.#ceiling.failed(inputBytes, this.#options.clock.monotonic() - startedAt, error);
        this.#countFailure(error);
      }
      throw error;
    } finally {
      this.counters.running -= 1;
    }
  }

  #tell({ plan, inputs, outputs, result }: JobReport, startedAt: number): void {
    this.#options.announcer?.tell('compaction', () => {
      const { readBytes, writtenBytes, recordsDropped } = result.counters;
      const duration = this.#options.clock.monotonic() - startedAt;
      return { kind: plan.kind, inputs, outputs, readBytes, writtenBytes, recordsDropped, duration };
    });
  }

  #countFailure(error: unknown): void {
    this.#options.announcer?.tell('error', () => ({ where: 'compaction' as const, error }));
    this.counters.failures += 1;
    if (isMillraceError(error, 'ERR_MILLRACE_LEASE_LOST')) this.counters.leasesLost += 1;
    if (isMillraceError(error, 'ERR_MILLRACE_CONFLICT')) this.counters.conflicts += 1;
    this.counters.lastError = isMillraceError(error) ? error.code : String(error);
  }

  async #streamIdOf(name: string | undefined): Promise<number | undefined> {
    if (name === undefined) return undefined;
    if (typeof name !== 'string') throw invalid(`option stream must be a stream name, not ${shown(name)}`);
    const stream = await this.#options.coordinator.findStream(name);
    if (stream !== undefined) return stream.streamId;
    throw new MillraceError(
      'ERR_MILLRACE_STREAM_NOT_FOUND',
      `cannot compact: stream ${JSON.stringify(name)} does not exist`,
      {
        details: { stream: name },
      },
    );
  }

  #throwIfStopped(): void {
    if (!this.#stopping.signal.aborted) return;
    throw new MillraceError('ERR_MILLRACE_CLOSED', 'compaction was stopped');
  }
}

/** A broken invariant or a dead worker ends `compact` like any other failure of a job. */
function codedError(error: unknown): MillraceError {
  return isMillraceError(error) ? error : unpackError(packError(error, 'ERR_MILLRACE_WORKER_DIED'));
}

function addRound(summary: CompactSummary, { reports }: Round): void {
  for (const { inputs, outputs, result } of reports) {
    summary.jobs += 1;
    summary.inputs += inputs;
    summary.outputs += outputs;
    summary.readBytes += result.counters.readBytes;
    summary.writtenBytes += result.counters.writtenBytes;
    summary.recordsDropped += result.counters.recordsDropped;
  }
}
