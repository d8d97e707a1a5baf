/** The background task that keeps a replica up to date, and those who wait for it. */
import type { BackupPlace } from '../../backup/catalogue.ts';
import { messageOf } from '../../base/any-error.ts';
import type { Background, Task } from '../../base/background.ts';
import { backoff } from '../../base/backoff.ts';
import { SteadyTime } from '../../base/clock.ts';
import { isSystemError } from '../../base/system-error.ts';
import { streamRules } from '../../coordinator/queries/due-queries.ts';
import { throwIfAborted, unlessAborted } from '../../errors/aborted.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import { isLostUpload } from '../../object/object-errors.ts';
import { S3_MODULE } from '../../object/own-modules.ts';
import { retryIf } from '../../object/retry.ts';
import { descriptorOf } from '../backup/backup-target.ts';
import { Lineage } from '../backup/lineage.ts';
import type { ReplicaSettings } from '../config/replica-options.ts';
import { openFailure } from '../directory/birth.ts';
import type { ReplicaStats } from '../stats/stats.ts';
import { CopyPool } from '../threads/pool.ts';
import { Shipper } from './shipper.ts';
import { type ReplicaSource, revisionOf } from './source.ts';
import { openTarget } from './target.ts';
import type { Tenure } from './tenure.ts';

/** Closing gives up on the last point once nothing has arrived for so long. */
const CLOSE_PATIENCE = 10_000;
/** A thread that hangs in a mount cannot be ended. */
const THREAD_PATIENCE = 2_000;
/** An attempt that does not get on for so long is an outage, although it has not failed. */
const STALL_TIME = 60_000;
/** An outage is tried again after this, doubling up to the maximum, unless a tick comes first. */
const RETRY_FIRST = 250;
const RETRY_MAX = 10_000;
const RACES_MAX = 3;

interface Waiter {
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

export class Replica {
  /** The last point of `close` did not arrive. */
  wasLeftBehind: boolean = false;
  readonly #settings: ReplicaSettings;
  readonly #source: ReplicaSource;
  readonly #tenure: Tenure;
  readonly #lineage: Lineage;
  readonly #background: Background;
  readonly #task: Task;
  /** A clock that jumps ahead must not expire the history. */
  readonly #time: SteadyTime;
  readonly #pool: CopyPool;
  readonly #steps = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  readonly #ending = new AbortController();
  readonly #waiters = new Set<Waiter>();
  readonly #counters = { points: 0, sentBytes: 0 };
  #restored: number | undefined;
  #place: BackupPlace | undefined;
  #shipper: Shipper | undefined;
  #shipped: Awaited<ReturnType<Shipper['ship']>> | undefined;
  /** The target has all that was acknowledged before this monotonic time. */
  #currentAt: number;
  /** Of passes in a row. */
  #failures = 0;
  #cancelRetry: (() => void) | undefined;
  #cancelWatch: (() => void) | undefined;
  #hasWarnedOfDeadline = false;

  constructor(settings: ReplicaSettings, source: ReplicaSource, tenure: Tenure, background: Background) {
    this.#settings = settings;
    this.#source = source;
    this.#tenure = tenure;
    this.#lineage = new Lineage(source.environment.fileSystem, source.paths.root, descriptorOf(settings.target));
    this.#pool = new CopyPool({ source: source.objects });
    this.#background = background;
    this.#task = background.task('replica', 'replica');
    this.#time = new SteadyTime(background.clock);
    this.#currentAt = background.clock.monotonic();
  }

  /** `open` waits for the first attempt only if it has asked the target anyway. Else its caller gets time to listen. */
  async start({
    wasMissing,
    restored,
  }: {
    readonly wasMissing: boolean;
    readonly restored: number | undefined;
  }): Promise<void> {
    this.#restored = restored;
    this.#task.every(this.#settings.interval, () => this.#pass());
    if (wasMissing) await this.#task.attempt(() => this.#pass());
    else this.#wakeAfter(0);
  }

