/** What a process of a shared store remembers (docs/guides/shared-store.md), against changes by another. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, suite, test, type TestContext } from 'node:test';
import { type Feed, open, type OpenOptions, type Store, type Stream, type StreamOptions } from '../../src/index.ts';
import { CODES } from '../../src/products/kafka/errors.ts';
import { postgres as describePostgres } from '../../src/postgres.ts';
import { serve } from '../../src/server.ts';
import { recordsIn } from '../kafka/fetch/decode.ts';
import { atEnd } from '../support/at-end.ts';
import { until } from '../support/child-processes.ts';
import { type RawClient, simulatedKafka } from '../support/kafka.ts';
import { openStreamsOf } from '../support/open-streams.ts';
import { newSchema } from '../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../support/postgres-server.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { coded, collect, texts } from '../support/test-store.ts';

const postgres = findPostgres();
const skip = 'missing' in postgres && postgres.missing;
const GONE = coded('ERR_MILLRACE_STREAM_NOT_FOUND');

let server: PostgresServer | undefined;
before(async () => {
  if ('bin' in postgres) server = await PostgresServer.start(postgres.bin);
});
after(() => server?.stop());

/** `here` remembers, and `there` makes the changes. */
async function twoStores(t: TestContext, options: Partial<OpenOptions> = {}): Promise<{ here: Store; there: Store }> {
  const directory = temporaryDirectory();
  const database = { ...server?.options, schema: newSchema(), maxConnections: 4 };
  const opened: Store[] = [];
  atEnd(t, async () => {
    await Promise.allSettled(opened.map((store) => store.close()));
    directory.remove();
  });
  const openOne = async (own: Partial<OpenOptions>): Promise<Store> => {
    const diskless = { interval: 5, slotBytes: 64 * 1024 };
    const place = { objects: join(directory.path, 'objects'), coordinator: describePostgres(database) };
    const store = await open({ wal: false, diskless, compaction: false, ...place, ...own });
    opened.push(store);
    return store;
  };
  return { there: await openOne({}), here: await openOne(options) };
}

/** Each value's first letter is its key. */
function put(stream: Stream, ...values: string[]): Promise<number> {
  return stream.appendMany(values.map((value) => ({ key: value.charAt(0), value })));
}

/** The stream `s` with four records, which `here` has read in every way. */
async function knownStream(t: TestContext, options: StreamOptions = {}) {
  const { here, there } = await twoStores(t);
  const [held, theirs] = [await here.stream('s', { ifNew: options }), await there.stream('s')];
  await put(held, 'a0', 'b1');
  await put(held, 'a2', 'b3');
  await held.storeOffset('c', 0, { durable: true });
  // A chunk is kept once it was asked for twice.
  for (const read of [values, values, (stream: Stream) => texts(stream.read())]) await read(held);
  await Promise.all([held.info(), held.lags()]);
  return { here, there, held, theirs };
}

async function values(stream: Stream): Promise<string> {
  const found = [];
  for (const offset of [0, 1, 2, 3]) found.push(String((await stream.get(offset))?.value ?? '-'));
  return found.join(' ');
}

async function replace(store: Store, name: string, ...records: string[]): Promise<void> {
  await store.deleteStream(name);
  await put(await store.stream(name), ...records);
}

