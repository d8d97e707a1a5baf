import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { Signal } from '../../../src/base/signal.ts';
import { systemTimers } from '../../../src/base/timers.ts';
import { CODES } from '../../../src/products/kafka/errors.ts';
import { SLOW_AFTER } from '../../../src/products/kafka/fetch/partition-fetch.ts';
import { LOOKUP_LIFETIME } from '../../../src/products/kafka/topics/directory.ts';
import { Followers } from '../../../src/read/followers.ts';
import { Watcher } from '../../../src/read/watcher.ts';
import { RangeWatch } from '../../../src/stream/stream-range.ts';
import { until } from '../../support/child-processes.ts';
import { sharedStores } from '../../support/shared-stores.ts';
import { steered } from '../../support/steered-object-store.ts';
import { numbered, openStore } from '../../support/test-store.ts';
import { Client, isWaiting, LONG, openWorld } from './world.ts';

async function sharedWorld(t: TestContext) {
  const { options, service } = await sharedStores();
  const world = await openWorld(t, {}, options);
  const other = await openStore(t, { ...options, objects: steered(world.bucket.root) });
  t.after(systemTimers.hold());
  return { world, other, service, stream: await other.stream('a') };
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

test('a consumer at the end is told of an outage, and goes on after it', async (t) => {
  const { world, service, stream } = await sharedWorld(t);
  await world.client.fetch({ a: 0 });
  // As with PostgreSQL, refreshing does not fail, so nothing wakes all followers.
  t.mock.method(Followers.prototype, 'wakeAll', () => undefined);
  service.setRates({ unavailable: 1 });
  await until('the error', async () => (await world.client.fetch({ a: 0 })).a.errorCode === CODES.KAFKA_STORAGE_ERROR);
  service.setRates({});
  const waiting = world.client.fetch({ a: 0 }, LONG);
  await stream.append('x');
  assert.deepEqual((await waiting).a.values, ['x']);
});

test('a partition can still be fetched after its deletion has failed', async (t) => {
  const { world, service } = await sharedWorld(t);
  await world.client.fetch({ a: 0 });
  const stream = await world.store.stream('a');
  const markDeleted = stream.markDeleted.bind(stream);
  t.mock.method(stream, 'markDeleted', () => {
    markDeleted();
    service.setRates({ unavailable: 1 });
  });
  await assert.rejects(world.store.deleteStream('a'));
  service.setRates({});
  await world.filled('a', 1);
  assert.deepEqual((await world.client.fetch({ a: 0 })).a.offsets, [0]);
});

test('a quiet partition is woken by the deletion of partition 0, but not by its records', async (t) => {
  const world = await openWorld(t);
  await world.topics.create('b', 2);
  const added = t.mock.method(Followers.prototype, 'add').mock;
  const waiting = world.client.fetch({ b: 0 }, { ...LONG, partition: 1 });
  assert.ok(await isWaiting(waiting));
  const lookups = t.mock.method(RangeWatch.prototype, 'range').mock;
  await world.filled('b', 1);
  assert.deepEqual([await isWaiting(waiting), lookups.callCount()], [true, 0]);
  await world.store.deleteStream('b');
  assert.equal(await isWaiting(waiting), false);
  assert.equal((await waiting).b.errorCode, CODES.UNKNOWN_TOPIC_OR_PARTITION);
  world.client.ending.abort();
  assert.equal((added.calls[0]!.this as Followers).size, 0);
});

test('a quiet partition needs no lookup until another process deletes partition 0', async (t) => {
  const { world, other } = await sharedWorld(t);
  await world.topics.create('b', 2);
  const code = async (): Promise<number> => (await world.client.fetch({ b: 0 }, { partition: 1 })).b.errorCode;
  const lookups = t.mock.method(RangeWatch.prototype, 'range').mock;
  await until('the partition is quiet', async () => {
    lookups.resetCalls();
    return (await code()) === CODES.NONE && lookups.callCount() === 0;
  });
  await other.deleteStream('b');
  world.time.advance(LOOKUP_LIFETIME);
  await until('the topic is gone', async () => (await code()) === CODES.UNKNOWN_TOPIC_OR_PARTITION);
});

test('a quiet partition still checks the leader epoch', async (t) => {
  const world = await openWorld(t);
  await world.filled('a', 1);
  for (const currentLeaderEpoch of [0, 0, 1, 1, 0]) {
    const { a } = await world.client.fetch({ a: 1 }, { currentLeaderEpoch });
    assert.equal(a.errorCode, currentLeaderEpoch === 0 ? CODES.NONE : CODES.UNKNOWN_LEADER_EPOCH);
  }
});

/** Only offset 0 of 3 has a record. */
async function endingInGaps(t: TestContext, names: string[]) {
  const world = await openWorld(t, {}, { compaction: { tombstoneRetention: 0 } });
  const streams = await Promise.all(names.map((name) => world.store.stream(name, { cleanup: 'compact' })));
  const records = ['k', 'x', 'x'].map((key, index) => ({ key, value: index < 2 ? 'v' : null, timestamp: index }));
  await Promise.all(streams.map((stream) => stream.appendMany(records)));
  await world.store.flush();
  await until('the tombstones are gone', async () => {
    await world.store.compact({ force: true });
    return (await Promise.all(streams.map((stream) => stream.info()))).every((info) => info.records === 1);
  });
  return world;
}

for (const count of [3, 30]) {
  test(`a consumer in front of ${count} final gaps gets them again without a lookup or a read`, async (t) => {
    const names = numbered(count, 's');
    const { client, bucket } = await endingInGaps(t, names);
    const at = (offset: number) => Object.fromEntries(names.map((name) => [name, offset]));
    await client.fetch(at(0));
    const lookups = t.mock.method(RangeWatch.prototype, 'range').mock;
    const { reads } = bucket;
    for (const version of [12, 4, 12]) {
      const answers = await client.fetch(at(1), {}, version);
      for (const name of names) {
        assert.deepEqual([answers[name].bytes, answers[name].highWatermark], [version === 4 ? 0 : 61, 3]);
      }
    }
    assert.deepEqual([lookups.callCount(), bucket.reads], [0, reads]);
  });
}

test('a remembered gap hides no rewind, append, truncation, trim or new stream', async (t) => {
  const names = ['rewound', 'grown', 'truncated', 'trimmed', 'replaced'];
  const world = await endingInGaps(t, names);
  const { client, store } = world;
  const offsets = Object.fromEntries(names.map((name) => [name, 1]));
  await client.fetch(offsets);
  const records = ['a', 'b'].map((key) => ({ key, value: 'new' }));
  await (await store.stream('grown')).appendMany(records);
  const truncated = await store.stream('truncated');
  await truncated.truncate({ after: 0 });
  await truncated.appendMany(records);
  await (await store.stream('trimmed')).trim(2);
  await store.deleteStream('replaced');
  await world.filled('replaced', 3);
  // Another consumer has the ranges looked up again first.
  await new Client(world).fetch(offsets);
  const answers = await client.fetch({ ...offsets, rewound: 0 });
  assert.deepEqual(
    names.map((name) => answers[name].offsets),
    [[0], [3, 4], [1, 2], [], [1, 2]],
  );
  assert.equal(answers.trimmed.errorCode, CODES.OFFSET_OUT_OF_RANGE);
});
