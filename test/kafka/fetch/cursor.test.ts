import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Signal } from '../../../src/base/signal.ts';
import { CODES } from '../../../src/products/kafka/errors.ts';
import { CURSOR_LIFETIME } from '../../../src/products/kafka/fetch/kept-cursors.ts';
import { RESPONSE_BYTES_MIN } from '../../../src/products/kafka/fetch/memory.ts';
import { SLOW_AFTER, STALLED_AFTER } from '../../../src/products/kafka/fetch/partition-fetch.ts';
import { until } from '../../support/child-processes.ts';
import { startKafka } from '../../support/kafka.ts';
import { coded, numbered } from '../../support/test-store.ts';
import { recordsIn } from './decode.ts';
import { Client, isWaiting, LONG, openWorld } from './world.ts';

const ONE = { partitionMaxBytes: 1 };

test('small fetches share a read, whose memory goes with time or the connection', async (t) => {
  const world = await openWorld(t);
  const { client, bucket, fetcher } = world;
  await world.filled('a', 100);
  await world.store.flush();
  bucket.reads = 0;
  for (let a = 0; a < 50; a += 1) assert.deepEqual((await client.fetch({ a }, ONE)).a.offsets, [a]);
  assert.equal(bucket.reads, 1);
  for (const end of [() => world.time.advance(CURSOR_LIFETIME), () => client.ending.abort()]) {
    assert.deepEqual((await client.fetch({ a: 7 }, ONE)).a.offsets, [7]);
    assert.ok(fetcher.memory.cursorBytes > 0);
    end();
    assert.equal(fetcher.memory.cursorBytes, 0);
  }
});

test('a kept cursor serves nothing that was truncated, trimmed or deleted', async (t) => {
  const world = await openWorld(t);
  const { client, store } = world;
  const stream = await world.filled('a', 10);
  await client.fetch({ a: 0 }, ONE);
  await stream.truncate({ after: 0 });
  await stream.appendMany(numbered(9, 'new', 1));
  assert.deepEqual((await client.fetch({ a: 1 }, ONE)).a.values, ['new1']);
  await stream.trim(3);
  assert.equal((await client.fetch({ a: 2 }, ONE)).a.errorCode, CODES.OFFSET_OUT_OF_RANGE);
  await client.fetch({ a: 3 }, ONE);
  await store.deleteStream('a');
  await (await store.stream('a')).appendMany(numbered(9, 'other'));
  assert.deepEqual((await client.fetch({ a: 4 }, ONE)).a.values, ['other4']);
});

test('a truncation during a read is not taken for a gap', async (t) => {
  const world = await openWorld(t);
  const stream = await world.filled('a', 10);
  await world.store.flush();
  world.bucket.beforeRead = () => stream.truncate({ after: 4 });
  const { a } = await world.client.fetch({ a: 5 });
  assert.deepEqual([a.errorCode, a.bytes, a.highWatermark], [0, 0, 5]);
});

test('unread responses use up the memory, and everybody still makes progress', async (t) => {
  const world = await openWorld(t, { maxBufferedFetchBytes: 2 ** 20 });
  const { memory } = world.fetcher;
  await world.filled('a', 200, 10_000);
  await world.filled('large', 1, 1_500_000);
  const unsent: (() => void)[] = [];
  for (let count = 0; count < 10; count += 1) {
    const { a } = await Object.assign(new Client(world), { unsent }).fetch({ a: 0 }, { ...LONG, minBytes: 2 ** 20 });
    assert.ok(a.bytes > 0 && a.bytes <= (count === 0 ? 2 ** 19 : RESPONSE_BYTES_MIN));
    assert.ok(memory.cursorBytes <= 2 ** 19);
  }
  assert.deepEqual((await world.client.fetch({ large: 0 })).large.offsets, [0]);
  for (const sent of unsent) sent();
  assert.equal(memory.responseBytes, 0);
});

