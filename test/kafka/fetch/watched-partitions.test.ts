import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { Signal } from '../../../src/base/signal.ts';
import { systemTimers } from '../../../src/base/timers.ts';
import { CODES } from '../../../src/kafka/errors.ts';
import { SLOW_AFTER } from '../../../src/kafka/fetch/partition-fetch.ts';
import { Watcher } from '../../../src/read/watcher.ts';
import { RangeWatch } from '../../../src/stream/stream-range.ts';
import { until } from '../../support/child-processes.ts';
import { sharedStores } from '../../support/shared-stores.ts';
import { steered } from '../../support/steered-object-store.ts';
import { numbered, openStore } from '../../support/test-store.ts';
import { Client, isWaiting, LONG, openWorld } from './world.ts';

async function sharedWorld(t: TestContext) {
  const { options } = await sharedStores();
  const world = await openWorld(t, {}, options);
  const other = await openStore(t, { ...options, objects: steered(world.bucket.root) });
  t.after(systemTimers.hold());
  return { world, stream: await other.stream('a') };
}

test('on a shared store, waiting consumers share one lookup and one read', async (t) => {
  const { world, stream } = await sharedWorld(t);
  await world.store.stream('quiet');
  const clients = Array.from({ length: 20 }, () => new Client(world));
  await Promise.all(clients.map((client) => client.fetch({ a: 0, quiet: 0 })));
  const lookups = t.mock.method(RangeWatch.prototype, 'range').mock;
  const fetches = Promise.all(clients.map((client) => client.fetch({ a: 0, quiet: 0 }, LONG)));
  const scans = t.mock.method((await world.store.stream('a')).readParts().context.segments, 'scan').mock;
  await stream.append('x');
  for (const { a } of await fetches) assert.deepEqual(a.values, ['x']);
  assert.deepEqual([lookups.callCount(), scans.callCount()], [1, 1]);
  await stream.trim(1);
  await until('the trim is seen', async () => (await clients[0]!.fetch({ a: 1 })).a.logStartOffset === 1);
});

test('a commit that a new consumer sees before the watcher does wakes the others', async (t) => {
  const { world, stream } = await sharedWorld(t);
  t.mock.method(Watcher.prototype, 'look', async () => undefined);
  await world.client.fetch({ a: 0 });
  const waiting = world.client.fetch({ a: 0 }, LONG);
  await stream.append('x');
  assert.deepEqual((await new Client(world).fetch({ a: 0 })).a.values, ['x']);
  assert.deepEqual((await waiting).a.values, ['x']);
});

test('consumers that share a first batch go on at their own pace', async (t) => {
  const world = await openWorld(t);
  const values = numbered(100, 'v').map((value) => value.padEnd(3_000));
  await (await world.store.stream('a')).appendMany(values);
  await world.store.flush();
  const reading = [2 ** 20, 10_000, 100_000].map(async (partitionMaxBytes) => {
    const client = new Client(world);
    const read: string[] = [];
    while (read.length < 100) read.push(...(await client.fetch({ a: read.length }, { partitionMaxBytes })).a.values);
    assert.deepEqual(read, values);
  });
  await Promise.all(reading);
});

test('a shared read outlives the consumer that began it', async (t) => {
  const world = await openWorld(t);
  await world.filled('a', 2);
  await world.store.flush();
  const answer = new Signal();
  world.bucket.beforeRead = () => answer.wait();
  const [leaving, staying] = [world.client.fetch({ a: 0 }, LONG), new Client(world).fetch({ a: 0 }, LONG)];
  assert.ok(await isWaiting(staying));
  world.client.ending.abort();
  world.time.advance(SLOW_AFTER);
  await leaving;
  world.bucket.beforeRead = () => undefined;
  answer.notify();
  assert.deepEqual([(await staying).a.offsets, world.errors], [[0, 1], []]);
});

test('a quiet partition still checks the leader epoch', async (t) => {
  const world = await openWorld(t);
  await world.filled('a', 1);
  for (const currentLeaderEpoch of [0, 0, 1, 1, 0]) {
    const { a } = await world.client.fetch({ a: 1 }, { currentLeaderEpoch });
    assert.equal(a.errorCode, currentLeaderEpoch === 0 ? CODES.NONE : CODES.UNKNOWN_LEADER_EPOCH);
  }
});
