import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attachProducer } from '../../../src/index.ts';
import { CODES } from '../../../src/products/kafka/errors.ts';
import { Followers } from '../../../src/read/followers.ts';
import { RangeWatch } from '../../../src/stream/stream-range.ts';
import { sharedStores } from '../../support/shared-stores.ts';
import { steered } from '../../support/steered-object-store.ts';
import { numbered, openStore } from '../../support/test-store.ts';
import { Client, isWaiting, LONG, openWorld } from './world.ts';

test('a fetch waits for minBytes, or until maxWait', async (t) => {
  const world = await openWorld(t);
  await world.filled('a', 1);
  const [enough, patient] = [300, 1_000].map((minBytes) => new Client(world).fetch({ a: 0 }, { ...LONG, minBytes }));
  assert.ok(await isWaiting(enough!));
  await world.filled('a', 2);
  assert.deepEqual((await enough).a.offsets, [0, 1, 2]);
  world.time.advance(LONG.maxWaitMs - 1);
  assert.ok(await isWaiting(patient!));
  world.time.advance(1);
  assert.deepEqual((await patient).a.offsets, [0, 1, 2]);
});

test('fetches look only at the partition that changed, in any order, and leave nothing behind', async (t) => {
  const { store, client, time, fetcher } = await openWorld(t);
  const streams = await Promise.all(numbered(200, 's').map((name) => store.stream(name)));
  const lookups = t.mock.method(RangeWatch.prototype, 'range').mock;
  const added = t.mock.method(Followers.prototype, 'add').mock;
  const busy = streams[150]!;
  for (let s150 = 0; s150 < 3; s150 += 1) {
    const fetching = client.fetch(
      { ...Object.fromEntries(streams.reverse().map(({ name }) => [name, 0])), s150 },
      LONG,
    );
    assert.ok(await isWaiting(fetching));
    time.advance(4_000);
    await busy.append('x');
    const answers = await fetching;
    assert.deepEqual([answers.s150.offsets, answers.s7.highWatermark], [[s150], 0]);
    assert.deepEqual([lookups.callCount(), added.callCount()], [201 + s150, 200]);
  }
  await client.fetch({ s1: 0, s2: 0 });
  assert.equal((added.calls[0]!.this as Followers).size, 2);
  client.ending.abort();
  assert.equal((added.calls[0]!.this as Followers).size, 0);
  assert.deepEqual([time.next(), fetcher.memory.cursorBytes, fetcher.memory.responseBytes], [false, 0, 0]);
});

test('a producer, a closed connection, a deletion and a closed store each end the wait', async (t) => {
  const world = await openWorld(t);
  const { store } = world;
  const endedBy = async (name: string, action: (client: Client) => unknown): Promise<unknown> => {
    await store.stream(name);
    const client = new Client(world);
    const fetching = client.fetch({ [name]: 0 }, LONG);
    assert.ok(await isWaiting(fetching));
    await action(client);
    const { errorCode, values } = (await fetching)[name];
    return errorCode === 0 ? values : errorCode;
  };
  const producer = await attachProducer(await store.producer());
  assert.deepEqual(await endedBy('a', async () => (await producer.stream('a')).append('x')), ['x']);
  await producer.close();
  assert.deepEqual(await endedBy('b', (client) => client.ending.abort()), []);
  assert.equal(await endedBy('c', () => store.deleteStream('c')), CODES.UNKNOWN_TOPIC_OR_PARTITION);
  assert.equal(await endedBy('d', () => store.close()), CODES.NOT_LEADER_OR_FOLLOWER);
});

test('records that are removed while a fetch waits for more are not sent', async (t) => {
  const world = await openWorld(t);
  const [trimmed, truncated] = [await world.filled('a', 3, 1), await world.filled('b', 3, 1)];
  const fetching = world.client.fetch({ a: 0, b: 0 }, { ...LONG, minBytes: 10_000 });
  assert.ok(await isWaiting(fetching));
  await truncated.truncate({ after: 0 });
  await truncated.append('new');
  await trimmed.trim(1);
  world.time.advance(LONG.maxWaitMs);
  const { a, b } = await fetching;
  assert.deepEqual([a.errorCode, a.bytes, b.values], [CODES.OFFSET_OUT_OF_RANGE, 0, ['b', 'new']]);
});

test('on a shared store, a fetch sees what another process does, and outlives an outage', async (t) => {
  const { options, service } = await sharedStores();
  const { store, client, bucket } = await openWorld(t, {}, options);
  const other = await openStore(t, { ...options, objects: steered(bucket.root) });
  const alive = setInterval(() => undefined, 1_000);
  t.after(() => clearInterval(alive));
  for (const [a, writer] of [other, store, other].entries()) {
    const stream = await writer.stream('a');
    const fetching = client.fetch({ a }, LONG);
    assert.ok(await isWaiting(fetching));
    await stream.append('x');
    assert.deepEqual((await fetching).a.offsets, [a]);
  }
  service.setRates({ unavailable: 1 });
  assert.equal((await client.fetch({ a: 0 })).a.errorCode, CODES.KAFKA_STORAGE_ERROR);
  service.setRates({});
  assert.deepEqual((await client.fetch({ a: 0 }, { maxBytes: 1 })).a.offsets, [0]);
  await (await other.stream('a')).trim(2);
  assert.equal((await client.fetch({ a: 1 })).a.errorCode, CODES.OFFSET_OUT_OF_RANGE);
  const fetching = client.fetch({ a: 3 }, LONG);
  assert.ok(await isWaiting(fetching));
  await other.deleteStream('a');
  assert.equal((await fetching).a.errorCode, CODES.UNKNOWN_TOPIC_OR_PARTITION);
});
