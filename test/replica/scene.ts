/** A store whose replica sends points only when asked, to a target whose requests a test sees and may fail. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { systemClock } from '../../src/base/clock.ts';
import { systemTimers, type Timers } from '../../src/base/timers.ts';
import {
  backups,
  type OpenOptions,
  type ReplicaOptions,
  restore,
  type RestoreOptions,
  type Store,
} from '../../src/index.ts';
import { systemEnvironment } from '../../src/store/config/environment.ts';
import { type Steer, steered } from '../support/steered-object-store.ts';
import { StoreFolder } from '../support/test-store.ts';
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
    this.folder = new StoreFolder(t, { ...systemEnvironment, clock, timers: { ...systemTimers, sleep } });
    this.target = this.path('target');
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
      replica: { target, interval: HOUR, restoreIfMissing: true, ...replica },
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
