/** Keeps house: trims by retention, ends what has expired, and deletes objects whose grace has passed. */
import { finishesWithin } from '../../base/bounded-wait.ts';
import type { SteadyTime } from '../../base/clock.ts';
import type { Timers } from '../../base/timers.ts';
import type { CompleteCoordinator } from '../../coordinator/complete/complete-coordinator.ts';
import { COORDINATOR_TIMES_DEFAULT, type Coordinator } from '../../coordinator/coordinator.ts';
import type { ObjectStore } from '../../object/object-store.ts';
import { Collector, type CollectorCounters, DELETE_AT_ONCE } from './collector.ts';
import { DEADLINE_SHARE } from './garbage-plan.ts';
import type { Trimming } from './trimming.ts';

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

export interface JanitorCounters extends CollectorCounters {
  /** Rounds that failed. */
  failures: number;
  /** Coordinator time of the last round that ended well, in milliseconds since the epoch. */
  lastSuccessAt: number | undefined;
}

export interface JanitorOptions {
  /** Default one that gives every object the coordinator's whole grace. */
  readonly collector?: Collector;
  /** Other processes write to the store too. Default false. */
  readonly shared?: boolean;
}

export class Janitor {
  readonly #coordinator: Coordinator;
  readonly #objects: ObjectStore;
  readonly #trimming: Trimming;
  readonly #time: SteadyTime;
  readonly #collector: Collector;
  readonly #shared: boolean;
  readonly #stopping = new AbortController();
  #timers: Timers | undefined;
  #interval: number | undefined;
  #stopTimer: (() => void) | undefined;
  #running: Promise<void> | undefined;
  #failures = 0;
  #lastSuccessAt: number | undefined;
  /** Coordinator time of the last sweep. */
  #sweptAt = -Infinity;

  constructor(
    coordinator: CompleteCoordinator,
    objects: ObjectStore,
    trimming: Trimming,
    time: SteadyTime,
    options: JanitorOptions = {},
  ) {
    this.#coordinator = coordinator;
    this.#objects = objects;
    this.#trimming = trimming;
    this.#time = time;
    this.#collector = options.collector ?? new Collector(coordinator, objects);
    this.#shared = options.shared ?? false;
  }

  get counters(): JanitorCounters {
    return { ...this.#collector.counters, failures: this.#failures, lastSuccessAt: this.#lastSuccessAt };
  }

  start(timers: Timers): void {
    this.#timers = timers;
    this.#collector.onDeadline = () => this.#schedule(timers);
    this.#schedule(timers);
    // Otherwise the first round learns the deadlines.
    this.#collector.survey().catch(() => undefined);
  }

  /**
   * Ends the rounds with a last one, unless it is to do without: where all processes are short, as those of a
   * timetable, nothing would ever be deleted. Waits for retention that is at work, too. Takes two seconds at most,
   * whatever hangs: what is under way then is for the next process.
   */
  async stop(withLast = true): Promise<void> {
    this.#collector.onDeadline = () => undefined;
    this.#stopTimer?.();
    this.#stopping.abort();
    const timers = this.#timers;
    if (timers === undefined) return;
    if (!this.#shared) this.#collector.close();
    const over = new AbortController();
    const rounds = async (): Promise<void> => {
      await this.#running;
      // A failure is counted, and the next process makes another round.
      if (withLast) await this.#round(() => this.#deleteAll(DELETE_AT_CLOSE, over.signal)).catch(() => undefined);
      // The last commits may have let retention go to work.
      await this.#trimming.exclusively(() => Promise.resolve());
      await this.#collector.hold();
    };
    await finishesWithin(rounds(), CLOSING_TIME, timers, { keepAlive: true }).finally(() => over.abort());
  }

  /** Deletes no object until the returned function is called. Resolves when no deletion is under way. */
  hold(): Promise<() => void> {
    return this.#collector.hold();
  }

  /** One round, whatever the timer says. With the default grace, garbage under a deletion deadline does not wait. */
  round(): Promise<void> {
    return this.#round(() => this.#deleteAll(DELETE_AT_ONCE));
  }

  #schedule(timers: Timers): void {
    const interval = Math.max(INTERVAL_MIN, Math.min(INTERVAL, Math.floor(this.#collector.deadline * DEADLINE_SHARE)));
    if (interval === this.#interval) return;
    this.#interval = interval;
    this.#stopTimer?.();
    this.#stopTimer = timers.every(interval, () => {
      // A round that fails is tried again at the next tick.
      this.#running ??= this.#round(() => this.#deleteAll(DELETE_AT_ONCE, this.#stopping.signal, false))
        .catch(() => undefined)
        .finally(() => {
          this.#running = undefined;
        });
    });
  }

  async #deleteAll(atOnce: number, over?: AbortSignal, hurried: boolean = true): Promise<void> {
    while (over?.aborted !== true) if ((await this.#collector.collect(atOnce, hurried)) < atOnce) return;
  }

  async #round(collect: () => Promise<unknown>): Promise<void> {
    try {
      try {
        await this.#trimming.enforce();
        await this.#coordinator.expire();
      } finally {
        // Also when those failed: on a full disk only deletion makes room for what they write.
        await collect();
      }
      await this.#sweep();
      this.#lastSuccessAt = (await this.#coordinator.stats()).now;
    } catch (error) {
      this.#failures += 1;
      throw error;
    }
  }

  /** Processes that were killed in the middle of a write leave temporary files, or parts of uploads. */
  async #sweep(): Promise<void> {
    const { now } = await this.#coordinator.stats();
    // The coordinator's time is set back when a clock that was ahead has been corrected.
    if (Math.abs(now - this.#sweptAt) < SWEEP_INTERVAL) return;
    this.#sweptAt = now;
    const isGone = async (key: string): Promise<boolean> => (await this.#coordinator.classifyKeys([key]))[0] === 'gone';
    // Not every server knows unfinished uploads.
    await this.#objects
      .removeUnfinished(unfinishedBefore(now, this.#time), false, this.#shared ? isGone : undefined)
      .catch(() => undefined);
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
