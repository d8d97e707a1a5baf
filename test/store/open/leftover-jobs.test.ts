import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openIn, randomSurvival, SimulatedDisk, SimulatedEnvironment } from '../../../src/testing/index.ts';
import { SeededRandom } from '../../../src/base/random.ts';

test("the only writer's restart frees the inputs of a job that died with it", async () => {
  const disk = new SimulatedDisk();
  const environment = new SimulatedEnvironment({ fileSystem: disk });
  const makePool = environment.makePool.bind(environment);
  let duringJob = disk.snapshot();
  environment.makePool = () => {
    const pool = makePool();
    const rewrite = pool.rewrite.bind(pool);
    pool.rewrite = (job) => {
      duringJob = disk.snapshot();
      return rewrite(job);
    };
    return pool;
  };
  const options = { dir: './data', compaction: false } as const;
  const store = await openIn(environment, options);
  const stream = await store.stream('s');
  for (const value of ['a', 'b']) {
    await stream.append(value);
    await store.flush();
  }
  await store.compact({ force: true });
  await store.close();
  const fileSystem = SimulatedDisk.afterPowerLoss(duringJob, randomSurvival(new SeededRandom(1)));
  const again = await openIn(new SimulatedEnvironment({ fileSystem }), options);
  assert.equal((await again.objects({ unclaimed: true })).length, 2);
  await again.close();
});
