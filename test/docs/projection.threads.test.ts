/** The projection of the guide counts each event once, through power cuts and beside a second instance. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import type { Store } from '../../src/index.ts';
import { openIn } from '../../src/store/open/open.ts';
import { randomSurvival } from '../../src/testing/disk/power-loss.ts';
import { type DiskSnapshot, SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { SimulatedEnvironment } from '../../src/testing/simulated-environment.ts';
import { until } from '../support/child-processes.ts';
import { SEED } from '../support/seed.ts';
import { coded, numbered, openStore } from '../support/test-store.ts';
import { project } from './projection-recipe.ts';

const SHOPS = numbered(5, 'shop-');

async function sell(store: Store, cents: number): Promise<void> {
  await Promise.all(SHOPS.map(async (name) => (await store.stream(name)).json().append({ cents })));
}

async function trueTotals(store: Store): Promise<Map<string, number>> {
  const totals = new Map<string, number>();
  for (const name of SHOPS) {
    for await (const { value } of (await store.stream(name)).json<{ cents: number }>().read()) {
      totals.set(name, (totals.get(name) ?? 0) + value!.cents);
    }
  }
  return totals;
}

/** Resolves once the projection has caught up. */
function start(store: Store): Promise<{ totals: Map<string, number>; running: Promise<void> }> {
  return new Promise((resolve, reject) => {
    const running: Promise<void> = project(store, { onCurrent: (totals) => resolve({ totals, running }) });
    running.catch(reject);
  });
}

async function committed(store: Store): Promise<void> {
  const feed = await store.feed('sales');
  await until('the commit', async () => (await feed.offsets())[0]?.lag === 0);
}

test('after each power cut, the totals are those of the events that survived', async () => {
  const random = new SeededRandom(SEED);
  let survivor = new SimulatedDisk();
  for (let cut = 0; cut < 25; cut += 1) {
    const disk = survivor;
    const environment = new SimulatedEnvironment({ fileSystem: disk, seed: random.uint32() });
    const store = await openIn(environment, { dir: '/sales', wal: { slots: 3, slotBytes: 65_536 } });
    await store.feed('sales', { prefix: 'shop-' });
    const moments: DiskSnapshot[] = [];
    disk.onStep = () => moments.push(disk.snapshot());
    const { totals } = await start(store);
    assert.deepEqual(totals, await trueTotals(store));
    for (let sale = 0; sale < 3; sale += 1) await sell(store, 1 + (random.uint32() % 1_000));
    await committed(store);
    await sell(store, 1);
    disk.onStep = undefined;
    await store.close();
    environment.dispose();
    survivor = SimulatedDisk.afterPowerLoss(moments[random.uint32() % moments.length]!, randomSurvival(random));
  }
});

test('of two instances one fails, and no event counts twice', async (t) => {
  const store = await openStore(t);
  await store.feed('sales', { prefix: 'shop-' });
  const instances = [await start(store), await start(store)];
  await sell(store, 7);
  await assert.rejects(Promise.race(instances.map(({ running }) => running)), coded('ERR_MILLRACE_OFFSET_CONFLICT'));
  await sell(store, 11);
  await committed(store);
  await store.flush();
  assert.deepEqual([...(await start(store)).totals.values()], [18, 18, 18, 18, 18]);
});

test('a long backlog is committed in a few steps', async (t) => {
  const store = await openStore(t, { wal: { slots: 2, slotBytes: 8 * 1024 * 1024 } });
  await store.feed('sales', { prefix: 'shop-' });
  await (await store.stream('shop-0')).appendMany(Array<string>(150_000).fill('{"cents":2}'));
  assert.equal((await start(store)).totals.get('shop-0'), 300_000);
  assert.equal((await (await store.stream('totals')).info()).nextOffset, 2);
});
