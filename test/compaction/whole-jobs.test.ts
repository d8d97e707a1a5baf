import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openIn, SimulatedDisk, SimulatedEnvironment } from '../../src/testing/index.ts';

async function jobsToRewrite(hasSteps: boolean) {
  const environment = new SimulatedEnvironment({ fileSystem: new SimulatedDisk() });
  Object.assign(environment, { jobLimits: { stepRuns: 4, hasSteps } });
  const store = await openIn(environment, { dir: './data', wal: { slots: 2, slotBytes: 4 * 1024 * 1024 } });
  try {
    const streams = await Promise.all(
      Array.from({ length: 12 }, (_, index) => store.stream(`s${index}`, { compression: 'none' })),
    );
    await Promise.all(streams.map((stream) => stream.appendMany([new Uint8Array(100_000), 'new'])));
    await store.flush();
    await Promise.all(streams.map((stream) => stream.trim(1)));
    return (await store.compact({ force: true })).jobs;
  } finally {
    await store.close();
  }
}

test('an environment whose jobLimits have no steps rewrites an object in one job', async () => {
  assert.equal(await jobsToRewrite(false), 1);
  assert.ok((await jobsToRewrite(true)) >= 3);
});
