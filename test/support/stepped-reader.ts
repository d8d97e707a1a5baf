/** A read-only store with a time of its own: it looks at the writer's files only when the test says so. */
import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import type { FileSystem } from '../../src/base/file-system.ts';
import type { Store } from '../../src/index.ts';
import { openIn } from '../../src/store/open/open.ts';
import { SimulatedEnvironment } from '../../src/testing/simulated-environment.ts';

export interface SteppedReader {
  readonly store: Store;
  /** Lets 100 ms pass, and waits for the poll that this starts. */
  readonly poll: () => Promise<void>;
}

export async function openReader(fileSystem: FileSystem, dir: string): Promise<SteppedReader> {
  const environment = new SimulatedEnvironment({ fileSystem });
  const store = await openIn(environment, { dir, readOnly: true });
  const poll = async (): Promise<void> => {
    environment.time.advance(100);
    for (;;) {
      await setImmediate();
      const { lastError, lastSuccessAt } = store.stats().background!['refresh']!;
      assert.equal(lastError, undefined);
      if (lastSuccessAt === environment.time.now()) return;
    }
  };
  return { store, poll };
}
