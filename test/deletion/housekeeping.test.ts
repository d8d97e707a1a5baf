/** Rounds of housekeeping: its timer's, those that `compact()` asks for, and the one of a short process. */
import assert from 'node:assert/strict';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { suite, test } from 'node:test';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Background } from '../../src/base/background.ts';
import type { Coordinator } from '../../src/coordinator/coordinator.ts';
import { open } from '../../src/index.ts';
import type { ObjectStore } from '../../src/object/object-store.ts';
import type { Deletion } from '../../src/deletion/deletion.ts';
import { Collector } from '../../src/deletion/garbage/collector.ts';
import { SimulatedTime } from '../../src/testing/simulated-time.ts';
import { HOUR, plain, World } from '../compaction/world.ts';
import { StoreFolder } from '../support/test-store.ts';
import { deletionOf } from '../support/deletion.ts';

const OBJECTS = 3;

interface House {
  readonly schedule: Deletion;
  readonly collector: Collector;
  readonly world: World;
  /** Deletions that have reached the object store, and wait there. */
  readonly deletions: (() => void)[];
}

/** Objects whose grace is over, in an object store that deletes when it is told to. */
async function house(time = new SimulatedTime()): Promise<House> {
  const world = await World.open();
  const streamId = await world.stream('s');
  for (let index = 0; index < OBJECTS; index += 1) await world.append({ streamId, records: plain(2) });
  await world.coordinator.deleteStream(streamId);
  world.clock.advance(HOUR);
  const deletions: (() => void)[] = [];
  const objects = {
    delete: async (keys: readonly string[]) => {
      await new Promise<void>((resolve) => deletions.push(resolve));
      return world.memory.delete(keys);
    },
    removeUnfinished: () => Promise.resolve(0),
  } as unknown as ObjectStore;
  const { coordinator, clock } = world;
  const collector = new Collector(coordinator, objects);
  const schedule = deletionOf(coordinator, objects, clock, { background: new Background(clock, time), collector });
  return { schedule, collector, world, deletions };
}

/** Lets deletions go, one after the other, until `work` has ended. */
async function deleteUntil(work: Promise<unknown>, { deletions }: House): Promise<void> {
  let over = false;
  void work.finally(() => (over = true));
  while (!over) {
    deletions.shift()?.();
    await nextTurn();
  }
  await work;
}

suite('rounds of housekeeping at once', () => {
  test('delete each object once', async () => {
    const made = await house();
    const { schedule } = made;
    await deleteUntil(Promise.all([schedule.keepHouse(), schedule.keepHouse()]), made);
    assert.deepEqual([schedule.counters.deleted, schedule.counters.unconfirmed], [OBJECTS, 0]);
  });

  test('have all ended their deletions when whoever holds them goes on', async () => {
    const made = await house();
    const { schedule, deletions } = made;
    const rounds = Promise.all([schedule.keepHouse(), schedule.keepHouse()]);
    while (deletions.length === 0) await nextTurn();
    for (let turn = 0; turn < 50; turn += 1) await nextTurn();
    // The one that came last ends first.
    deletions.pop()?.();
    let held = false;
    const hold = made.collector.hold().then((release) => {
      held = true;
      return release;
    });
    for (let turn = 0; turn < 50; turn += 1) await nextTurn();
    assert.ok(!held || deletions.length === 0, 'a deletion is under way');
    await deleteUntil(rounds, made);
    (await hold)();
  });
});

