/** Followers of a store that others write to share their lookups and reads. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { ReadFrom, Store } from '../../src/index.ts';
import { until } from '../support/child-processes.ts';
import { Followed } from '../support/followed.ts';
import { coded, collect, numbered, StoreFolder } from '../support/test-store.ts';
import { type WatchedStores, watchedStores } from '../support/watched-stores.ts';

const MANY = 200;
const LOOKUPS = ['findRuns', 'findManyRuns', 'listOffsets', 'trackedOffsets', 'findTrackingRuns'];

/** Lookups beyond one for each poll, since this was last asked. */
function extraLookups({ calls }: WatchedStores): number {
  const made = calls.splice(0);
  return made.filter((name) => LOOKUPS.includes(name)).length - made.filter((name) => name === 'refresh').length;
}

function allReceive(followers: readonly Followed[], value: string): Promise<unknown> {
  return Promise.all(followers.map((follower) => follower.receives(value)));
}

function callsOf(store: Store, name: string): number {
  return store.stats().coordinator[name]?.durations.count ?? 0;
}

test('the coordinator is asked once a poll for all followers of a stream, idle or not', async (t) => {
  const world = await watchedStores(t);
  const [written, read] = [await world.writer.stream('s'), await world.reader.stream('s')];
  await written.append('record 0');
  const followers = Array.from({ length: MANY }, () => new Followed(read));
  await allReceive(followers, 'record 0');
  extraLookups(world);
  await world.rounds(3);
  for (const value of numbered(3, 'record ', 1)) {
    await written.append(value);
    await allReceive(followers, value);
  }
  assert.ok(extraLookups(world) <= 1);
  for (const { values } of followers) assert.deepEqual(values, numbered(4));
});

test('the coordinator tells the followers of a stream that was deleted elsewhere, and no others', async (t) => {
  const { writer, reader } = await watchedStores(t, { readOnly: true });
  const follow = async (name: string): Promise<Followed> => {
    await (await writer.stream(name)).append('first');
    return new Followed(await reader.stream(name));
  };
  const [doomed, spared] = [await follow('doomed'), await follow('spared')];
  await allReceive([doomed, spared], 'first');
  await writer.deleteStream('doomed');
  coded('ERR_MILLRACE_STREAM_NOT_FOUND')(await doomed.ended);
  await (await writer.stream('spared')).append('second');
  await spared.receives('second');
});

test('followers of many streams start with a few requests, and then share one a poll', async (t) => {
  const world = await watchedStores(t);
  const names = numbered(600, 'stream ');
  const written = await Promise.all(names.map((name) => world.writer.stream(name)));
  const read = await Promise.all(names.map((name) => world.reader.stream(name)));
  extraLookups(world);
  const followers = read.map((stream) => new Followed(stream));
  await world.rounds(2);
  await Promise.all(written.map((stream) => stream.append(stream.name)));
  await until('every delivery', async () => followers.every(({ values }) => values.length > 0));
  assert.ok(extraLookups(world) < 10);
  assert.deepEqual(
    followers.flatMap(({ values }) => values),
    names,
  );
});

for (const readOnly of [false, true]) {
  test(`followers that start together share their lookups, with readOnly: ${readOnly}`, async (t) => {
    const world = await watchedStores(t, { readOnly });
    const [written, read] = [await world.writer.stream('s'), await world.reader.stream('s')];
    for (const [timestamp, value] of numbered(3).entries()) await written.append(value, { timestamp });
    for (let index = 0; index < MANY; index += 1) await written.storeOffset(`consumer ${index}`, 1);
    await world.writer.flush();
    const places = (index: number): ReadFrom[] => ['last', 2, { timestamp: 2 }, { reference: `consumer ${index}` }];
    extraLookups(world);
    const starts = Array.from({ length: MANY }, (_, index) => places(index)).flat();
    const followers = starts.map((from) => new Followed(read, { from }));
    await allReceive(followers, 'record 2');
    assert.ok(extraLookups(world) < 20);
    for (const { values } of followers) assert.deepEqual(values, ['record 2']);
  });
}