  stats(): ReplicaStats {
    const lag = this.#isCurrent() ? 0 : this.#background.clock.monotonic() - this.#currentAt;
    return { ...this.#counters, lag, point: this.#shipped?.number, restored: this.#restored };
  }

  /** Waits through outages, and rejects on any other failure. */
  async replicated(signal: AbortSignal | undefined): Promise<void> {
    if (this.#isCurrent() && this.#task.turns.isIdle) return;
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

  /** After the writer has closed. Attempts a last point. */
  async close(): Promise<void> {
    this.#task.stop();
    const last = this.#task.attempt(() => this.#pass());
    for (let steps = NaN; steps !== Atomics.load(this.#steps, 0);) {
      steps = Atomics.load(this.#steps, 0);
      await this.#background.finish(() => last, CLOSE_PATIENCE);
    }
    this.#ending.abort();
    this.#cancelWatch?.();
    this.#cancelRetry?.();
    this.#source.collector.pinned.clear();
    if (this.#isCurrent()) for (const { resolve } of this.#waiters) resolve();
    else {
      for (const { reject } of this.#waiters) reject(closed());
      this.wasLeftBehind = true;
      warn('MILLRACE_REPLICA_BEHIND', `${this.#source.paths.root} was closed with changes that its replica lacks`);
    }
    const ended = Promise.allSettled([this.#pool.destroy(), this.#place?.objects.close()]);
    await this.#background.finish(() => ended, THREAD_PATIENCE);
  }

  #isCurrent(): boolean {
    return this.#shipped?.revision === revisionOf(this.#source);
  }

  async #pass(): Promise<void> {
    const { clock } = this.#background;
    const [waiters, begunAt] = [[...this.#waiters], clock.monotonic()];
    this.#cancelRetry?.();
    this.#cancelRetry = undefined;
    const shipper = this.#isCurrent()
      ? undefined
      : await this.#watch(retryIf(isRace, RACES_MAX, () => this.#ship())).catch((error: unknown) =>
          this.#fail(error, waiters),
        );
    this.#currentAt = begunAt;
    this.#failures = 0;
    if (shipper !== undefined) {
      await Promise.all([this.#watch(shipper.prune(this.#time.now())), this.#warnOfDeadline()]).catch(
        this.#task.failed,
      );
      // The runner leaves out the ticks that a long upload covers.
      if (clock.monotonic() - begunAt >= this.#settings.interval) this.#task.wake();
    }
    for (const { resolve } of waiters) resolve();
  }

  /** A mount or a custom object store may never answer. The work is not given up, because more of it would pile up. */
  #watch<T>(work: Promise<T>): Promise<T> {
    // Its requests time out by themselves, and a slow link takes long over what its writers buffer.
    if (descriptorOf(this.#settings.target).module === S3_MODULE) return work;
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
      this.#task.failed(error);
    });
    return work.finally(this.#cancelWatch);
  }

  async #ship(): Promise<Shipper> {
    const { signal } = this.#ending;
    throwIfAborted(signal);
    const { target, retain, restoreIfMissing: warnsOfMount } = this.#settings;
    const place = (this.#place ??= await openTarget(target, this.#pool, {
      warnsOfMount,
      mayCreate: !this.#lineage.isOfTarget,
    }));
    if (signal.aborted) await place.objects.close();
    throwIfAborted(signal);
    const parts = { source: this.#source, tenure: this.#tenure, lineage: this.#lineage, counters: this.#counters };
    const shipping = { ...parts, place, retain, signal, runner: this.#pool, steps: this.#steps };
    if (this.#shipper?.isUsable !== true) this.#shipper = await Shipper.open(shipping, this.#shipper);
    this.#shipped = await this.#shipper.ship();
    this.#counters.points += 1;
    return this.#shipper;
  }

  #fail(cause: unknown, waiters: readonly Waiter[]): never {
    throwIfAborted(this.#ending.signal);
    const error = openFailure(this.#source.paths.root, cause);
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
    const { shortestDeadline } = await this.#source.ledger.scan(streamRules);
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

function closed(): MillraceError {
  return new MillraceError('ERR_MILLRACE_CLOSED', 'the store was closed before its replica had caught up');
}