suite('a process that ends before the first round', () => {
  test('deletes what nobody needs any more as it closes', async (t) => {
    const folder = new StoreFolder(t);
    const options = { compaction: { deleteGrace: 0 } };
    const store = await folder.open(options);
    for (const name of ['replaced', 'kept']) {
      await (await store.stream(name)).append('a record');
      await store.flush();
    }
    const [replaced, kept] = await store.objects();
    await store.deleteStream('replaced');
    await store.close();
    const exists = (key = ''): boolean => existsSync(folder.path('objects', key));
    assert.deepEqual([exists(replaced?.key), exists(kept?.key)], [false, true]);
    const again = await folder.open(options);
    assert.deepEqual((await again.objects({ state: 'deleting' })).length, 0, 'and it is confirmed');
  });

  test('makes a last round also after others', async () => {
    const made = await house();
    const { schedule, world } = made;
    schedule.start(false);
    await deleteUntil(schedule.keepHouse(), made);
    const { clock, coordinator } = world;
    const streamId = await world.stream('another');
    await world.append({ streamId, records: plain(2) });
    await coordinator.deleteStream(streamId);
    clock.advance(HOUR);
    await deleteUntil(schedule.stopHousekeeping(true), made);
    assert.equal(schedule.counters.deleted, OBJECTS + 1);
  });

  test('makes no round where the disk has failed', async () => {
    const { schedule } = await house();
    schedule.start(false);
    await schedule.stopHousekeeping(false);
    assert.equal(schedule.counters.deleted, 0);
  });

  test('waits two seconds at most for an object store that does not answer', async () => {
    const time = new SimulatedTime();
    const { schedule, deletions } = await house(time);
    schedule.start(false);
    let stopped = false;
    const stopping = schedule.stopHousekeeping(true).then(() => (stopped = true));
    while (deletions.length === 0) await nextTurn();
    for (let turn = 0; turn < 50; turn += 1) await nextTurn();
    assert.ok(!stopped);
    time.advance(2_000);
    await stopping;
    assert.equal(schedule.counters.deleted, 0);
  });

  test('closes in spite of a coordinator that does not answer', async (t) => {
    const { coordinator } = await World.open();
    let hangs = false;
    const answering: ProxyHandler<Coordinator> = {
      get: (target, name) => {
        const value = Reflect.get(target, name, target) as unknown;
        if (typeof value !== 'function') return value;
        return (...given: unknown[]) =>
          hangs && name !== 'close' ? new Promise(() => undefined) : (value.apply(target, given) as unknown);
      },
    };
    const component = { open: () => Promise.resolve(new Proxy(coordinator, answering)) };
    const objects = new StoreFolder(t).parent;
    const store = await open({ wal: false, coordinator: component, objects: join(objects, 'objects') });
    await (await store.stream('s')).append('a record');
    hangs = true;
    await store.close();
    hangs = false;
    await assert.rejects(coordinator.streams(), { code: 'ERR_MILLRACE_CLOSED' });
  });
});

test('an object store that refuses deletions does not stop retention', async (t) => {
  const made = await house();
  const { schedule, world } = made;
  const streamId = await world.stream('aging', { retention: { maxBytes: 1 } });
  for (let index = 0; index < 2; index += 1) await world.append({ streamId, records: plain(2) });
  t.mock.method(world.memory, 'delete', () => Promise.reject(new Error('refused')));
  await deleteUntil(assert.rejects(schedule.keepHouse(), /refused/), made);
  assert.equal((await world.coordinator.streamTotals(streamId)).firstOffset, 2);
});

test("sweeps go on after the coordinator's time was set back", async (t) => {
  const { coordinator, clock, memory } = await World.open();
  const sweep = t.mock.method(memory, 'removeUnfinished');
  const schedule = deletionOf(coordinator, memory, clock);
  const ahead = t.mock.method(coordinator, 'coordinatorTime', () => Promise.resolve(clock.now() + 9_000 * HOUR));
  await schedule.keepHouse();
  ahead.mock.restore();
  await schedule.keepHouse();
  await schedule.keepHouse();
  assert.equal(sweep.mock.callCount(), 2);
});

test('a round of the timer deletes all that is due, in steps', async () => {
  const { coordinator, clock, memory } = await World.open();
  for (let step = 0; step < 3; step += 1) await coordinator.reserveObjects(500);
  clock.advance(2 * HOUR);
  await coordinator.expire();
  clock.advance(HOUR);
  const time = new SimulatedTime();
  const schedule = deletionOf(coordinator, memory, clock, { background: new Background(clock, time) });
  schedule.start(false);
  time.advance(10_000);
  while (schedule.counters.lastSuccessAt === undefined) await nextTurn();
  assert.equal(schedule.counters.deleted, 1_500);
});
