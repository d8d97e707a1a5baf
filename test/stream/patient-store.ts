/** A store whose waits of a second or more end only when the test says so, and whose flushes can be held up. */
import type { TestContext } from 'node:test';
import { systemTimers, type Timers } from '../../src/base/timers.ts';
import type { OpenOptions } from '../../src/index.ts';
import { type StoreEnvironment, systemEnvironment } from '../../src/store/config/environment.ts';
import { openIn } from '../../src/store/open/open.ts';
import { atEnd } from '../support/at-end.ts';
import { SMALL_WAL, StoreFolder } from '../support/test-store.ts';

export async function patientStore(t: TestContext, options: Partial<OpenOptions>) {
  const due = new Set<{ milliseconds: number; action: () => void }>();
  const after: Timers['after'] = (milliseconds, action) => {
    if (milliseconds < 1_000) return systemTimers.after(milliseconds, action);
    const wait = { milliseconds, action };
    due.add(wait);
    return () => void due.delete(wait);
  };
  const waitsOf = (milliseconds: number) => [...due].filter((wait) => wait.milliseconds === milliseconds);
  let gate: Promise<void> | undefined;
  let release: () => void = () => undefined;
  const makePool: StoreEnvironment['makePool'] = (size) => {
    const pool = systemEnvironment.makePool(size);
    const flush = pool.flush.bind(pool);
    pool.flush = async (...job) => {
      await gate;
      return flush(...job);
    };
    return pool;
  };
  const environment = { ...systemEnvironment, timers: { ...systemTimers, after }, makePool };
  const store = await openIn(environment, { dir: new StoreFolder(t).dir, wal: SMALL_WAL, ...options });
  atEnd(t, () => {
    release();
    return store.close();
  });
  return {
    store,
    waits: (milliseconds: number): number => waitsOf(milliseconds).length,
    expire: (milliseconds: number): void => waitsOf(milliseconds).forEach(({ action }) => action()),
    holdFlushes: (): (() => void) => {
      gate = new Promise((resolve) => (release = resolve));
      return release;
    },
  };
}
