import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { checkRoomForFeed } from '../../src/feeds/feed-rules.ts';
import { attachProducer, restore, type Store } from '../../src/index.ts';
import { FEEDS_MAX, FEEDS_PER_STREAM_MAX, HEADERS_MAX } from '../../src/limits/limits.ts';
import { until } from '../support/child-processes.ts';
import { storeBehindOutages } from '../support/full-ring.ts';
import { useThreads } from '../support/single-thread.ts';
import { coded, collect, numbered, openStore, SMALL_WAL, StoreFolder, texts } from '../support/test-store.ts';
import { stagedOf } from '../support/staged-records.ts';

const ORDERS = { prefix: 'order-' };

async function contents(store: Store, name = 'orders') {
  const records = await collect((await store.feed(name)).read());
  return records.map(({ position, stream, offset, value }) => `${position} ${stream}@${offset} ${String(value)}`);
}

async function twoOrders(store: Store) {
  return [await store.stream('order-a'), await store.stream('order-b')] as const;
}

async function flushRetried(store: Store) {
  while (store.stats().flush?.retries === 0) await setImmediate();
}

test('existing records come first, then those of any kind of append in call order, also after a kill', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  const [a, b] = await twoOrders(store);
  await b.append('b0');
  await a.appendMany(['a0', 'a1']);
  await a.trim(1);
  const feed = await store.feed('orders', ORDERS);
  const [c, other] = [await store.stream('order-c'), await store.stream('orders')];
  await Promise.all([
    c.append('c0', { key: 'k' }),
    other.append('other'),
    a.append('a2', { expectedOffset: 2 }),
    assert.rejects(a.append('lost', { expectedOffset: 2 }), coded('ERR_MILLRACE_OFFSET_CONFLICT')),
    store.batch().append(b, ['b1']).append(a, ['a3']).storeOffset(feed, 'totals', 1).commit(),
  ]);
  await c.publisher('p').append(1, 'c1');
  await c.publisher('p').append(1, 'duplicate');
  const expected = ['a1', 'b0', 'c0', 'a2', 'b1', 'a3', 'c1'].map((v, at) => `${at} order-${v[0]}@${v[1]} ${v}`);
  const killed = await folder.openKilled();
  await store.backup(join(folder.parent, 'backup'));
  await restore(join(folder.parent, 'backup'), join(folder.parent, 'restored'));
  for (const each of [store, killed, await folder.open({ dir: join(folder.parent, 'restored') })]) {
    // Before the feed is asked for: writers do nothing special.
    await (await each.stream('order-d')).append('d0');
    assert.deepEqual(await contents(each), [...expected, '7 order-d@0 d0']);
    assert.deepEqual(await (await each.feed('orders')).offsets(), [{ reference: 'totals', offset: 1, lag: 6 }]);
  }
});

test('appends and truncations during a declaration are each in the feed once, behind the older records', async (t) => {
  const { store, fail, recover } = await storeBehindOutages(t);
  const [a, b] = await twoOrders(store);
  await Promise.all([a.appendMany(['a0', 'cut']), b.appendMany(['b0', 'cut'])]);
  fail();
  const declared = store.feed('orders', ORDERS);
  await flushRetried(store);
  assert.deepEqual(await store.feeds(), []);
  await Promise.all([b.append('cut'), b.truncate({ after: 0 }), b.append('b1')]);
  await Promise.all([a.truncate({ after: 0 }), a.append('a1')]);
  await (await store.stream('order-0')).append('new');
  recover();
  assert.deepEqual(await texts((await declared).read()), ['a0', 'b0', 'b1', 'a1', 'new']);
});

test('a declaration over several pages of streams ends while appends keep the ring full', async (t) => {
  const store = await openStore(t);
  const streams = await Promise.all(numbered(2_100, 'order-').map((name) => store.stream(name)));
  const round = (value: string) => Promise.all(streams.map((stream) => stream.append(value)));
  await round('0');
  const state = { rounds: 1, isDeclared: false };
  const declared = store.feed('orders', ORDERS).finally(() => (state.isDeclared = true));
  while (!state.isDeclared) await round(String(state.rounds++));
  const seen = new Map<string, number>();
  for await (const { stream, value } of (await declared).read()) {
    assert.equal(String(value), String(seen.get(stream) ?? 0));
    seen.set(stream, Number(value) + 1);
  }
  assert.deepEqual(
    [...seen.values()],
    streams.map(() => state.rounds),
  );
});

