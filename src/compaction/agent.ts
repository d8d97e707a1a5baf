/**
 * Finds work and has it done: in the background at an interval, and on demand until nothing is due. Several of them may
 * work on one store, in any number of processes: the coordinator gives each object to one job at a time.
 */
import type { Announcer } from '../base/channels.ts';
import { throwIfAborted } from '../errors/aborted.ts';
import { flag } from '../errors/argument-checks.ts';
import { isMillraceError, MillraceError } from '../errors/millrace-error.ts';
import type { CompleteCoordinator } from '../coordinator/complete/complete-coordinator.ts';
import type { InlineTotals } from '../coordinator/inline-objects.ts';
import type { JobPlan } from '../coordinator/job.ts';
import { MIB } from '../limits/limits.ts';
import type { FooterReader } from './view/dead-records.ts';
import { countJob, type CompactionCounters, newCounters } from './counters.ts';
import { addRound, checkRequest, type CompactRequest, type CompactSummary, newSummary } from './compact-call.ts';
import { dryRun } from './job/dry-run.ts';
import type { RunAccess } from './feeds/entry-judge.ts';
import { IndexPruner, type Pruning } from './feeds/index-pruner.ts';
import type { DeadEntries } from './rewrite/page-rewriter.ts';
import { fillsMerge, InlineMoves } from './inline-moves.ts';
import { JobCeiling } from './job/job-ceiling.ts';
import { JOB_LIMITS, type JobLimits, WHOLE_JOB_LIMITS } from './common/job-limits.ts';
import { type JobEnvironment, type JobReport, runPlan } from './job/job-run.ts';
import { findJobs } from './plan/plan.ts';
import { needsOf } from './common/needs.ts';
import { planShare, type Room, within } from './plan/plan-share.ts';
import type { Plan, PlanRequest } from './plan/plan-groups.ts';
import { QuietKeys } from './plan/quiet-keys.ts';
import { Reclaimer } from './reclaim.ts';
import { RestingInputs } from './job/resting-inputs.ts';
import { type Round, runJobs } from './job/round.ts';
import { RunBacklog } from './run-backlog.ts';
import type { CompactionSettings } from './common/settings.ts';
import { type RunStep, SteppedJob } from './job/stepped-job.ts';
import { surveyOf } from './view/survey.ts';
import type { CompactionView } from './view/view.ts';
import { ViewLoader } from './view/view-loader.ts';
import { isShortage } from '../base/descriptors.ts';
import { inSlices } from '../base/slices.ts';
import { Turns } from '../base/turns.ts';
import { backoff } from '../base/backoff.ts';

export type { CompactRequest, CompactSummary } from './compact-call.ts';

