import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CODES } from '../../../src/products/kafka/errors.ts';
import { until } from '../../support/child-processes.ts';
import { collect } from '../../support/test-store.ts';
import { batchesIn } from './decode.ts';
import { Client, isWaiting, LONG, openWorld } from './world.ts';

test('every version reads from the middle of a segment on into memory', async (t) => {
  const world = await openWorld(t);
  const stream = await world.filled('a', 4);
  await world.store.flush();
  await stream.append('last');
  await stream.trim(1);
  const topicId = (await world.topics.find('a'))?.id;
  for (let version = 4; version <= 13; version += 1) {
    const { a } = await world.client.fetch({ a: 2 }, { topicId, isolationLevel: version % 2 }, version);
    assert.deepEqual([a.offsets, a.highWatermark, a.lastStableOffset, a.preferredReadReplica], [[2, 3, 4], 5, 5, -1]);
    assert.deepEqual([a.logStartOffset, a.abortedTransactions], [version > 4 ? 1 : -1, version % 2 ? [] : null]);
  }
});

test('refusals are answered at once', async (t) => {
  const world = await openWorld(t);
  const { client } = world;
  await (await world.filled('a', 4)).trim(2);
  const codeOf = async (a: number, fields = {}, version = 12): Promise<number> =>
    (await client.fetch({ a }, { ...LONG, ...fields }, version)).a.errorCode;
  for (const offset of [-1, 1, 5, 2 ** 63]) assert.equal(await codeOf(offset), CODES.OFFSET_OUT_OF_RANGE);
  assert.equal(await codeOf(2, { partition: 1 }), CODES.UNKNOWN_TOPIC_OR_PARTITION);
  assert.equal(await codeOf(2, { currentLeaderEpoch: 0 }), CODES.NONE);
  assert.equal(await codeOf(2, { currentLeaderEpoch: 1 }), CODES.UNKNOWN_LEADER_EPOCH);
  assert.equal(await codeOf(2, { currentLeaderEpoch: -2 }), CODES.FENCED_LEADER_EPOCH);
  assert.equal(await codeOf(2, { topicId: 'f'.repeat(32) }, 13), CODES.UNKNOWN_TOPIC_ID);
  const { a, b } = await client.fetch({ b: 0, a: 2 }, LONG);
  assert.deepEqual([a.offsets, b.errorCode, b.highWatermark], [[2, 3], CODES.UNKNOWN_TOPIC_OR_PARTITION, -1]);
  assert.deepEqual(world.errors, []);
});

test('records that are not durable are neither sent nor counted', async (t) => {
  const world = await openWorld(t);
  const stream = await world.filled('a', 1);
  // The acknowledgement needs a turn of the event loop, and these fetches take none.
  const appending = stream.append('late');
  const [first, ahead] = await Promise.all([world.client.fetch({ a: 0 }), new Client(world).fetch({ a: 2 })]);
  assert.deepEqual([first.a.offsets, first.a.highWatermark], [[0], 1]);
  assert.deepEqual([ahead.a.errorCode, ahead.a.highWatermark], [0, 1]);
  await appending;
});

test('only the first record exceeds a limit, and no partition starves', async (t) => {
  const world = await openWorld(t);
  for (const name of ['a', 'b', 'c']) await world.filled(name, 50);
  const counts = async (client: Client, limits: object): Promise<number[]> => {
    const { a, b, c } = await client.fetch({ a: 0, b: 0, c: 0 }, { ...LONG, ...limits });
    return [a, b, c].map(({ offsets }) => offsets.length);
  };
  // A batch's header takes 61 bytes, and each of these records 109.
  assert.deepEqual(await counts(new Client(world), { partitionMaxBytes: 279 }), [2, 2, 2]);
  assert.deepEqual(await counts(new Client(world), { partitionMaxBytes: 278, minBytes: 834 }), [1, 1, 1]);
  assert.deepEqual(await counts(new Client(world), { partitionMaxBytes: 279, maxBytes: 500 }), [2, 1, 0]);
  for (const limits of [{ maxBytes: 0 }, { partitionMaxBytes: 10 }, { maxBytes: -1, partitionMaxBytes: -1 }]) {
    const client = new Client(world);
    for (const turn of ['1,0,0', '0,1,0', '0,0,1', '1,0,0']) assert.equal(String(await counts(client, limits)), turn);
  }
});

test('compacted gaps are crossed, and one at the end is answered like an empty partition', async (t) => {
  const { store, client, time, fetcher } = await openWorld(t, {}, { compaction: { tombstoneRetention: 0 } });
  const stream = await store.stream('a', { cleanup: 'compact' });
  await stream.appendMany(
    ['k', 'x', 'l', 'x', 'x'].map((key, index) => ({ key, value: index < 4 ? 'v' : null, timestamp: index })),
  );
  await store.flush();
  await until('the tombstone is gone', async () => {
    await store.compact({ force: true });
    return (await collect(stream.read())).length === 2;
  });
  assert.deepEqual((await client.fetch({ a: 0 })).a.offsets, [0, 2]);
  assert.deepEqual((await client.fetch({ a: 1 })).a.offsets, [2]);
  for (const a of [0, 3, 4]) {
    const last = (await batchesIn((await client.fetch({ a })).a.records)).at(-1);
    assert.equal(Number(last.firstOffset) + Number(last.lastOffsetDelta), 4);
  }
  assert.equal((await client.fetch({ a: 3 }, {}, 4)).a.bytes, 0);
  const delayed = client.fetch({ a: 3 }, LONG);
  await isWaiting(delayed);
  await until('the read has ended', async () => fetcher.memory.cursorBytes === 0);
  assert.ok(await isWaiting(delayed));
  time.advance(LONG.maxWaitMs);
  assert.equal((await delayed).a.bytes, 61);
  const woken = client.fetch({ a: 3 }, LONG);
  await stream.append('new', { key: 'm' });
  assert.deepEqual((await woken).a.offsets, [5]);
});

test('a consumer gets every record once through appends, flushes and merges', async (t) => {
  const { store, client, errors } = await openWorld(t, {}, { wal: { slots: 2, slotBytes: 65_536 } });
  const stream = await store.stream('a');
  const values = Array.from({ length: 3_000 }, (_, index) => String(index).padEnd(200));
  const write = async (): Promise<void> => {
    for (let at = 0; at < values.length; at += 50) {
      await stream.appendMany(values.slice(at, at + 50));
      if (at % 1_000 === 950) await store.compact({ force: true });
    }
  };
  const writing = write();
  const read: string[] = [];
  while (read.length < values.length) {
    const { a } = await client.fetch({ a: read.length }, { ...LONG, partitionMaxBytes: 3_000 });
    read.push(...a.values);
    assert.ok(a.errorCode === 0 && a.highWatermark >= read.length);
  }
  await writing;
  assert.deepEqual([read, errors], [values, []]);
});