test('a declaration that does not end leaves no feed, and can be repeated', async (t) => {
  const { folder, options, store, fail, recover } = await storeBehindOutages(t);
  await (await store.stream('order-a')).append('a0');
  fail();
  const refused = assert.rejects(store.feed('orders', { prefix: 'o' }), coded('ERR_MILLRACE_UNAVAILABLE'));
  await flushRetried(store);
  await Promise.all([store.close(), refused]);
  recover();
  await assert.rejects(
    (await folder.open({ ...options, readOnly: true })).feed('orders'),
    coded('ERR_MILLRACE_STREAM_NOT_FOUND'),
  );
  const again = await folder.open(options);
  assert.deepEqual(await again.feeds(), []);
  await again.feed('orders', ORDERS);
  assert.deepEqual(await contents(again), ['0 order-a@0 a0']);
});

test('a store opens and indexes appends while the segment with the consumers of its feed is unreadable', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  const feed = await store.feed('orders', ORDERS);
  await (await store.stream('order-a')).append('a0');
  await feed.storeOffset('totals', 0);
  await store.flush();
  const segment = folder.path('objects', (await store.objects())[0]!.key);
  await store.close();
  const intact = readFileSync(segment);
  writeFileSync(segment, Buffer.alloc(intact.length));
  const again = await folder.open();
  await (await again.stream('order-a')).append('a1');
  await assert.rejects(again.feed('orders'), coded('ERR_MILLRACE_SEGMENT_CORRUPT'));
  writeFileSync(segment, intact);
  assert.deepEqual(await texts((await again.feed('orders')).read({ from: { reference: 'totals' } })), ['a1']);
});

test('a stored position that finds its block full follows the pages of that block', async (t) => {
  const store = await openStore(t);
  const feed = await store.feed('orders', ORDERS);
  const [a] = await twoOrders(store);
  await a.append('first');
  const reference = 'r'.repeat(255);
  for (let step = 0; step < 8; step += 1) {
    await store.flush();
    const appended = [a.append(Buffer.alloc(30_000)), a.append(Buffer.alloc(30_600 + 100 * step))];
    await Promise.all([...appended, feed.storeOffset(reference, step, { durable: true })]);
  }
  assert.deepEqual(await feed.offsets(), [{ reference, offset: 7, lag: 9 }]);
});

test('the largest record fits with the most feeds, and a batch that their entries overfill is refused', async (t) => {
  const store = await openStore(t);
  const [a, b] = await twoOrders(store);
  const fill = () => numbered(100).reduce((batch, v) => batch.append(a, [v]).append(b, [v]), store.batch());
  await fill().commit();
  const names = numbered(FEEDS_PER_STREAM_MAX, 'feed-');
  for (const [length, name] of names.entries()) await store.feed(name, { prefix: 'order-'.slice(0, length) });
  await assert.rejects(fill().commit(), coded('ERR_MILLRACE_BATCH_TOO_LARGE'));
  const headers = Array.from({ length: HEADERS_MAX }, (): [string, null] => ['h', null]);
  const value = Buffer.alloc(SMALL_WAL.slotBytes - 8_192 - HEADERS_MAX - 1);
  await a.publisher('p'.repeat(255)).append(1, value, { key: 'k', headers });
  for (const name of names) {
    const records = await collect((await store.feed(name)).read({ from: 200 }));
    assert.deepEqual(
      records.map((record) => [record.value?.length, record.headers.length]),
      [[value.length, HEADERS_MAX]],
    );
  }
  for (const prefix of ['', 'order-a']) {
    await assert.rejects(store.feed('more', { prefix }), coded('ERR_MILLRACE_TOO_MANY_STREAMS', 'maximum of 7 feeds'));
  }
  await store.feed('more', { prefix: 'other' });
  const most = numbered(FEEDS_MAX).map((name) => ({ name, prefix: `${name}-` }));
  checkRoomForFeed(most.slice(1), most[0]!);
  assert.throws(() => checkRoomForFeed(most, { name: 'x', prefix: 'x' }), coded('ERR_MILLRACE_TOO_MANY_STREAMS'));
});

