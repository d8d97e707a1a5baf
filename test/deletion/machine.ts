/** A simulated machine that runs one store process after another, and knows when the process is idle. */
import assert from 'node:assert/strict';
import { setImmediate as nextTurn, setTimeout } from 'node:timers/promises';
import { SeededRandom } from '../../src/base/random.ts';
import type { JobLimits } from '../../src/compaction/common/job-limits.ts';
import type { OpenOptions, Store } from '../../src/index.ts';
import type { JobPool } from '../../src/store/config/environment.ts';
import {
  type Coordinator,
  coordinatorBehind,
  type CoordinatorTimes,
  openIn,
  randomSurvival,
  SimulatedDisk,
  SimulatedEnvironment,
  SimulatedTime,
  UnreliableService,
} from '../../src/testing/index.ts';
import { MINUTE } from './history.ts';

export const DIRECTORY = '/store';
/** After the golden stores were written. */
const START = Date.UTC(2030, 0, 1);
/** How long background work gets after an open or a sleep. It exceeds the 13 minutes by which deadline jobs lead. */
export const CATCH_UP: number = 20 * MINUTE;
/** Each timer fires at most once per tick, which makes background work slower than it really is. */
const TICK = 2 * MINUTE;
const IDLE_TURNS = 6;

/** Connects a new process to a coordinator service. */
export type Connect = (time: SimulatedTime, times?: Partial<CoordinatorTimes>) => Promise<Coordinator>;

export class Machine {
  readonly time: SimulatedTime = new SimulatedTime(START);
  disk: SimulatedDisk = new SimulatedDisk({ now: () => this.time.now() });
  /** When the store last flushed, trimmed or started a compaction job. */
  lastWorkAt = 0;
  /** Since when the store has been open and the machine awake. */
  awakeSince: number = START;
  /** Compaction jobs wait for it. */
  onJob: ((at: 'start' | 'end') => Promise<void> | undefined) | undefined;
  readonly #connect: Connect | undefined;
  readonly #pending = new Set<Promise<unknown>>();
  #end = (): void => undefined;
  #processes = 0;

  constructor(connect?: Connect) {
    this.#connect = connect;
  }

  /** The true time, whatever the clock shows. */
  get now(): number {
    return START + this.time.monotonic();
  }

  open(options: Partial<OpenOptions>, jobLimits?: Partial<JobLimits>): Promise<Store> {
    const { time, disk } = this;
    const environment = new SimulatedEnvironment({ fileSystem: disk, time, seed: (this.#processes += 1) });
    const pool = this.#watch(environment.makePool());
    Object.assign(environment, { makePool: () => pool, jobLimits });
    const network = new UnreliableService(environment.random, {});
    const call = network.call.bind(network);
    network.call = (effect) => this.#track(call(effect));
    this.#end = () => {
      network.cut();
      environment.dispose();
    };
    const connect = this.#connect;
    const coordinator = connect && {
      open: async (times?: Partial<CoordinatorTimes>) =>
        coordinatorBehind(await this.#track(connect(time, times)), network),
    };
    this.awakeSince = this.now;
    const opening = openIn(environment, { dir: DIRECTORY, ...options, ...(coordinator && { coordinator }) });
    // The first opening loads modules, which takes real time.
    return this.finish(opening, 300);
  }

  /** Ends the process. A seed other than 0 also cuts the power. */
  kill(powerSeed = 0): void {
    const { disk } = this;
    this.disk = disk.copy();
    if (powerSeed !== 0) this.disk.losePower(randomSurvival(new SeededRandom(powerSeed + this.#processes)));
    disk.disconnect();
    this.#end();
  }

  /** Waits for the work and all that it starts. Time passes only while the work waits for a timer. */
  async finish<T>(work: Promise<T>, realWaits: number = 0): Promise<T> {
    const state = { isDone: false };
    void Promise.allSettled([work]).then(() => (state.isDone = true));
    for (let waits = 0; ; waits += 1) {
      await this.#idle();
      if (state.isDone) return work;
      assert.ok(waits < 200 + realWaits, 'the operation never ends');
      if (waits >= 200) await setTimeout(100);
      this.time.passAtOnce(250);
    }
  }

  /** Lets time pass. To save work, the machine sleeps for ever longer, and stays awake only for the last `awake`. */
  async pass(milliseconds: number, awake: number = CATCH_UP): Promise<void> {
    const end = this.now + milliseconds;
    for (let sleep = TICK; this.now < end - awake; sleep *= 4) {
      await this.#tick(Math.min(sleep, end - awake - this.now));
      if (sleep > TICK) this.awakeSince = this.now;
    }
    while (this.now < end) await this.#tick(Math.min(TICK, end - this.now));
  }

  #tick(milliseconds: number): Promise<void> {
    this.time.passAtOnce(milliseconds);
    return this.#idle();
  }

  async #idle(): Promise<void> {
    for (let turns = 0; turns < IDLE_TURNS; turns += 1) {
      const { calls } = this.disk;
      await nextTurn();
      if (this.#pending.size > 0 || this.disk.calls !== calls) turns = 0;
      if (this.#pending.size > 0) await Promise.allSettled(this.#pending);
    }
  }

  #track<T>(work: Promise<T>): Promise<T> {
    this.#pending.add(work);
    return work.finally(() => this.#pending.delete(work));
  }

  #watch(pool: JobPool): JobPool {
    const flush = pool.flush.bind(pool);
    const rewrite = pool.rewrite.bind(pool);
    pool.flush = (...args) => {
      this.lastWorkAt = this.now;
      return this.#track(flush(...args));
    };
    pool.rewrite = async (...args) => {
      this.lastWorkAt = this.now;
      await this.onJob?.('start');
      const result = await this.#track(rewrite(...args));
      await this.onJob?.('end');
      return result;
    };
    return pool;
  }
}