test('large records are held back while unread responses take all the memory, and small ones pass', async (t) => {
  const world = await openWorld(t, { maxBufferedFetchBytes: 2 ** 20 });
  await world.filled('large', 1, 400_000);
  await world.filled('a', 1);
  const unsent: (() => void)[] = [];
  for (let count = 0; count < 5; count += 1) await Object.assign(new Client(world), { unsent }).fetch({ large: 0 });
  assert.equal(Math.floor(world.fetcher.memory.responseBytes / 400_000), 3);
  assert.deepEqual((await world.client.fetch({ large: 0, a: 0 }, ONE)).a.offsets, [0]);
  const held = world.client.fetch({ large: 0 }, LONG);
  assert.ok(await isWaiting(held));
  world.time.advance(LONG.maxWaitMs);
  assert.equal((await held).large.errorCode, 0);
  unsent[0]!();
  assert.deepEqual((await world.client.fetch({ large: 0 })).large.offsets, [0]);
});

test('a response that waits for its socket is not overwritten by later ones', async (t) => {
  const { store, connect } = await startKafka(t);
  const sizes = [0, 9, 60_000, 70_000, 131_000, 131_072, 300, ...Array<number>(8).fill(900_000)];
  const values = sizes.map((size) => randomBytes(size));
  await (await store.stream('a')).appendMany(values);
  const from = (fetchOffset: number): object => ({
    minBytes: 7_000_000,
    maxWaitMs: 2 ** 30,
    topics: [{ topic: 'a', partitions: [{ fetchOffset, partitionMaxBytes: 2 ** 24 }] }],
  });
  const [slow, fast] = [await connect(), await connect()];
  slow.send('Fetch', 11, from(0));
  await until('the response has begun', async () => slow.socket.bytesRead > 0);
  const { responses } = await fast.call('Fetch', 11, from(3));
  const records = await recordsIn(responses[0].partitions[0].records);
  assert.ok(values.slice(3).every((value, index) => value.equals(records[index].value)));
  const frame = await slow.frame();
  assert.ok(values.every((value) => frame.includes(value)));
});

test('a corrupt segment fails its partition alone, after the intact records', async (t) => {
  const world = await openWorld(t);
  const { client, bucket, errors } = world;
  await world.filled('a', 200, 1_000);
  await world.filled('b', 2);
  await world.store.flush();
  const folder = join(bucket.root, 'segments');
  const paths = readdirSync(folder, { recursive: true }).map((name) => join(folder, String(name)));
  const path = paths.find((each) => statSync(each).isFile())!;
  writeFileSync(path, readFileSync(path).fill(7, 150_000, 150_010));
  const intact = (await client.fetch({ a: 0 })).a.offsets.length;
  assert.ok(intact > 0 && intact < 200);
  const { a, b } = await client.fetch({ a: intact, b: 0 }, LONG);
  assert.deepEqual([a.errorCode, a.bytes, b.offsets], [CODES.KAFKA_STORAGE_ERROR, 0, [0, 1]]);
  assert.equal((await client.fetch({ a: intact }, LONG, 5)).a.errorCode, CODES.NOT_LEADER_OR_FOLLOWER);
  assert.deepEqual(errors.map(coded('ERR_MILLRACE_SEGMENT_CORRUPT')), [true]);
});

test('a hanging read delays the others once, is not repeated, and may still finish', async (t) => {
  const world = await openWorld(t);
  const { client, bucket, time } = world;
  await world.filled('a', 1);
  await world.store.flush();
  await world.filled('b', 1);
  const answer = new Signal();
  Object.assign(bucket, { reads: 0, beforeRead: () => answer.wait() });
  const first = client.fetch({ a: 0, b: 0 }, LONG);
  assert.ok(await isWaiting(first));
  time.advance(SLOW_AFTER);
  for (const { a, b } of [await first, await client.fetch({ a: 0, b: 0 }, LONG)]) {
    assert.deepEqual([a.errorCode, a.bytes, b.offsets], [0, 0, [0]]);
  }
  const alone = client.fetch({ a: 0 });
  assert.ok(await isWaiting(alone));
  time.advance(STALLED_AFTER);
  assert.equal((await alone).a.errorCode, CODES.KAFKA_STORAGE_ERROR);
  const last = client.fetch({ a: 0 }, LONG);
  answer.notify();
  assert.deepEqual([(await last).a.offsets, bucket.reads], [[0], 1]);
});
