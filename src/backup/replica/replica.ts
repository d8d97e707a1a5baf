/** The background task that keeps a replica up to date, and those who wait for it. */
import { messageOf } from '../../base/any-error.ts';
import type { Background, Task } from '../../base/background.ts';
import { backoff } from '../../base/backoff.ts';
import type { ChangeGate } from '../../base/change-gate.ts';
import { SteadyTime } from '../../base/clock.ts';
import { isSystemError } from '../../base/system-error.ts';
import { streamRules } from '../../coordinator/queries/due-queries.ts';
import { throwIfAborted, unlessAborted } from '../../errors/aborted.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import { isLostUpload } from '../../object/object-errors.ts';
import { S3_MODULE } from '../../object/own-modules.ts';
import { retryIf } from '../../object/retry.ts';
import { Lineage } from '../lineage.ts';
import { nameOf } from '../target/catalogue.ts';
import type { ReplicaSettings } from '../../store/config/replica-options.ts';
import { openFailure } from '../../store/directory/creation.ts';
import type { ReplicaStats } from '../../store/stats/stats.ts';
import { Admission } from './admission.ts';
import { Departure } from './departure.ts';
import { LOOK_INTERVAL, Progress } from './progress.ts';
import { originOf, type Revived } from './revive.ts';
import { Shipper } from './shipper.ts';
import { isVacant } from './sight.ts';
import type { ReplicaSource } from './source.ts';
import { Standby } from './standby.ts';
import type { Target } from './target.ts';
import type { Tenure } from './tenure.ts';

/** An attempt that does not get on for so long is an outage, although it has not failed. */
const STALL_TIME = 60_000;
/** An outage is tried again after this, doubling up to the maximum, unless a tick comes first. */
const RETRY_FIRST = 250;
const RETRY_MAX = 10_000;
const RACES_MAX = 3;
/** With unsent edits, a store asks at least this often whether it was replaced. */
const CHECK_INTERVAL = 10_000;

/** `needed`: after `open` or for the first edit. `any`: at a tick or for a caller. `last`: at `close()` or exit. */
type Occasion = 'needed' | 'any' | 'last';

interface Waiter {
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

export interface ReplicaParts {
  readonly settings: ReplicaSettings;
  readonly source: ReplicaSource;
  readonly target: Target;
  readonly tenure: Tenure;
  readonly background: Background;
  readonly revived: Revived;
}

export class Replica {
  readonly departure: Departure;
  readonly gate: ChangeGate;
  readonly #settings: ReplicaSettings;
  readonly #source: ReplicaSource;
  readonly #target: Target;
  readonly #tenure: Tenure;
  readonly #lineage: Lineage;
  readonly #progress: Progress;
  readonly #revived: Revived;
  readonly #admission: Admission;
  readonly #background: Background;
  readonly #task: Task;
  /** A clock that jumps ahead must not expire the history. */
  readonly #time: SteadyTime;
  readonly #steps = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  readonly #ending = new AbortController();
  readonly #waiters = new Set<Waiter>();
  readonly #counters = { points: 0, sentBytes: 0 };
  readonly #cancels: ((() => void) | undefined)[] = [];
  /** Until the store has a term. */
  #standby: Standby | undefined;
  #shipper: Shipper | undefined;
  #point: number | undefined;
  /** The target has all that was acknowledged before this monotonic time. */
  #currentAt: number;
  /** Of passes in a row. */
  #failures = 0;
  /** The last pass had nothing to send. */
  #isQuiet = false;
  #isEager = false;
  #probedAt = -Infinity;
  #cancelRetry: (() => void) | undefined;
  #cancelWatch: (() => void) | undefined;
  #hasWarnedOfDeadline = false;

  private constructor({ settings, source, target, tenure, background, revived }: ReplicaParts) {
    const { environment, paths, gate } = source;
    const lineage = new Lineage(environment.fileSystem, paths.root, target.descriptor);
    this.gate = source.ledger.editGate = gate;
    this.#settings = settings;
    this.#source = source;
    this.#target = target;
    this.#tenure = tenure;
    this.#lineage = lineage;
    this.#progress = new Progress(source);
    this.#revived = revived;
    this.#background = background;
    this.#task = background.task('replica', 'replica');
    this.#time = new SteadyTime(background.clock);
    this.#currentAt = background.clock.monotonic();
    // A slow target is no stalled one, but `close()` does not wait for pruning alone.
    target.onAnswer = () => {
      this.#admission.answered();
      if (!this.#task.signal.aborted || this.#progress.hasUnsentEdits) Atomics.add(this.#steps, 0, 1);
    };
    const common = { source, target, tenure, progress: this.#progress };
    this.departure = new Departure({
      ...common,
      background,
      task: this.#task,
      steps: this.#steps,
      pass: () => this.#pass('last'),
      giveUp: () => this.#admission.giveUp(closed('had answered')),
      end: () => this.#end(),
    });
    const { sight, wasMissing, restored, isBehind } = revived;
    const origin = originOf(environment, paths.root);
    this.#standby = new Standby({ source, target, tenure, lineage, origin, retain: settings.retain }, sight);
    const hasRival = sight?.latest !== undefined && !isVacant(sight, lineage, origin);
    this.#admission = new Admission({
      ...common,
      isNewcomer: wasMissing || restored !== undefined || hasRival || isBehind === true,
      standby: this.#standby,
      claimTimeout: settings.claimTimeout,
      takeTerm: () => void this.#task.attempt(() => this.#pass('needed')),
      report: this.#task.failed,
    });
  }

