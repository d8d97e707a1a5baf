/** The golden store of version 7. */
import assert from 'node:assert/strict';
import { cpSync } from 'node:fs';
import { basename } from 'node:path';
import { systemEnvironment } from '../../src/store/config/environment.ts';
import { openIn } from '../../src/store/open/open.ts';
import { watchSteps } from '../support/job-steps.ts';

const WAL = { slots: 2, slotBytes: 64 * 1024, flushInterval: 3_600_000 } as const;
const START = 1_700_000_000_000;

/** The first step of a merge has moved two streams. The other two are still in both of its inputs. */
export async function makeStepped(dir: string, scratch: string): Promise<void> {
  const store = await openIn(
    { ...systemEnvironment, jobLimits: { stepRuns: 4 } },
    { dir: scratch, wal: WAL, compaction: false },
  );
  try {
    for (const round of [0, 1]) {
      for (const name of ['orders', 'payments', 'refunds', 'shipments']) {
        const stream = await store.stream(name);
        const record = { value: `${name} ${round}`, timestamp: START + round };
        await store.batch().append(stream, [record]).storeOffset(stream, 'billing', round).commit();
      }
      await store.flush();
    }
    const abort = new AbortController();
    const unwatch = watchSteps(() => abort.abort());
    await assert.rejects(store.compact({ force: true, signal: abort.signal }).finally(unwatch), {
      code: 'ERR_MILLRACE_ABORTED',
    });
    // Closing would replace the step by a snapshot.
    cpSync(scratch, dir, { recursive: true, filter: (path) => !/^(LOCK|RESERVE)/.test(basename(path)) });
  } finally {
    await store.close();
  }
}
