/** Keeps house: trims by retention, ends what has expired, and deletes objects whose grace has passed. */
import type { Background, Task } from '../base/background.ts';
import type { SteadyTime } from '../base/clock.ts';
import { COORDINATOR_TIMES_DEFAULT, type Coordinator } from '../coordinator/coordinator.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import type { ObjectStore } from '../object/object-store.ts';
import type { Retention } from './retention/retention.ts';
import { type Collector, type CollectorCounters, DELETE_AT_ONCE } from './garbage/collector.ts';
import { DEADLINE_SHARE } from './garbage/garbage-plan.ts';
import type { Trimming } from './retention/trimming.ts';

/** Idle streams age too, so retention runs on a timer and not only when something is written. */
const INTERVAL = 10_000;
/** However short a deletion deadline is. */
const INTERVAL_MIN = 100;
/** How long closing waits for a round. */
const CLOSING_TIME = 2_000;
/** Then in smaller steps, so that what is deleted is confirmed before the time is over. */
const DELETE_AT_CLOSE = 100;
/** How often it looks for objects in the making that nobody makes any more: it lists all of them. */
const SWEEP_INTERVAL = 3_600_000;
/** The reservation behind an object in the making ends before; what comes on top is for clocks that differ. */
const UNFINISHED_AGE: number = 2 * COORDINATOR_TIMES_DEFAULT.reservationTtl;
/** Not every server knows unfinished uploads, and the permission to list them is optional. */
const NO_SWEEPS = ['ERR_MILLRACE_UNSUPPORTED', 'ERR_MILLRACE_REFUSED', 'ERR_MILLRACE_NOT_OWNER'] as const;

export interface JanitorCounters extends CollectorCounters {
  /** Failures of retention and deletion. */
  failures: number;
  /** Time of the last round that ended well, in milliseconds since the epoch. */
  lastSuccessAt: number | undefined;
}

export interface JanitorParts {
  readonly coordinator: Coordinator;
  readonly objects: ObjectStore;
  readonly trimming: Trimming;
  readonly retention: Pick<Retention, 'trimRuns'>;
  readonly time: SteadyTime;
  readonly collector: Collector;
  readonly background: Background;
  /** Other processes write to the store too. */
  readonly shared: boolean;
}

export class Janitor {
  readonly #parts: JanitorParts;
  readonly #task: Task;
  #interval: number | undefined;
  /** Coordinator time of the last sweep. */
  #sweptAt = -Infinity;

  constructor(parts: JanitorParts) {
    this.#parts = parts;
    this.#task = parts.background.task('housekeeping');
    parts.collector.onFailure = (error) => {
      // To keep what may be another store's is no failure, and has a metric of its own.
      if (!isMillraceError(error, 'ERR_MILLRACE_NOT_OWNER')) this.#task.failed(error, 'deletion');
      else parts.background.announcer?.tell('error', () => ({ where: 'deletion' as const, error }));
    };
  }

  get counters(): JanitorCounters {
    const { collector, background } = this.#parts;
    const { failures, lastSuccessAt } = this.#task.stats;
    return { ...collector.counters, failures: failures + background.task('expiry').stats.failures, lastSuccessAt };
  }

  start(): void {
    this.#parts.collector.onDeadline = () => this.#schedule();
    this.#schedule();
    this.#parts.collector.survey().catch(this.#task.failed);
  }

  /**
   * Ends the rounds with a last one, unless it is to do without: where all processes are short, as those of a
   * timetable, nothing would ever be deleted. Waits for retention that is at work, too.
   */
  stop(withLast = true): Promise<void> {
    const { background, collector, trimming, shared } = this.#parts;
    this.#task.stop();
    if (!shared) collector.close();
    return background.finish(async (late) => {
      await this.#task.attempt(async () => withLast && this.#round(DELETE_AT_CLOSE, true, late));
      // The last commits may have let retention go to work.
      await trimming.exclusively(() => Promise.resolve());
      await collector.hold();
    }, CLOSING_TIME);
  }

  /** One round, whatever the timer says. Garbage whose grace a deletion deadline shortens does not wait. */
  round(): Promise<void> {
    return this.#task.run(() => this.#round(DELETE_AT_ONCE, true));
  }

  #schedule(): void {
    const { deadline } = this.#parts.collector;
    const interval = Math.max(INTERVAL_MIN, Math.min(INTERVAL, Math.floor(deadline * DEADLINE_SHARE)));
    if (interval !== this.#interval) this.#task.every(interval, (signal) => this.#round(DELETE_AT_ONCE, false, signal));
    this.#interval = interval;
  }

  async #round(atOnce: number, hurried: boolean, over?: AbortSignal): Promise<void> {
    const { coordinator, collector } = this.#parts;
    const retention = this.#parts.retention.trimRuns().then(() => coordinator.expire());
    await retention.catch(this.#task.failed);
    // Also when that failed: on a full disk only deletion makes room for what it writes.
    while (over?.aborted !== true) if ((await collector.collect(atOnce, hurried)) < atOnce) break;
    await retention;
    await this.#sweep();
  }

  /** Processes that were killed in the middle of a write leave temporary files, or parts of uploads. */
  async #sweep(): Promise<void> {
    const { coordinator, objects, time, shared } = this.#parts;
    const now = await coordinator.coordinatorTime();
    // The coordinator's time is set back when a clock that was ahead has been corrected.
    if (Math.abs(now - this.#sweptAt) < SWEEP_INTERVAL) return;
    this.#sweptAt = now;
    const isGone = async (key: string): Promise<boolean> => (await coordinator.classifyKeys([key]))[0] === 'gone';
    await objects
      .removeUnfinished(unfinishedBefore(now, time), false, shared ? isGone : undefined)
      .catch((error: unknown) => NO_SWEEPS.some((code) => isMillraceError(error, code)) || this.#task.failed(error));
  }
}

/**
 * What was last written to before this is made by nobody any more. A jump of a clock must not make it of an object that
 * is being written: neither the coordinator's nor that of this process alone is believed.
 */
export function unfinishedBefore(coordinatorTime: number, time: SteadyTime): number {
  return Math.min(coordinatorTime, time.now()) - UNFINISHED_AGE;
}

/**
 * At open: objects that the last process reserved and never committed. It is gone, and no reader ever saw them.
 * `sweeps`: also what it left half written, whatever its age. Others may be writing to the same place.
 */
export async function removeUnfinished(coordinator: Coordinator, objects: ObjectStore, sweeps = false): Promise<void> {
  const isOwn = async (key: string): Promise<boolean> => (await coordinator.classifyKeys([key]))[0] !== 'unknown';
  await Promise.all([
    removeReserved(coordinator, objects),
    sweeps && objects.removeUnfinished(0, false, isOwn).catch(() => 0),
  ]);
}

async function removeReserved(coordinator: Coordinator, objects: ObjectStore): Promise<void> {
  const reserved = await coordinator.listObjects({ state: 'reserved' });
  if (reserved.length === 0) return;
  const keys = reserved.map(({ key }) => key);
  // All at once, so that they share one sync of the manifest.
  await Promise.all(keys.map((key) => coordinator.abortObject(key)));
  // An opening waits for no object store: what it cannot delete now is for the janitor's rounds.
  const gone = await objects.delete(keys).catch(() => []);
  await coordinator.confirmDeleted(gone);
}