suite('names and handles in a shared store', { skip }, () => {
  test('a name means the stream that has it now', async (t) => {
    const { here, there, held } = await knownStream(t);
    assert.equal(await here.findStream('new'), undefined);
    await there.stream('new');
    assert.equal((await here.findStream('new'))?.name, 'new');
    await replace(there, 's', 'x0');
    assert.equal(await values(await here.stream('s')), 'x0 - - -');
    await assert.rejects(held.append('late'), GONE);
    await there.deleteStream('s');
    assert.deepEqual([await here.findStream('s'), await here.streamCount()], [undefined, 1]);
    assert.equal(await here.deleteStream('s'), false);
    assert.equal(await (await here.stream('s')).append('first'), 0);
  });

  test('a handle reaches neither its deleted stream nor the next of that name', async (t) => {
    const { here, there, held } = await knownStream(t);
    await replace(there, 's', 'x0', 'y1');
    const calls = [
      () => held.get(0),
      () => collect(held.read()),
      () => collect(held.read({ from: 'last' })),
      () => held.info(),
      () => held.lags(),
      () => held.queryOffset('c'),
      () => held.trim(1),
      () => held.configure({ cleanup: 'compact' }),
      () => held.append('late'),
      () => held.append('late', { expectedOffset: 4 }),
      () => held.appendMany([]),
      () => held.appendMany([], { expectedOffset: 4 }),
      () => held.storeOffset('c', 1, { durable: true }),
      () =>
        here
          .batch()
          .append(held, [{ value: 'late' }])
          .commit(),
    ];
    for (const call of calls) await assert.rejects(call, GONE, String(call));
    const next = await there.stream('s');
    assert.deepEqual([await values(next), next.config.cleanup, await next.offsets()], ['x0 y1 - -', 'delete', []]);
  });

  test('a handle that asks the database nothing learns of the deletion all the same', async (t) => {
    const { here, there, held } = await knownStream(t);
    const kept = await here.stream('kept');
    await replace(there, 's', 'x0');
    await until('the handle knows', () => Promise.resolve(held.isDeleted));
    await assert.rejects(held.storeOffset('c', 1), GONE);
    assert.equal(await kept.append('more'), 0);
  });

  test('a follower ends with its stream', async (t) => {
    const { there, held } = await knownStream(t);
    const following = assert.rejects(collect(held.read({ follow: true })), GONE);
    await replace(there, 's', 'a0', 'b1', 'c2', 'd3', 'e4');
    await following;
  });
});

suite('settings in a shared store', { skip }, () => {
  test('reach a handle, and no change is undone from an old copy', async (t) => {
    const { here, held, theirs } = await knownStream(t);
    await theirs.configure({ compression: 'none', metadata: { owner: 'there' } });
    assert.deepEqual((await held.info()).metadata, { owner: 'there' });
    await held.configure({ cleanup: 'compact' });
    assert.deepEqual([held.config.compression, held.config.metadata], ['none', { owner: 'there' }]);
    await held.configure({ cleanup: 'delete' });
    await theirs.configure({ cleanup: 'compact' });
    await here.stream('s', { cleanup: 'delete' });
    assert.equal((await theirs.info()).config.cleanup, 'delete');
    await theirs.configure({ compression: 'lz4' });
    await until('the handle knows', () => Promise.resolve(held.config.compression === 'lz4'));
  });

  test('a change elsewhere at the last moment is neither undone by an opening nor lost by a merge', async (t) => {
    const { here, there } = await twoStores(t);
    const [held, theirs] = [await here.stream('s'), await there.stream('s')];
    const { coordinator } = held.readParts().context;
    const configure = coordinator.configureStream.bind(coordinator);
    let next: StreamOptions = {};
    t.mock.method(coordinator, 'configureStream', async (...given: Parameters<typeof configure>) => {
      await theirs.configure(next);
      return configure(...given);
    });
    next = { retention: { maxAge: 8e9 } };
    await here.stream('s', { ifNew: { retention: { maxAge: '7d' } } });
    assert.deepEqual(held.config.retention, { maxAge: 8e9 });
    next = { retention: { maxAge: 9e9 } };
    await held.configure({ retention: { maxBytes: 1e9 } });
    assert.deepEqual((await theirs.info()).config.retention, { maxBytes: 1e9, maxAge: 9e9 });
  });

  test("a slow answer to the poll does not undo the handle's own change", async (t) => {
    const { here, held, theirs } = await knownStream(t);
    const { coordinator } = held.readParts().context;
    await theirs.configure({ compression: 'none' });
    const older = await coordinator.streams({ streamIds: [held.streamId] });
    const slow = t.mock.method(coordinator, 'streams', async () => {
      slow.mock.restore();
      await held.configure({ cleanup: 'compact' });
      return older;
    });
    await openStreamsOf(here).takeOverConfigs();
    assert.deepEqual([held.config.cleanup, held.config.compression], ['compact', 'none']);
  });

  test('compaction and retention go by the present ones', async (t) => {
    const { here, held, theirs } = await knownStream(t, { cleanup: 'compact', retention: { maxAge: 3_600_000 } });
    await here.compact();
    await theirs.configure({ cleanup: 'delete', retention: null });
    await held.append('old', { key: 'o', timestamp: Date.now() - 7_200_000 });
    await put(held, 'o5');
    await here.compact({ force: true });
    assert.deepEqual((await texts(held.read())).slice(-2), ['old', 'o5']);
    await theirs.configure({ cleanup: 'compact' });
    await here.compact({ force: true });
    assert.deepEqual(await texts(held.read()), ['a2', 'b3', 'o5']);
    await theirs.configure({ retention: { maxAge: 1 } });
    await here.compact({ force: true });
    assert.deepEqual(await texts(held.read()), []);
  });

  test('the pause of compaction starts and ends', async (t) => {
    const { here, there } = await twoStores(t, { compaction: { interval: 50 } });
    for (const paused of [true, false]) {
      await there.setCompactionPaused(paused);
      assert.equal(await here.compactionPaused(), paused);
      await until('it is noticed', () => Promise.resolve(here.stats().compaction?.paused === paused));
    }
  });
});