test('a group that only its entries overfill is stored like a larger one, and does not count as atomic', async (t) => {
  const store = await openStore(t);
  const [a] = await twoOrders(store);
  const halves = (bytes: number) => stagedOf([Buffer.alloc(bytes), Buffer.alloc(bytes)]);
  const publisher = a.publisher('p');
  let bytes = SMALL_WAL.slotBytes / 2;
  while (!publisher.isAtomic(halves(bytes))) bytes -= 4;
  await publisher.appendStagedFrom(0, halves(bytes));
  for (const name of numbered(FEEDS_PER_STREAM_MAX, 'feed-')) await store.feed(name, ORDERS);
  await publisher.appendStagedFrom(2, halves(bytes - 400));
  assert.equal(publisher.isAtomic(halves(bytes - 400)), true);
  for (const id of [4, 6]) await publisher.appendStagedFrom(id, halves(bytes));
  assert.equal(publisher.isAtomic(halves(bytes)), false);
  assert.equal((await contents(store, 'feed-0')).length, 8);
});

test('feeds are listed and deleted in call order, and are no streams', async (t) => {
  const store = await openStore(t);
  for (const name of ['feed', 'order-a', 'order-b']) await (await store.stream(name)).append(name);
  const [feed, same] = await Promise.all([store.feed('orders', ORDERS), store.feed('orders')]);
  assert.equal(same, feed);
  assert.deepEqual(await texts((await store.feed('all', { prefix: '' })).read()), ['feed', 'order-a', 'order-b']);
  assert.deepEqual(await store.feeds(), [
    { name: 'all', prefix: '' },
    { name: 'orders', ...ORDERS },
  ]);
  assert.deepEqual(
    (await store.streams({ limit: 2 })).map(({ name }) => name),
    ['feed', 'order-a'],
  );
  for (const call of ['stream', 'deleteStream'] as const) {
    await assert.rejects(store[call]('feed/orders'), coded('ERR_MILLRACE_INVALID_STREAM_NAME'));
  }
  for (const name of ['feed/orders', 'feed/deleted']) assert.equal(await store.findStream(name), undefined);
  for (const name of ['feed/', 'feed/a/b', 'a/b'])
    await assert.rejects(store.findStream(name), coded('ERR_MILLRACE_INVALID_STREAM_NAME'));
  await feed.storeOffset('totals', 1);
  const calls = [
    store.deleteFeed('orders'),
    store.deleteFeed('orders'),
    store.feed('orders', { prefix: 'f' }),
  ] as const;
  const [first, second, renewed] = await Promise.all(calls);
  assert.deepEqual([first, second, await renewed.offsets()], [true, false, []]);
  assert.deepEqual(await contents(store), ['0 feed@0 feed']);
  await assert.rejects(texts(feed.read()), coded('ERR_MILLRACE_STREAM_NOT_FOUND', 'store.feed()'));
});

test('lag counts from the next record that is left', async (t) => {
  const store = await openStore(t);
  const feed = await store.feed('orders', ORDERS);
  const [a, b] = await twoOrders(store);
  await Promise.all([a.append('0'), b.appendMany(['1', '2']), a.append('3'), b.append('4')]);
  for (const position of [0, 1, 3]) await feed.storeOffset(`at ${position}`, position);
  const lags = async () => (await feed.offsets()).map(({ lag }) => lag);
  assert.deepEqual(await lags(), [4, 3, 1]);
  await store.deleteStream('order-b');
  assert.deepEqual(await lags(), [2, 2, 0]);
  await assert.rejects(feed.storeOffset('ahead', 5), coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE'));
});

test('wrong declarations are refused with a code', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  await assert.rejects(store.feed('orders'), coded('ERR_MILLRACE_STREAM_NOT_FOUND', 'no feed "orders"'));
  await store.feed('orders', ORDERS);
  for (const options of [{ prefix: 'other' }, { prefix: /order/ }, { prefixes: ['a'] }, 'order-']) {
    await assert.rejects(store.feed('orders', options as never), coded('ERR_MILLRACE_INVALID_ARGUMENT'));
  }
  for (const [name, prefix] of [
    ['', 'a'],
    ['a/b', 'a'],
    ['n'.repeat(251), 'a'],
    ['n', 'a/'],
    ['n', '\ud83d'],
  ] as const) {
    await assert.rejects(store.feed(name, { prefix }), coded('ERR_MILLRACE_INVALID_STREAM_NAME', 'feed'));
  }
  const reader = await folder.open({ readOnly: true });
  assert.equal((await reader.feed('orders', ORDERS)).prefix, 'order-');
  await assert.rejects(reader.feed('new', ORDERS), coded('ERR_MILLRACE_READ_ONLY'));
  await assert.rejects(reader.deleteFeed('orders'), coded('ERR_MILLRACE_READ_ONLY'));
});

