/** A store whose replica sends points only when asked, to a target whose requests a test sees and may fail. */
import assert from 'node:assert/strict';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { systemClock } from '../../src/base/clock.ts';
import { systemTimers, type Timers } from '../../src/base/timers.ts';
import {
  backups,
  MillraceError,
  type OpenOptions,
  type ReplicaOptions,
  restore,
  type RestoreOptions,
  type Store,
} from '../../src/index.ts';
import { systemEnvironment } from '../../src/store/config/environment.ts';
import { until } from '../support/child-processes.ts';
import { type Steer, steered } from '../support/steered-object-store.ts';
import { coded, StoreFolder, texts } from '../support/test-store.ts';
import { stepsOf } from './model.ts';

export const HOUR = 3_600_000;
export const ROOMY: OpenOptions = { wal: { slots: 2, slotBytes: 4 * 1024 * 1024, flushInterval: HOUR } };

export class Scene {
  readonly folder: StoreFolder;
  readonly target: string;
  readonly requests: string[] = [];
  readonly failures: unknown[] = [];
  steer: Steer | undefined;
  /** How far the stores' clock is ahead. */
  skew: number = 0;
  /** The same of their wall clock alone. */
  jump: number = 0;
  /** Called while a newcomer waits. Its pauses move the clock, and take no time. */
  onPause: (() => unknown) | undefined;
  readonly #timers = new Set<readonly [number, () => void]>();
  readonly #delays = new Map<() => void, number>();
  #restored = 0;

  constructor(t: TestContext) {
    const clock = {
      now: () => systemClock.now() + this.skew + this.jump,
      monotonic: () => systemClock.monotonic() + this.skew,
    };
    const sleep: Timers['sleep'] = async (milliseconds, signal) => {
      if (signal !== undefined) return systemTimers.sleep(milliseconds, signal);
      this.skew += milliseconds;
      await this.onPause?.();
    };
    const every: Timers['every'] = (...timer) => {
      const cancel = systemTimers.every(...timer);
      this.#timers.add(timer);
      return () => {
        cancel();
        this.#timers.delete(timer);
      };
    };
    const after: Timers['after'] = (milliseconds, action) => {
      const cancel = (): void => {
        cancelTimer();
        this.#delays.delete(end);
      };
      const end = (): void => {
        cancel();
        action();
      };
      const cancelTimer = systemTimers.after(milliseconds, end);
      this.#delays.set(end, clock.monotonic() + milliseconds);
      return cancel;
    };
    const timers = { ...systemTimers, sleep, every, after };
    this.folder = new StoreFolder(t, { ...systemEnvironment, clock, timers });
    this.target = this.path('target');
  }

  /** Runs the stores' timers that have this period now. */
  fire(milliseconds: number): void {
    for (const [period, action] of [...this.#timers]) if (period === milliseconds) action();
  }

  /** Moves the stores' clock on, and ends the delays that are over by then. */
  async pass(milliseconds: number): Promise<void> {
    this.skew += milliseconds;
    const now = systemClock.monotonic() + this.skew;
    for (const [end, due] of this.#delays) if (due <= now) end();
    await nextTurn();
  }

  path(name: string): string {
    return join(this.folder.parent, name);
  }

  copy(from: string, to: string): void {
    cpSync(this.path(from), this.path(to), { recursive: true, filter: (path) => !path.includes('LOCK') });
  }

  async open(name: string, replica: Partial<ReplicaOptions> = {}, options: OpenOptions = {}): Promise<Store> {
    const target = steered(this.target, (call, key) => {
      this.requests.push(`${call} ${key}`);
      return this.steer?.(call, key);
    });
    const store = await this.folder.open({
      dir: this.path(name),
      compaction: false,
      replica: { target, interval: HOUR, ...replica },
      ...options,
    });
    return store.on('replicaFailed', (error) => this.failures.push(error));
  }

  async restored(choice: Partial<RestoreOptions> = {}): Promise<Store> {
    const dir = this.path(`restored-${++this.#restored}`);
    const { wal } = await restore(this.target, { dir, ...choice });
    return this.folder.open({ dir, compaction: false, wal: wal && {} });
  }

  /** The steps in each point of the target. */
  async history(): Promise<number[]> {
    const steps: number[] = [];
    for (const { backup } of await backups(this.target)) steps.push(await stepsOf(await this.restored({ backup })));
    return steps;
  }
}

export function outage(): never {
  throw new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'the target is down');
}

export function fenced(replica: string, ...mentions: string[]): (error: unknown) => true {
  return (error) => {
    coded('ERR_MILLRACE_WRITE_FAILED', ...mentions)(error);
    const { details } = error as MillraceError;
    assert.deepEqual([details.reason, details['replica']], ['fenced', replica]);
    return true;
  };
}

export async function append(store: Store, value: string): Promise<number> {
  return (await store.stream('s')).append(value);
}

export async function valuesOf(store: Store): Promise<unknown[]> {
  return texts((await store.stream('s')).read());
}

/** Lets the replica's task run until a whole pass has followed the call. */
export async function ticks(scene: Scene, store: Store): Promise<void> {
  const ends = new Set<unknown>();
  await until('two passes', async () => {
    if (ends.add(store.stats().background?.['replica']?.lastSuccessAt).size > 2) return true;
    scene.fire(HOUR);
    return false;
  });
}

/** A whole life of a store on `disk`, with one append. */
export async function write(scene: Scene, disk: string, value: string, options: OpenOptions = {}): Promise<void> {
  const store = await scene.open(disk, {}, options);
  await append(store, value);
  await store.close();
}