suite('ends, records and counts in a shared store', { skip }, () => {
  test('follow appends', async (t) => {
    const { here, held, theirs } = await knownStream(t);
    await put(theirs, 'c4');
    assert.deepEqual(await here.batch().append(held, []).commit(), [5]);
    assert.equal(await held.appendMany([]), 5);
    await put(theirs, 'c5');
    await held.storeOffset('c', 5, { durable: true });
    await put(theirs, 'c6');
    await assert.rejects(held.append('x', { expectedOffset: 6 }), coded('ERR_MILLRACE_OFFSET_CONFLICT'));
    await put(theirs, 'c7');
    assert.equal(await held.append('c8', { expectedOffset: 8 }), 8);
    await put(theirs, 'c9');
    assert.deepEqual(await texts(held.read({ from: 'last' })), ['c9']);
    await put(theirs, 'c10');
    await held.trim(11);
    assert.equal((await theirs.info()).records, 0);
  });

  test('follow a trim', async (t) => {
    const { held, theirs } = await knownStream(t);
    await theirs.trim(3);
    assert.deepEqual([await values(held), await texts(held.read())], ['- - - b3', ['b3']]);
    await assert.rejects(collect(held.read({ from: 2 })), coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE'));
    const { firstOffset, records } = await held.info();
    assert.deepEqual([firstOffset, records, await held.queryOffset('c')], [3, 1, 0]);
    assert.deepEqual(await held.lags(), [{ reference: 'c', offset: 0, lag: 1, overtaken: true }]);
  });

  test('follow key compaction, which the handle has not heard of', async (t) => {
    const { here, there, held, theirs } = await knownStream(t);
    await theirs.configure({ cleanup: 'compact' });
    await there.compact({ force: true });
    assert.deepEqual([await values(held), await texts(held.read())], ['- - a2 b3', ['a2', 'b3']]);
    assert.deepEqual([(await held.info()).records, (await held.lags())[0]?.lag], [2, 2]);
    await put(theirs, 'a4', 'a5');
    await there.compact({ force: true });
    assert.deepEqual([await values(held), (await held.lags())[0]?.lag], ['- - - b3', 2]);
    await put(held, 'b6');
    await here.compact({ force: true });
    assert.deepEqual(await texts(theirs.read()), ['a5', 'b6']);
  });

  test('a read by time finds a late record', async (t) => {
    const { here, there } = await twoStores(t);
    const [held, theirs] = [await here.stream('s'), await there.stream('s')];
    const now = Date.now();
    const early = (): Promise<unknown> => texts(held.read({ until: now - 1_000 }));
    for (const value of ['a', 'b']) await held.append(value, { timestamp: now });
    assert.deepEqual(await early(), []);
    await theirs.append('late', { timestamp: now - 2_000 });
    assert.deepEqual(await early(), ['late']);
  });

  test('the lag metric and the gauges follow every change', async (t) => {
    const { here, there, theirs } = await knownStream(t);
    const changes: [() => Promise<unknown>, string | undefined][] = [
      [() => put(theirs, 'a4'), '4'],
      [() => theirs.configure({ cleanup: 'compact' }).then(() => there.compact({ force: true })), '2'],
      [() => theirs.trim(4), '1'],
      [() => theirs.storeOffset('c', 4, { durable: true }), '0'],
      [() => there.deleteStream('s'), undefined],
    ];
    for (const [change, lag] of changes) {
      // Two surveys without a change let the next be skipped.
      for (let survey = 0; survey < 3; survey += 1) await here.freshMetrics();
      await change();
      const shown = async () => /^millrace_consumer_lag_records\{.*\} (\d+)$/m.exec(await here.freshMetrics())?.[1];
      await until(`the lag is ${lag}`, async () => (await shown()) === lag);
    }
    await until('no stream is counted', () => Promise.resolve(here.stats().objects.streams === 0));
  });
});

suite('feeds in a shared store', { skip }, () => {
  const read = (feed: Feed): Promise<unknown> => texts(feed.read());

  test('take the appends of a process that has not heard of them', async (t) => {
    const { here, there, held } = await knownStream(t);
    const feed = await there.feed('f', { prefix: 's' });
    await put(held, 'c4');
    assert.deepEqual(await read(feed), ['a0', 'b1', 'a2', 'b3', 'c4']);
    const old = await here.feed('f');
    await read(old);
    await there.deleteFeed('f');
    await assert.rejects(here.feed('f'), GONE);
    const next = await there.feed('f', { prefix: 't' });
    await Promise.all([put(held, 'c5'), put(await here.stream('t'), 'x0')]);
    for (const call of [() => read(old), () => old.info(), () => old.offsets()]) await assert.rejects(call, GONE);
    await assert.rejects(old.storeOffset('c', 0, { durable: true }), GONE);
    assert.deepEqual([await read(next), await read(await here.feed('f', { prefix: 't' }))], [['x0'], ['x0']]);
    assert.deepEqual(await here.feeds(), [{ name: 'f', prefix: 't' }]);
  });

  test('leave out what was trimmed, compacted or deleted', async (t) => {
    const { here, there, theirs } = await knownStream(t, { cleanup: 'compact' });
    const feed = await here.feed('f', { prefix: 's' });
    assert.deepEqual(await read(feed), ['a0', 'b1', 'a2', 'b3']);
    await theirs.trim(1);
    assert.deepEqual(await read(feed), ['b1', 'a2', 'b3']);
    await there.compact({ force: true });
    assert.deepEqual(await read(feed), ['a2', 'b3']);
    await replace(there, 's', 'x0');
    assert.deepEqual([await read(feed), (await feed.info()).nextPosition], [['x0'], 5]);
  });
});

suite('an HTTP server of a shared store', { skip }, () => {
  test('answers each request from the present state', async (t) => {
    const { here, there, theirs } = await knownStream(t);
    await using served = await serve(here, { port: 0 });
    const ask = async (path: string, init?: RequestInit): Promise<Record<string, unknown>> => {
      const response = await fetch(new URL(`/v1/${path}`, served.url), init);
      return { ...((await response.json()) as object), status: response.status };
    };
    assert.equal((await ask('streams/s')).records, 4);
    await theirs.configure({ compression: 'none' });
    await theirs.trim(1);
    const { records, config } = await ask('streams/s');
    assert.deepEqual([records, (config as StreamOptions).compression], [3, 'none']);
    await replace(there, 's', 'x0');
    const headers = { 'content-type': 'application/json' };
    assert.equal((await ask('streams/s/consumers/c')).status, 404);
    const stored = await ask('streams/s/consumers/c', { method: 'PUT', headers, body: '{"offset":3}' });
    assert.equal(stored.code, 'ERR_MILLRACE_OFFSET_OUT_OF_RANGE');
    await there.deleteStream('s');
    assert.equal((await ask('streams/s')).status, 404);
    await there.feed('f', { prefix: 'a' });
    assert.equal((await ask('feeds/f')).prefix, 'a');
    await there.deleteFeed('f');
    await there.feed('f', { prefix: 'b' });
    assert.equal((await ask('feeds/f')).prefix, 'b');
  });
});

interface Partition {
  readonly errorCode: number;
  readonly committedOffset: bigint;
  readonly records: Buffer;
}
type Topic = { readonly errorCode: number; readonly topicId: string; readonly partitions: [Partition] };

/** The only topic in the response. */
async function topicIn(response: Promise<unknown>): Promise<Topic> {
  const { topics, responses } = (await response) as Partial<Record<'topics' | 'responses', [Topic]>>;
  return (topics ?? responses)![0];
}

async function commit(client: RawClient, committedOffset: bigint): Promise<void> {
  const topics = [{ name: 's', partitions: [{ committedOffset }] }];
  const request = { groupId: 'g', generationIdOrMemberEpoch: -1, retentionTimeMs: -1, topics };
  assert.equal((await topicIn(client.call('OffsetCommit', 2, request))).partitions[0].errorCode, CODES.NONE);
}

async function committed(client: RawClient): Promise<bigint> {
  const topics = [{ name: 's', partitionIndexes: [0] }];
  return (await topicIn(client.call('OffsetFetch', 2, { groupId: 'g', topics }))).partitions[0].committedOffset;
}

/** The values, or the error code. */
async function fetched(client: RawClient, fetchOffset: number): Promise<string | number> {
  const topics = [{ topic: 's', partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1_000_000 }] }];
  const response = client.call('Fetch', 4, { replicaId: -1, maxBytes: 1_000_000, topics });
  const { errorCode, records } = (await topicIn(response)).partitions[0];
  if (errorCode !== CODES.NONE) return errorCode;
  return (await recordsIn([records].flat())).map(({ value }) => String(value)).join(' ');
}