test('those who look for a stream together share the search, but not across a deletion', async (t) => {
  const { reader, calls } = await watchedStores(t);
  const stream = await reader.stream('s');
  calls.length = 0;
  for (const found of await Promise.all(Array.from({ length: MANY }, () => reader.findStream('s')))) {
    assert.equal(found, stream);
  }
  assert.ok(calls.filter((name) => name === 'findStream').length <= 2);
  const around = [reader.findStream('s'), reader.deleteStream('s'), reader.findStream('s')];
  assert.deepEqual(await Promise.all(around), [stream, true, undefined]);
});

test('followers read an object once, and each gets bytes of its own', async (t) => {
  const folder = new StoreFolder(t);
  const writer = await folder.open({ wal: false, diskless: { interval: 1 }, compaction: false });
  const written = await writer.stream('s');
  for (const value of numbered(5)) await written.append(value);
  const reader = await folder.open({ wal: false, readOnly: true });
  const read = await reader.stream('s');
  const consume = async (): Promise<string[]> => {
    const values: string[] = [];
    for await (const { value } of read.read({ follow: true, limit: 5 })) {
      values.push(String(value));
      value?.fill(0);
    }
    return values;
  };
  for (const values of await Promise.all(Array.from({ length: MANY }, consume))) assert.deepEqual(values, numbered(5));
  const reads = Object.values(reader.stats().requests).reduce((sum, { requests }) => sum + (requests['read'] ?? 0), 0);
  assert.equal(reads, 5);
});

test('followers beside an embedded writer make no lookups of their own', async (t) => {
  const folder = new StoreFolder(t);
  const writer = await folder.open();
  const written = await writer.stream('s');
  const reader = await folder.open({ readOnly: true });
  const read = await reader.stream('s');
  const followers = Array.from({ length: MANY }, () => new Followed(read));
  await written.append('first');
  await writer.flush();
  await allReceive(followers, 'first');
  assert.ok(callsOf(reader, 'findRuns') + callsOf(reader, 'findManyRuns') - callsOf(reader, 'refresh') < 10);
});

test('a follower does not join a lookup that was sent before its call', async (t) => {
  const world = await watchedStores(t);
  const [written, read] = [await world.writer.stream('s'), await world.reader.stream('s')];
  await written.append('before');
  let release = (): void => undefined;
  const held = new Promise<void>((resolve) => (release = resolve));
  world.disturb = (name) => (name === 'findManyRuns' ? held : undefined);
  const early = new Followed(read, { from: 'last' });
  await until('a lookup', async () => world.calls.includes('findManyRuns'));
  await written.append('between');
  const late = collect(read.read({ from: 'last', follow: true, limit: 1 }));
  await world.rounds(1);
  release();
  assert.equal((await late)[0]?.offset, 1);
  await early.receives('between');
  assert.deepEqual(early.values, ['before', 'between']);
});

for (const who of ['writer', 'reader'] as const) {
  test(`a follower between two batches is not given what the ${who} has trimmed`, async (t) => {
    const world = await watchedStores(t);
    const written = await world.writer.stream('s');
    for (const value of numbered(4)) await written.append(value);
    const records = (await world.reader.stream('s')).read({ follow: true, onTrimmed: 'skip' });
    const next = async (): Promise<string> => String(((await records.next()).value as { value: Buffer }).value);
    assert.equal(await next(), 'record 0');
    await (await world[who].stream('s')).trim(3);
    if (who === 'writer') await world.rounds(2);
    assert.equal(await next(), 'record 3');
    await records.return?.();
  });
}

test('followers get what was appended while they were busy, without lookups of their own', async (t) => {
  const world = await watchedStores(t);
  const [written, read] = [await world.writer.stream('s'), await world.reader.stream('s')];
  await written.append('record 0');
  let release = (): void => undefined;
  const busy = new Promise<void>((resolve) => (release = resolve));
  const followers = Array.from({ length: MANY }, () => new Followed(read, {}, () => busy));
  await allReceive(followers, 'record 0');
  extraLookups(world);
  for (const value of numbered(2, 'record ', 1)) {
    await written.append(value);
    await world.rounds(2);
  }
  release();
  await allReceive(followers, 'record 2');
  for (const { values } of followers) assert.deepEqual(values, numbered(3));
  assert.ok(extraLookups(world) <= 1);
});
