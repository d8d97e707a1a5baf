import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openIn, SimulatedEnvironment } from '../../src/testing/index.ts';

async function jobsToRewrite(hasSteps: boolean) {
  const environment = Object.assign(new SimulatedEnvironment(), { jobLimits: { stepRuns: 4, hasSteps } });
  const store = await openIn(environment, { dir: './data', wal: { slots: 2, slotBytes: 1024 * 1024 } });
  try {
    const streams = await Promise.all(Array.from({ length: 12 }, (_, index) => store.stream(`s${index}`)));
    await Promise.all(streams.map((stream) => stream.appendMany(['old', 'new'])));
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