test('a stream is never both in a feed and with a producer', async (t) => {
  useThreads(t);
  const store = await openStore(t);
  const producer = await attachProducer(await store.producer());
  const held = await producer.stream('order-a');
  await held.append('a0');
  await assert.rejects(store.feed('orders', ORDERS), coded('ERR_MILLRACE_STREAM_HELD', 'order-a'));
  await held.release();
  await store.feed('orders', ORDERS);
  await assert.rejects(producer.stream('order-b'), coded('ERR_MILLRACE_UNSUPPORTED', 'feed "orders"'));
  assert.equal(await store.findStream('order-b'), undefined);
  await (await producer.stream('other')).append('x');
  assert.deepEqual(await contents(store), ['0 order-a@0 a0']);
  await store.deleteFeed('orders');
  assert.equal(await (await producer.stream('order-a')).append('a1'), 1);
  await producer.close();
});

test('a read-only store that finds a feed finds its older records', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  await (await store.stream('order-a')).append('a0');
  await store.feed('orders', ORDERS);
  assert.deepEqual(await contents(await folder.open({ readOnly: true })), ['0 order-a@0 a0']);
});

test('a backup from the middle of a declaration has the records and no feed', async (t) => {
  const { folder, options, store, fail, recover } = await storeBehindOutages(t);
  const [a] = await twoOrders(store);
  await a.append('a0');
  const reader = await folder.open({ ...options, readOnly: true });
  fail();
  const declared = store.feed('orders', ORDERS);
  await flushRetried(store);
  await a.append('a1');
  const [target, dir] = [join(folder.parent, 'backup'), join(folder.parent, 'restored')];
  await reader.backup(target);
  await restore(target, dir);
  const restored = await folder.open({ dir });
  assert.deepEqual(await restored.feeds(), []);
  assert.deepEqual(await texts((await restored.feed('orders', ORDERS)).read()), ['a0', 'a1']);
  recover();
  await declared;
});

test('errors and warnings speak of feeds and positions', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  await assert.rejects(store.feed('f', { prefix: 'order-*' }), {
    code: 'ERR_MILLRACE_INVALID_ARGUMENT',
    message: /write "order-"/,
  });
  assert.deepEqual(await store.feeds(), []);
  const feed = await store.feed('f', { prefix: 'order-' });
  await assert.rejects(collect(feed.read({ from: 99 })), /feed "f": position 99 .* next position is 0/);
  for (const position of [-1, 99]) {
    await assert.rejects(feed.storeOffset('c', position), /position/);
    await assert.rejects(store.batch().storeOffset(feed, 'c', position).commit(), /position/);
  }
  await assert.rejects(
    store
      .batch()
      .storeOffset('f' as never, 'c', 0)
      .commit(),
    /feeds/,
  );
  assert.throws(() => feed.read({ from: { timestamp: 0 } as never }), /use since and until/);
  const reader = await folder.open({ readOnly: true });
  const other = await reader.feed('f');
  await store.deleteFeed('f');
  await until('the deletion', async () => (await reader.feeds()).length === 0);
  for (const call of [
    () => other.info(),
    () => other.offsets(),
    () => other.queryOffset('c'),
    () => collect(other.read()),
  ]) {
    await assert.rejects(call, /feed "f" was deleted/, String(call));
  }
});