/** The listeners' time stands still, so nothing that they remember expires. */
suite('a Kafka listener of a shared store', { skip }, () => {
  test('fetches nothing that was removed, and Metadata shows the present topic', async (t) => {
    const { here, there, theirs } = await knownStream(t);
    const client = await (await simulatedKafka(t, here)).connect();
    const topic = (): Promise<Topic> =>
      topicIn(client.call('Metadata', 12, { topics: [{ name: 's' }], allowAutoTopicCreation: false }));
    const { topicId } = await topic();
    assert.equal(await fetched(client, 0), 'a0 b1 a2 b3');
    await theirs.trim(1);
    assert.equal(await fetched(client, 0), CODES.OFFSET_OUT_OF_RANGE);
    await theirs.configure({ cleanup: 'compact' });
    await there.compact({ force: true });
    assert.equal(await fetched(client, 1), 'a2 b3');
    await replace(there, 's', 'x0', 'y1');
    assert.equal(await fetched(client, 1), CODES.UNKNOWN_TOPIC_OR_PARTITION);
    assert.notEqual((await topic()).topicId, topicId);
    assert.equal(await fetched(client, 1), 'y1');
    await there.deleteStream('s');
    assert.equal((await topic()).errorCode, CODES.UNKNOWN_TOPIC_OR_PARTITION);
  });

  test("never gives a group its commit for a topic's predecessor", async (t) => {
    const { here, there } = await knownStream(t);
    const client = await (await simulatedKafka(t, here)).connect();
    await commit(client, 2n);
    await replace(there, 's', 'x0', 'y1', 'z2');
    assert.equal(await committed(client), -1n);
  });

  test('stores a commit for the topic that has the name now', async (t) => {
    const { here, there } = await knownStream(t);
    const client = await (await simulatedKafka(t, here)).connect();
    await commit(client, 2n);
    await replace(there, 's', 'x0', 'y1', 'z2');
    await commit(client, 1n);
    await client.call('Metadata', 12, { topics: [{ name: 's' }] });
    assert.deepEqual([await committed(client), await (await there.stream('s')).queryOffset('g')], [1n, 0]);
  });

  test('reads the commits anew when it takes over', async (t) => {
    const { here, there } = await knownStream(t);
    let last = -1n;
    for (const store of [here, there, here]) {
      const { broker, connect } = await simulatedKafka(t, store);
      const client = await connect();
      assert.equal(await committed(client), last);
      await commit(client, (last += 2n));
      await broker.close();
    }
  });
});