export interface CompactionAgentOptions extends Omit<JobEnvironment, 'signal' | 'claimed' | 'deadEntries'> {
  readonly coordinator: CompleteCoordinator;
  /** Default nobody hears of the jobs. */
  readonly announcer?: Announcer;
  /** Default dead bytes are estimated from offsets alone. */
  readonly readFooter?: FooterReader;
  /** Default the indexes of feeds keep their dead entries. */
  readonly segments?: RunAccess;
  /** Tombstones are kept while it says no. Default always yes. */
  readonly trustsClock?: () => boolean;
  /** As in `PlanRequest`. */
  readonly isAgeGiven?: boolean;
  readonly areGenerationsGiven?: boolean;
  /** On the disk that holds the objects, if that is known. */
  readonly freeBytes?: () => number | undefined;
  /** For tests: smaller limits are hit sooner. */
  readonly limits?: Partial<JobLimits> | undefined;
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
/** Key compaction reads its inputs up to three times, and has half of a reservation's hour for that. */
const KEY_PASS_SECONDS = 600;
/** Of the free space, for the copies of a merge. The rest is for appends, and for inputs that await their deletion. */
const DOUBLED_SHARE = 1 / 4;

export class CompactionAgent {
  readonly counters: CompactionCounters = newCounters();
  readonly #options: CompactionAgentOptions;
  readonly #views: ViewLoader;
  readonly #resting: RestingInputs;
  readonly #reclaimer = new Reclaimer();
  readonly #ceiling: JobCeiling;
  readonly #limits: JobLimits;
  readonly #backlog: RunBacklog;
  readonly #inline: InlineMoves;
  readonly #indexes: IndexPruner;
  readonly #quietKeys = { dirt: new QuietKeys(), deadlines: new QuietKeys() };
  /** Jobs with steps left, oldest first. */
  #unfinished: readonly SteppedJob[] = [];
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
    this.#inline = new InlineMoves(options.coordinator, (plan, signal) => this.#run(plan, signal));
    this.#ceiling = new JobCeiling(options.clock);
    this.#limits = options.coordinator.takesStreamRanges ? { ...JOB_LIMITS, ...options.limits } : WHOLE_JOB_LIMITS;
    this.#backlog = new RunBacklog({ ...options, limits: this.#limits, wake: () => this.#wakeForRuns() });
    const segments = options.coordinator.takesStreamRanges ? options.segments : undefined;
    this.#indexes = new IndexPruner({
      ...options,
      segments,
      limits: this.#limits,
      failed: (error) => this.#countFailure(error),
    });
  }

  /** Looks for work from now on. */
  start(): void {
    this.#background ??= this.#loop();
  }

  /** Gives running jobs up and waits until nothing of them is left. Calls of `compact` reject. Final. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#waking.abort();
    this.#backlog.removed(Infinity);
    await this.#background;
    await this.#indexes.settled();
    await this.#turns.settled();
    await this.#inline.settled();
  }

  /** Records have died: starts a background round now if they are many, for fast ingest outruns the interval. */
  async nudge(): Promise<void> {
    const { committedBytes, liveBytes } = await this.#options.coordinator.stats();
    const deadBytes = committedBytes - liveBytes;
    const isMuch = deadBytes >= this.#deadBytes + WAKING_BYTES;
    if (isMuch || deadBytes < this.#deadBytes) this.#deadBytes = deadBytes;
    if (isMuch) this.#waking.abort();
  }

  /** Before a flush of so many runs is committed: what it is to wait for, if merges have fallen far behind. */
  admit(runs: number): Promise<void> | undefined {
    return this.isEnabled ? this.#backlog.admit(runs) : undefined;
  }

  /** So much waits inline. Whole merges of it start now, beside any round: a long job must not hold them up. */
  noteInline(totals: InlineTotals): void {
    if (!this.isEnabled || this.#inline.isBusy || !fillsMerge(totals)) return;
    // A coordinator that fails is reported by the next round.
    this.#options.coordinator
      .compactionPaused()
      .then((isPaused) => (isPaused ? undefined : this.#moveInline(false)))
      .catch(() => undefined);
  }

  /** Whether it was started, and is not paused in this process. */
  get isEnabled(): boolean {
    return this.#background !== undefined && !this.#paused;
  }

  /** After `stop`: does a bounded share of what is due, most urgent first. Failed jobs are counted, not thrown. */
  async catchUp(signal: AbortSignal): Promise<void> {
    if (await this.#options.coordinator.compactionPaused()) return;
    await this.#moveInline(true, signal);
    let requestedAt: number | undefined;
    const { bytesPerSecond, maxConcurrentJobs } = this.#options.settings;
    let budget = Math.min(SHARE_BYTES, (bytesPerSecond / maxConcurrentJobs) * SHARE_SECONDS);
    const spentAt = this.counters.readBytes + budget;
    const isOver = (): boolean => this.counters.readBytes >= spentAt;
    while (!signal.aborted && budget > 0) {
      const view = this.#resting.without(await this.#views.load(false, false, signal));
      requestedAt ??= view.now;
      const request = { ...this.#requestFor(view), requestedAt };
      const { plans, bytes } = await inSlices(planShare(request, budget));
      const jobs = this.#jobsOf(plans, within(request, budget));
      if ((await this.#runJobs(jobs, signal, isOver)).reports.length === 0) break;
      budget -= bytes;
    }
    // Short processes take a sample as seldom as they have other work.
    if (this.counters.inputs > 0) await this.#indexes.prune(this.#pruning(signal, isOver));
  }

  /**
   * While the disk is full, runs the jobs that free space. Without a signal, `stop` ends it. Key compaction changes
   * what readers see, so it runs only where compaction is on, or for the call of `compact` that has `asked`.
   */
  async reclaim(
    room: Room,
    signal: AbortSignal = this.#stopping.signal,
    asked?: CompactRequest,
  ): Promise<CompactSummary> {
    const summary = newSummary();
    if (signal.aborted || !room.isFull()) return summary;
    const streamId = asked === undefined ? undefined : await checkRequest(this.#options.coordinator, asked);
    const step = async (): Promise<boolean> => {
      throwIfAborted(asked?.signal);
      const request = this.#requestFor(this.#resting.without(await this.#views.load()));
      const environment = { ...this.#options, settings: this.#settings, signal };
      return this.#reclaimer.once({ ...request, streamId }, room, {
        signal,
        compactsKeys: asked !== undefined || (this.isEnabled && !(await environment.coordinator.compactionPaused())),
        measure: (plan) =>
          dryRun(this.#jobsOf([plan], request)[0] as SteppedJob, room, environment).catch((error: unknown) => {
            if (signal.aborted) return undefined;
            this.#resting.failed(plan, error);
            this.#countFailure(error);
            return undefined;
          }),
        run: async (plan) => {
          const { reports, errors } = await this.#runJobs(this.#jobsOf([plan], request), signal);
          addRound(summary, { reports });
          return reports.length > 0 && errors.length === 0;
        },
      });
    };
    while (!signal.aborted && room.isFull()) if (!(await this.#turns.take(step))) break;
    return summary;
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
   * once the others have ended; `ERR_MILLRACE_STREAM_NOT_FOUND`, `ERR_MILLRACE_CLOSED`. Adds to `summary`.
   */
  async compact(request: CompactRequest = {}, summary: CompactSummary = newSummary()): Promise<CompactSummary> {
    const streamId = await checkRequest(this.#options.coordinator, request);
    const force = flag('force', request.force);
    const isOver = (): boolean => request.signal?.aborted === true;
    const moving = { signal: this.#stopping.signal, takesRest: true, isOver };
    const move = async (): Promise<Round> => {
      const round = await this.#inline.move(moving);
      // Under steady appends there is always more.
      return { ...round, planned: round.planned - round.reports.length };
    };
    const [moved] = await Promise.allSettled([this.#untilDone(move, request, summary)]);
    await this.#runDue({ force, streamId }, request, summary);
    if (streamId === undefined) {
      const { jobs } = summary;
      const prune = async (): Promise<Round> => {
        const pass = await this.#indexes.prune({ ...this.#pruning(moving.signal, isOver), force });
        addRound(summary, pass);
        // Under steady removals every pass has jobs, so they earn it no further attempts.
        return { ...pass, reports: [] };
      };
      await this.#untilDone(() => this.#turns.take(prune), request, summary);
      // The old pages are now dead bytes in the objects that they share with other streams.
      if (summary.jobs > jobs) await this.#runDue({ force }, request, summary);
    }
    if (moved.status === 'rejected') throw moved.reason;
    return summary;
  }

  async #runDue(
    scope: Pick<PlanRequest, 'force' | 'streamId'>,
    request: CompactRequest,
    summary: CompactSummary,
  ): Promise<void> {
    const { now: requestedAt } = await this.#options.coordinator.stats();
    let hasMergedInVain = false;
    const round = async (): Promise<Round> => {
      const done = await this.#round({ ...scope, requestedAt, hasMergedInVain }, request.signal);
      hasMergedInVain ||= mergedInVain(done);
      return done;
    };
    await this.#untilDone(() => this.#turns.take(round), request, summary);
  }

  #pruning(signal: AbortSignal, isOver: () => boolean): Pruning {
    return { signal, isOver, run: (plan, dead) => this.#run(plan, signal, dead) };
  }

  #tendIndexes(view: CompactionView): void {
    const { signal } = this.#stopping;
    const isOver = (): boolean => this.#paused || this.counters.paused || signal.aborted;
    const run: Pruning['run'] = (plan, dead) =>
      this.#turns.take(async () => (isOver() ? undefined : this.#run(plan, signal, dead)));
    this.#indexes.tend(view, { signal, isOver, run });
  }

  #moveInline(takesRest: boolean, signal: AbortSignal = this.#stopping.signal): Promise<Round> {
    return this.#inline.move({ signal, takesRest, skips: (key) => this.#resting.isResting(key) });
  }

  async #untilDone(next: () => Promise<Round>, request: CompactRequest, summary: CompactSummary): Promise<void> {
    for (let fruitless = 0; ;) {
      this.#throwIfStopped();
      throwIfAborted(request.signal);
      const round = await next();
      addRound(summary, round);
      if (round.planned === 0) return;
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
        return;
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
    let hasMore = false;
    while (!signal.aborted) {
      if (!hasMore) {
        if (!this.#waking.signal.aborted) this.#backlog.removed(Infinity);
        await sleep(backoff(failures, settings.interval, Math.max(PAUSE_MAX, settings.interval)), this.#waking.signal);
      }
      hasMore = false;
      this.#waking = new AbortController();
      if (signal.aborted || this.#paused) continue;
      try {
        this.counters.paused = await this.#options.coordinator.compactionPaused();
        if (this.counters.paused) continue;
        await this.#moveInline(true);
        const { reports } = await this.#turns.take(() => this.#round({}));
        hasMore = reports.some(({ plan }) => this.#unfinished.length > 0 || needsOf(plan).continues === true);
        failures = 0;
      } catch (error) {
        this.#countFailure(error);
        failures += 1;
      }
    }
  }

  /** Flushes do not wait for merges that the user has slowed down, put off or limited. */
  #wakeForRuns(): boolean {
    const { settings, isAgeGiven = false, areGenerationsGiven = false } = this.#options;
    this.#waking.abort();
    const isHeldBack = settings.bytesPerSecond < Infinity || (isAgeGiven && settings.minFirstGenerationAge > 0);
    return !isHeldBack && !areGenerationsGiven && !this.#stopping.signal.aborted;
  }

  /**
   * Plans once, runs the plans, and goes on with unfinished jobs. In the background, inputs that have failed lately are
   * left out.
   */
  async #round(request: Omit<PlanRequest, 'view' | 'settings'>, callerSignal?: AbortSignal): Promise<Round> {
    const { clock, settings } = this.#options;
    const { signal } = this.#stopping;
    const isRequested = request.requestedAt !== undefined;
    const loaded = await this.#views.load(request.force, isRequested, signal, request.streamId !== undefined);
    this.counters.survey = surveyOf(loaded);
    const base = this.#requestFor(isRequested ? loaded : this.#resting.without(loaded));
    const busy = new Map(this.#unfinished.flatMap(({ keys, plan }) => keys.map((key) => [key, plan.kind] as const)));
    const plans = await inSlices(findJobs({ ...request, ...base, busy, quietKeys: this.#quietKeys }));
    const taken = new Set(plans.flatMap(({ inputKeys }) => inputKeys));
    const resumed = this.#unfinished.filter(({ keys }) => !keys.some((key) => taken.has(key)));
    const begun = this.#jobsOf(plans, base);
    // A long job must not keep the next deadline from being noticed.
    const overAt = isRequested ? Infinity : clock.monotonic() + settings.interval;
    const isOver = (): boolean => clock.monotonic() >= overAt || callerSignal?.aborted === true;
    const round = await this.#runJobs([...resumed, ...begun].sort(byUrgency), signal, isOver);
    this.#unfinished = [...this.#unfinished, ...begun].filter(({ hasEnded }) => !hasEnded);
    if (!isRequested) this.#tendIndexes(loaded);
    return round;
  }

  #requestFor(view: CompactionView): PlanRequest & { readonly limits: JobLimits } {
    const settings = this.#ceiling.lower(this.#settings);
    const readable = (settings.bytesPerSecond / settings.maxConcurrentJobs) * KEY_PASS_SECONDS;
    const keyedBytes = Math.min(this.#limits.keyedBytes, this.#ceiling.bytes, readable);
    const limits = this.#limits.sweeps ? { ...this.#limits, keyedBytes } : this.#limits;
    const { isAgeGiven, areGenerationsGiven } = this.#options;
    return { view, settings, limits, isAgeGiven, areGenerationsGiven };
  }

  #jobsOf(plans: readonly Plan[], { view, settings }: PlanRequest): SteppedJob[] {
    if (plans.length === 0) return [];
    const objects = new Map(view.objects.map((object) => [object.key, object]));
    const limits = { ...this.#limits, maxBytes: settings.maxBytes };
    return plans.map((plan) => {
      const inputs = plan.inputKeys.flatMap((key) => objects.get(key) ?? []);
      const freeBytes = needsOf(plan).removesRuns === true ? this.#options.freeBytes?.() : undefined;
      const doubledBytes = (freeBytes ?? Infinity) * DOUBLED_SHARE;
      return new SteppedJob(plan, inputs, this.#options.coordinator, { ...limits, doubledBytes });
    });
  }

  async #runJobs(jobs: readonly SteppedJob[], signal: AbortSignal, isOver = (): boolean => false): Promise<Round> {
    const { settings, clock } = this.#options;
    const run: RunStep = (step) => this.#run(step, signal);
    const round = await runJobs(jobs, { lanes: settings.maxConcurrentJobs, limits: this.#limits, signal, run, isOver });
    if (round.errors.length === 0) this.counters.lastSuccessAt = clock.now();
    return round;
  }

  async #run(plan: JobPlan, signal: AbortSignal, deadEntries?: DeadEntries): Promise<JobReport | undefined> {
    let inputBytes = Infinity;
    const claimed = (bytes: number): void => void (inputBytes = bytes);
    this.counters.running += 1;
    const startedAt = this.#options.clock.monotonic();
    try {
      const hints = { ...plan.hints, joinRuns: !this.#resting.hadConflict(plan) };
      const environment = { ...this.#options, settings: this.#settings, signal, claimed, deadEntries };
      const report = await runPlan({ ...plan, hints }, environment);
      if (report === undefined) return undefined;
      this.#resting.succeeded(plan);
      this.#backlog.removed(report.runsRemoved);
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
      // A sweep takes one stream out of objects that stay. A view that missed this would plan the sweep for ever.
      if (needsOf(plan).sweptTo !== undefined) this.#views.forget(plan.inputKeys);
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

  #throwIfStopped(): void {
    if (!this.#stopping.signal.aborted) return;
    throw new MillraceError('ERR_MILLRACE_CLOSED', 'compaction was stopped');
  }
}

function byUrgency({ plan: left }: SteppedJob, { plan: right }: SteppedJob): number {
  return (left.rank ?? 0) - (right.rank ?? 0);
}

function mergedInVain({ reports }: Round): boolean {
  const merges = reports.filter(({ plan }) => needsOf(plan).removesRuns === true);
  return merges.length > 0 && merges.reduce((sum, { runsRemoved }) => sum + runsRemoved, 0) <= 0;
}
