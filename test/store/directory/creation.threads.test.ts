/** The syncs of a new store, from its creation to its close. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SeededRandom } from '../../../src/base/random.ts';
import type { Store } from '../../../src/index.ts';
import { storePaths } from '../../../src/store/directory/paths.ts';
import { readSessions } from '../../../src/store/directory/sessions.ts';
import { openIn } from '../../../src/store/open/open.ts';
import { randomSurvival, type Survival } from '../../../src/testing/disk/power-loss.ts';
import { type DiskSnapshot, SimulatedDisk } from '../../../src/testing/disk/simulated-disk.ts';
import { SimulatedEnvironment } from '../../../src/testing/simulated-environment.ts';
import { SimulatedTime } from '../../../src/testing/simulated-time.ts';
import { settle } from '../../faults/worker.ts';
import { texts } from '../../support/test-store.ts';

const DIR = '/data/store';
const keeping = (name: Survival['name']): Survival => ({ page: () => 0, size: (_path, durable) => durable, name });
const NOTHING = keeping(() => false);
/** The second keeps names without contents, and the third keeps the name of `STORE` before the names that it needs. */
const WORST = [NOTHING, keeping(() => true), keeping((path, index, count) => path === DIR && index === count - 1)];

async function withStore(disk: SimulatedDisk, work: (store: Store) => Promise<unknown>): Promise<void> {
  const time = new SimulatedTime();
  const environment = new SimulatedEnvironment({ fileSystem: disk, time, seed: 1 });
  const opening = openIn(environment, { dir: DIR, wal: { slotBytes: 64 * 1024 } });
  const closed = opening.then((store) => work(store).then(() => store.close()));
  await settle(time, closed).finally(() => environment.dispose());
}

test('a power loss at any step of a new store leaves one that opens, with what was acknowledged', async () => {
  const disk = new SimulatedDisk();
  const points: [snapshot: DiskSnapshot, isAcknowledged: boolean][] = [];
  let isAcknowledged = false;
  disk.onStep = () => points.push([disk.snapshot(), isAcknowledged]);
  await withStore(disk, async (store) => {
    await (await store.stream('a')).append('x');
    points.push([disk.snapshot(), (isAcknowledged = true)]);
  });
  assert.ok(points.length > 60);
  const random = randomSurvival(new SeededRandom(1));
  for (const [step, [snapshot, isKept]] of points.entries()) {
    for (const survival of [...WORST, random, random]) {
      await withStore(SimulatedDisk.afterPowerLoss(snapshot, survival), async (store) => {
        const stream = await store.stream('a');
        await stream.append('y');
        assert.match((await texts(stream.read())).join(''), isKept ? /^xy$/ : /^x?y$/, `step ${step}`);
      });
    }
  }
});

test('the first session is durable when the store is open, and its end when it is closed', async () => {
  const disk = new SimulatedDisk();
  const known = (): boolean[] | undefined => {
    const fileSystem = SimulatedDisk.afterPowerLoss(disk.snapshot(), NOTHING);
    return readSessions({ fileSystem, paths: storePaths(DIR) })?.sessions.map(({ id }) => id !== undefined);
  };
  await withStore(disk, async (store) => {
    assert.deepEqual(known(), [true]);
    await (await store.stream('a')).append('x');
  });
  assert.deepEqual(known(), [true, false]);
});

test('the files of a new store share the syncs of their directories', async () => {
  const disk = new SimulatedDisk({ directories: [DIR] });
  const synced: string[] = [];
  disk.onCall = ({ operation, path }) => {
    if (operation === 'syncDirectory') synced.push(path);
    return undefined;
  };
  const { manifest, wal } = storePaths(DIR);
  await withStore(disk, async () => assert.deepEqual(synced, ['/data', '/', DIR, manifest, manifest, wal, DIR]));
});