  /** After recovery, and before anything else changes the store. */
  static async attach(parts: ReplicaParts): Promise<Replica> {
    const [replica, { source, revived }] = [new Replica(parts), parts];
    source.wal?.holdBehind(source.gate);
    await replica.#progress.resume(revived.wasMissing && revived.restored === undefined);
    return replica;
  }

  /** `open` waits for the first attempt only if the store was missing. Else its caller gets time to listen. */
  async start(): Promise<void> {
    const [{ timers }, { interval }] = [this.#background, this.#settings];
    const first = (): Promise<void> => this.#task.attempt(() => this.#pass('needed'));
    this.#task.every(interval, () => this.#pass('any'));
    this.#cancels.push(timers.beforeExit?.(() => void this.departure.exit(), true));
    this.#cancels.push(timers.every(LOOK_INTERVAL, () => this.#look()));
    if (interval > CHECK_INTERVAL) this.#cancels.push(timers.every(CHECK_INTERVAL, () => this.#checkTerm()));
    await this.#standby?.adopt();
    if (this.#revived.wasMissing) await first();
    else this.#cancelRetry = timers.after(0, () => void first());
  }

  /** Whether an edit would take a term in the target. Work that nobody has asked for should wait. */
  get isStandby(): boolean {
    return !this.gate.hasOpened;
  }

  /** Whether the store has stopped for another writer. */
  get isReplaced(): boolean {
    const { refusal } = this.gate;
    return isMillraceError(refusal, 'ERR_MILLRACE_WRITE_FAILED') && refusal.details['replica'] !== 'unclaimed';
  }

  stats(): ReplicaStats {
    const lag = this.#isCurrent() ? 0 : this.#background.clock.monotonic() - this.#currentAt;
    return { ...this.#counters, lag, point: this.#point, restored: this.#revived.restored };
  }

  /** Waits through outages, and rejects on any other failure. */
  async replicated(signal: AbortSignal | undefined): Promise<void> {
    const isSent = this.#point !== undefined && this.#progress.isCurrent && this.#task.turns.isIdle;
    if (isSent && (this.#ending.signal.aborted || this.#shipper?.isRecheckDue !== true)) return;
    if (this.#ending.signal.aborted) throw closed();
    const release = this.#background.timers.hold();
    let waiter: Waiter | undefined;
    try {
      await unlessAborted(signal, () => {
        const done = new Promise<void>((resolve, reject) => this.#waiters.add((waiter = { resolve, reject })));
        // In an outage, callers must not multiply the attempts.
        if (this.#failures === 0 || this.#cancelRetry === undefined) this.#task.wake();
        return done;
      });
    } finally {
      if (waiter !== undefined) this.#waiters.delete(waiter);
      release();
    }
  }

  /** Somebody wants to know whether the store is ready. A quiet one then asks the target, once in an interval. */
  probe(): void {
    const now = this.#background.clock.monotonic();
    if (this.gate.isOpen || now - this.#probedAt < this.#settings.interval) return;
    this.#probedAt = now;
    if (this.#standby === undefined) void this.#admission.check();
    else this.#standby.isProbed = true;
  }

  /** The process may be killed soon, so edits no longer wait for the interval. */
  sendEagerly(): void {
    this.#isEager = true;
    this.#look();
  }

  #end(): void {
    this.#ending.abort();
    for (const cancel of [...this.#cancels.splice(0), this.#cancelWatch, this.#cancelRetry]) cancel?.();
    this.#source.collector.pinned.clear();
    for (const { resolve, reject } of this.#waiters)
      if (this.#progress.hasUnsentEdits) reject(closed());
      else resolve();
  }

  /** A newcomer takes a quiet writer for gone, so it must learn of the next edit before it has one of its own. */
  #look(): void {
    void this.#progress.record();
    const isEager = this.#isEager && this.#failures === 0 && this.#task.turns.isIdle;
    if (!(this.#isQuiet || isEager) || !this.#progress.hasUnsentEdits) return;
    this.#isQuiet = false;
    this.#task.wake();
  }

  /** After a quiet interval, and within a long one. The lanes of producer threads do not pass the gate. */
  #checkTerm(): void {
    if (this.#standby !== undefined) return;
    const isBusy = this.#progress.hasUnsentEdits;
    if (!isBusy) this.gate.shut();
    if (isBusy || this.#source.wal?.producers.isEmpty === false) void this.#admission.check();
  }

  #isCurrent(): boolean {
    if (this.#standby === undefined) return this.#progress.isCurrent;
    return this.#failures === 0 && !this.#progress.hasUnsentEdits;
  }

  async #pass(occasion: Occasion): Promise<void> {
    const { clock } = this.#background;
    const [waiters, begunAt] = [[...this.#waiters], clock.monotonic()];
    this.#cancelRetry?.();
    this.#cancelRetry = undefined;
    this.#isQuiet = false;
    const send = async (): Promise<boolean> => {
      if (occasion !== 'last' || this.#progress.hasUnsentEdits) await this.#recheck();
      const isDue = await this.#isDue(occasion, waiters.length > 0);
      if (isDue) await retryIf(isRace, RACES_MAX, () => this.#ship());
      return isDue;
    };
    const hasSent = await this.#watch(send()).catch((error: unknown) => this.#fail(error, waiters));
    this.#currentAt = begunAt;
    this.#failures = 0;
    this.#isQuiet = !hasSent && occasion !== 'needed' && waiters.length === 0;
    this.#admission.isDown = false;
    if (this.#isQuiet && occasion === 'any') this.#checkTerm();
    const warns = hasSent || occasion === 'needed';
    await Promise.all([this.#watch(this.#prune(occasion)), warns && this.#warnOfDeadline()]).catch(this.#task.failed);
    // The runner leaves out the ticks that a long upload covers.
    if (hasSent && clock.monotonic() - begunAt >= this.#settings.interval) this.#task.wake();
    for (const { resolve } of waiters) resolve();
  }

  /** If the target has lost objects, the store counts as unsent until a point has replaced them. */
  async #recheck(): Promise<void> {
    if (this.#shipper?.isRecheckDue !== true || this.gate.refusal !== undefined) return;
    const lost = await this.#shipper.recheck();
    if (lost.length === 0) return;
    this.#progress.forget();
    warn(
      'MILLRACE_REPLICA_LOST_OBJECTS',
      `${nameOf(this.#target.descriptor)} has lost ${lost.length} of the replica's objects, such as ${lost[0]}. The ` +
        'next point is whole again, but earlier ones may not restore: look for a lifecycle rule or a cleaning job',
    );
  }

  /** Whether to send a point. Only edits are a reason to replace another writer, or to leave a standby behind. */
  async #isDue(occasion: Occasion, isAwaited: boolean): Promise<boolean> {
    const [progress, standby] = [this.#progress, this.#standby];
    throwIfAborted(this.#ending.signal);
    if (standby !== undefined && this.#admission.cause !== undefined) {
      if (isAwaited || progress.hasUnsentEdits) throw this.#admission.cause as Error;
      return false;
    }
    if (progress.hasUnsentEdits || (standby !== undefined && this.gate.isAsked)) return true;
    if (standby !== undefined) {
      if (occasion === 'last') return false;
      if (this.#tenure.hasTried || (isAwaited && progress.point === undefined)) return true;
      await this.#target.open(!this.#lineage.isOfTarget);
      // A successor takes edits in an outage, so its view of the target must be recent.
      standby.isProbed ||= occasion === 'any' && this.#revived.restored !== undefined;
      const wants = isAwaited || (occasion === 'any' && (standby.isOld || !progress.isCurrent));
      return standby.shouldTakeTerm(progress.point, wants, () => progress.forget());
    }
    if (this.#point === undefined) return true;
    // After a failed point, only a complete one tells what the target holds, and lets the checks for losses go on.
    const isUncertain = occasion === 'any' && this.#shipper?.isUsable === false && this.gate.refusal === undefined;
    if (isUncertain && progress.isCurrent) return !this.#tenure.seesStandby(await this.#tenure.check(this.#target));
    if (progress.isCurrent && (isAwaited || occasion !== 'any' || (await this.#shipper?.isStale()) !== true))
      return false;
    if (isAwaited) return true;
    return !this.#tenure.seesStandby(await this.#tenure.check(this.#target));
  }

  /** A start that fails prunes nothing beside a running writer. */
  async #prune(occasion: Occasion): Promise<void> {
    const standby = this.#standby;
    if (this.gate.refusal !== undefined) return;
    if (standby === undefined) await this.#shipper?.prune(this.#time.now());
    else if (occasion === 'any' || (occasion === 'needed' && standby.isAlone)) await standby.prune(this.#time.now());
  }

  /** A mount or a custom object store may never answer. The work is not given up, because more of it would pile up. */
  #watch<T>(work: Promise<T>): Promise<T> {
    // Its requests time out by themselves, and a slow link takes long over what its writers buffer.
    if (this.#target.descriptor.module === S3_MODULE) return work;
    const { clock, timers } = this.#background;
    let [seen, since] = [Atomics.load(this.#steps, 0), clock.monotonic()];
    this.#cancelWatch = timers.every(Math.min(this.#settings.interval, RETRY_MAX), () => {
      const [steps, now] = [Atomics.load(this.#steps, 0), clock.monotonic()];
      if (steps !== seen) [seen, since] = [steps, now];
      if (now - since < STALL_TIME) return;
      since = now;
      this.#source.collector.pinned.clear();
      const message = `the replica's target has taken nothing for ${STALL_TIME / 1_000} s`;
      const error = new MillraceError('ERR_MILLRACE_UNAVAILABLE', message);
      this.#warnOfOutage(error);
      this.#failures += 1;
      this.#admission.failed(error);
      this.#task.failed(error);
    });
    return work.finally(this.#cancelWatch);
  }

  async #ship(): Promise<void> {
    const { signal } = this.#ending;
    const [source, tenure, lineage] = [this.#source, this.#tenure, this.#lineage];
    throwIfAborted(signal);
    const place = await this.#target.open(!lineage.isOfTarget);
    // Its term was closed at an exit that did not happen.
    if (this.#shipper !== undefined && !tenure.isReady) this.#shipper.isUsable = false;
    if (this.#shipper?.isUsable !== true) {
      const survey = await (this.#standby?.takeTerm() ?? tenure.enter(place, source.storeId, lineage));
      this.#standby = undefined;
      this.gate.open();
      const parts = { source, tenure, lineage, place, signal, counters: this.#counters, steps: this.#steps };
      this.#shipper = await Shipper.open({ ...parts, retain: this.#settings.retain }, survey, this.#shipper);
    }
    const [standing, head, history] = await this.#shipper.ship();
    this.#point = head.number;
    this.#counters.points += 1;
    await this.#progress.sent(standing, head, history);
  }

  #fail(cause: unknown, waiters: readonly Waiter[]): never {
    throwIfAborted(this.#ending.signal);
    const error = openFailure(this.#source.paths.root, cause);
    this.#admission.failed(error);
    if (isMillraceError(error) && error.retryable) {
      this.#warnOfOutage(error);
      this.#wakeAfter(backoff(this.#failures, RETRY_FIRST, RETRY_MAX));
    } else for (const { reject } of waiters) reject(error);
    this.#failures += 1;
    throw error;
  }

  /** The runner warns only of failures that do not pass by themselves. */
  #warnOfOutage(error: MillraceError): void {
    if (this.#failures === 0 && this.#background.announcer?.isHeard('error', 'replica') === false)
      warn('MILLRACE_REPLICA_BEHIND', `the replica of ${this.#source.paths.root} falls behind: ${messageOf(error)}`);
  }

  #wakeAfter(pause: number): void {
    this.#cancelRetry = this.#background.timers.after(pause, () => this.#task.wake());
  }

  async #warnOfDeadline(): Promise<void> {
    if (this.#hasWarnedOfDeadline) return;
    const { shortestDeadline } = await this.#source.ledger.scan((state) => streamRules(state));
    if (shortestDeadline >= this.#settings.retain) return;
    this.#hasWarnedOfDeadline = true;
    warn(
      'MILLRACE_REPLICA_RETAINS',
      `a stream has a deletionDeadline of ${shortestDeadline} ms, but the replica keeps deleted records for at ` +
        `least replica.retain, ${this.#settings.retain} ms`,
    );
  }
}

/** The manifest or, after a stall, a segment was gone before its turn, or an upload was lost or arrived late. */
function isRace(error: unknown): boolean {
  return (
    isSystemError(error, 'ENOENT') ||
    isLostUpload(error) ||
    isMillraceError(error, 'ERR_MILLRACE_OBJECT_EXISTS') ||
    isMillraceError(error, 'ERR_MILLRACE_OBJECT_NOT_FOUND')
  );
}

function closed(awaited: string = 'had caught up'): MillraceError {
  return new MillraceError('ERR_MILLRACE_CLOSED', `the store was closed before its replica ${awaited}`);
}
