/** What waiting records do when their source or its offset changes. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { test } from 'node:test';
import { type Feed, MillraceError, restore, type Store, type Stream } from '../../src/index.ts';
import { Scene } from '../replica/scene.ts';
import { until } from '../support/child-processes.ts';
import { warningsOf } from '../support/coded-warnings.ts';
import { coded, numbered, openStore, StoreFolder, texts } from '../support/test-store.ts';
import { countsOf, drain, fail, HOUR, keyed, leaveWaiting, ownStreams, start } from './running.ts';
import { ConsumerSource } from '../../src/internal.ts';

function holds(folder: StoreFolder, text: string): boolean {
  const paths = readdirSync(folder.dir, { recursive: true }).map((name) => folder.path(String(name)));
  return paths.some((path) => statSync(path).isFile() && readFileSync(path).includes(text));
}

/** Files may go while they are searched. */
function erased(store: Store, folder: StoreFolder, text: string): Promise<void> {
  return until('the erasure', () =>
    store
      .compact()
      .then(() => !holds(folder, text))
      .catch(() => false),
  );
}

function copiesOf(source: Stream | Feed): Promise<Stream> {
  return new ConsumerSource(source).openPart('c', 'copies');
}

/** Without a thought for copies. */
function setDeadlineAlone(store: Store, stream: Stream): Promise<unknown> {
  return store.catalogue.change(stream, () => ({ deletionDeadline: 1 }));
}

for (const kind of ['stream', 'feed']) {
  const setUp = async (folder: StoreFolder, values: string[], options = {}) => {
    const store = await folder.open();
    const stream = await store.stream('s', { ifNew: options });
    const source = kind === 'feed' ? await store.feed('f', { prefix: 's' }) : stream;
    await stream.appendMany(keyed(...values));
    return { store, stream, source };
  };

  test(`${kind}: waiting records outlast a trim, compaction and a backup, and unread ones are reported`, async (t) => {
    const folder = new StoreFolder(t);
    const { store, stream, source } = await setUp(folder, numbered(200));
    await leaveWaiting(t, source, 200);
    await stream.appendMany(keyed('removed', 'remains'));
    await stream.trim(201);
    await store.flush();
    await store.compact({ force: true });
    assert.equal((await store.backup(`${folder.dir}-backup`)).records, 1);
    await restore(`${folder.dir}-backup`, `${folder.dir}-restored`);
    const restored = await folder.open({ dir: `${folder.dir}-restored` });
    const again = await (kind === 'feed' ? restored.feed('f') : restored.stream('s'));
    assert.deepEqual(await countsOf(again), [{ reference: 'c', offset: 199, lag: 201, waiting: 200, deadLetters: 0 }]);
    assert.deepEqual(await drain(t, again), { values: [...numbered(200), 'remains'], gaps: [[200, 201]] });
  });

  for (const when of ['before', 'after']) {
    test(`${kind}: a deadline set ${when} a record waits erases it without the consumer`, async (t) => {
      const [folder, secret] = [new StoreFolder(t), 'aZ9qX7wK3vB1'];
      const { store, stream, source } = await setUp(
        folder,
        [secret, 'a1'],
        when === 'before' ? { deletionDeadline: 1 } : {},
      );
      await leaveWaiting(t, source, 2);
      await store.flush();
      assert.ok(holds(folder, secret));
      await stream.configure({ deletionDeadline: 1 });
      await stream.trim(1);
      await erased(store, folder, secret);
      assert.deepEqual(await drain(t, source), { values: ['a1'], gaps: [[0, 1]] });
    });
  }

  const sourceOf = (store: Store) => (kind === 'feed' ? store.feed('f') : store.stream('s'));

  for (const cause of ['a crash', 'release 0.4.0']) {
    test(`${kind}: copies that ${cause} has left under a deadline are erased`, async (t) => {
      const [folder, secret] = [new StoreFolder(t), 'aZ9qX7wK3vB1'];
      const { store: first, stream, source } = await setUp(folder, [secret, 'a1']);
      await leaveWaiting(t, source, 2);
      if (cause === 'a crash') await (await copiesOf(source)).configure({ deletionDeadline: 1 });
      await setDeadlineAlone(first, stream);
      await stream.trim(1);
      await first.close();
      const store = await folder.open();
      if (kind === 'feed' && cause !== 'a crash') await store.compact();
      assert.deepEqual(await texts((await copiesOf(await sourceOf(store))).read()), []);
      await erased(store, folder, secret);
      assert.deepEqual(await drain(t, await sourceOf(store)), { values: ['a1'], gaps: [[0, 1]] });
    });
  }

  test(`${kind}: a deadline of release 0.4.0 can reach copies that are trimmed`, async (t) => {
    const folder = new StoreFolder(t);
    const { store: first, stream, source } = await setUp(folder, ['a0']);
    await leaveWaiting(t, source, 1);
    await (await copiesOf(source)).trim(1);
    await setDeadlineAlone(first, stream);
    await first.close();
    const store = await folder.open();
    if (kind === 'feed')
      for (const deletionDeadline of [null, 1]) await (await store.stream('s')).configure({ deletionDeadline });
    assert.equal((await copiesOf(await sourceOf(store))).config.deletionDeadline, 1);
  });

  test(`${kind}: the deadline of a stream without copies erases none`, async (t) => {
    const folder = new StoreFolder(t);
    const { store: first, stream, source } = await setUp(folder, ['a0']);
    await (await first.stream('s2', { ifNew: { deletionDeadline: 1 } })).append('b0');
    await leaveWaiting(t, source, kind === 'feed' ? 2 : 1);
    await stream.trim(1);
    await first.close();
    const store = await folder.open();
    await store.compact();
    const { values } = await drain(t, await sourceOf(store));
    assert.deepEqual(values.sort(), kind === 'feed' ? ['a0', 'b0'] : ['a0']);
  });

  test(`${kind}: a truncation drops only the waiting records that it reaches`, async (t) => {
    const { stream, source } = await setUp(new StoreFolder(t), numbered(40));
    await leaveWaiting(t, source, 40);
    await stream.truncate({ after: 10 });
    await stream.appendMany(keyed(...numbered(40, 'renewed ')));
    assert.deepEqual(await drain(t, source), { values: [...numbered(11), ...numbered(40, 'renewed ')], gaps: [] });
  });

  test(`${kind}: deleting it ends the consumer and deletes its state`, async (t) => {
    const { store, source } = await setUp(new StoreFolder(t), ['a']);
    const consumer = start(t, source, fail, { backoff: () => HOUR });
    await consumer.shows(source, { waiting: 1 });
    assert.equal((await ownStreams(store)).length, 2);
    await (kind === 'feed' ? store.deleteFeed('f') : store.deleteStream('s'));
    await assert.rejects(consumer.ended, coded('ERR_MILLRACE_STREAM_NOT_FOUND', 'was deleted'));
    assert.deepEqual(await ownStreams(store), []);
  });

  test(`${kind}: the offset can be moved back, moved forward and deleted`, async (t) => {
    const warnings = warningsOf(t, 'MILLRACE_CONSUMER_RESET');
    const { store, stream, source } = await setUp(new StoreFolder(t), numbered(9));
    await leaveWaiting(t, source, 9);
    await source.storeOffset('c', 3);
    assert.deepEqual(await countsOf(source), [{ reference: 'c', offset: 3, lag: 9, waiting: 4, deadLetters: 0 }]);
    assert.deepEqual((await drain(t, source)).values, numbered(9));
    assert.equal(await source.deleteOffset('c'), true);
    assert.deepEqual([await source.offsets(), await ownStreams(store)], [[], []]);
    await leaveWaiting(t, source, 9);
    await stream.appendMany(['passed', 'next']);
    await source.storeOffset('c', 9);
    assert.deepEqual(await countsOf(source), [{ reference: 'c', offset: 9, lag: 1, waiting: 0, deadLetters: 0 }]);
    assert.deepEqual((await drain(t, source)).values, ['next']);
    assert.match(warnings().join(), /drops 9 waiting records/);
  });

  test(`${kind}: a consumer is listed from its start, and told of what goes before its first record`, async (t) => {
    const warnings = warningsOf(t, 'MILLRACE_CONSUMER_MISSED');
    const { stream, source } = await setUp(new StoreFolder(t), []);
    await drain(t, source);
    await stream.appendMany(numbered(3));
    assert.deepEqual(await source.offsets(), [{ reference: 'c', offset: -1, lag: 3, waiting: 0, deadLetters: 0 }]);
    await stream.trim(2);
    await start(t, source, () => undefined).shows(source, { lag: 0 });
    assert.match(warnings().join(), /records 0 to 1/);
  });
}

test('a running consumer goes on after a truncation, and ends when it is deleted', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  await stream.appendMany(keyed('a-bad', 'b-bad', 'b-bad'));
  const seen: string[] = [];
  const consumer = start(t, stream, ({ value }) => (value!.includes('bad') ? fail() : seen.push(String(value))), {
    backoff: () => HOUR,
  });
  await consumer.shows(stream, { waiting: 3 });
  await Promise.all([stream.truncate({ after: 0 }), stream.appendMany(keyed('b0', 'b1', 'b2'))]);
  await consumer.shows(stream, { offset: 3, lag: 1 });
  assert.deepEqual(seen, ['b0', 'b1', 'b2']);
  await stream.deleteOffset('c');
  await assert.rejects(consumer.ended, coded('ERR_MILLRACE_LEASE_LOST', 'deleted'));
  assert.deepEqual(await stream.offsets(), []);
});

test('the waiting records of a deleted stream of a feed are reported, even if its name is used again', async (t) => {
  const store = await openStore(t);
  const feed = await store.feed('f', { prefix: 's' });
  await (await store.stream('s')).append('old');
  await leaveWaiting(t, feed, 1);
  await store.deleteStream('s');
  await (await store.stream('s')).append('new');
  assert.deepEqual(await drain(t, feed), { values: ['new'], gaps: [[0, 1]] });
});

test('a state that has outlived its source is deleted later, and an emptied stream once nothing waits', async (t) => {
  const store = await openStore(t);
  const streams = [await store.stream('crashed'), await store.stream('emptied')] as const;
  for (const stream of streams) await stream.append('x', { timestamp: 1e11 }).then(() => leaveWaiting(t, stream, 1));
  await store.flush();
  await streams[0].readParts().context.coordinator.deleteStream(streams[0].streamId);
  await streams[1].configure({ retention: { maxAge: 1, deleteWhenEmpty: true } });
  await store.compact();
  assert.deepEqual((await drain(t, streams[1])).values, ['x']);
  await store.compact();
  assert.deepEqual(await ownStreams(store), []);
});

for (const options of [{}, { wal: false, diskless: { interval: 5 } }] as const) {
  test(`waiting records are in no listing, count or feed: ${JSON.stringify(options)}`, async (t) => {
    const store = await openStore(t, options);
    const [early, stream] = [await store.feed('early', { prefix: '' }), await store.stream('s')];
    await stream.append('x');
    await leaveWaiting(t, stream, 1);
    for (const feed of [early, await store.feed('late', { prefix: '' })])
      assert.deepEqual(await texts(feed.read()), ['x']);
    assert.deepEqual(
      (await store.streams({ limit: 2 })).map(({ name }) => name),
      ['dead.s.c', 's'],
    );
    assert.equal(await store.streamCount(), 2);
    await store.flush();
    const { problems, records } = await store.verify();
    assert.deepEqual([problems, records], [[], 1]);
    assert.doesNotMatch(store.metrics(), /lag_records\{.* 0/);
    const metrics = await store.freshMetrics();
    for (const [name, value] of [
      ['lag_records', 1],
      ['waiting_records', 1],
      ['dead_letters_total', 0],
    ] as const)
      assert.ok(metrics.includes(`millrace_consumer_${name}{stream="s",consumer="c"} ${value}\n`), name);
  });
}

for (const isConsumed of [false, true]) {
  test(`a deletion does not overtake a new deadline, ${isConsumed ? 'with' : 'without'} copies`, async (t) => {
    const [folder, secret] = [new StoreFolder(t), 'aZ9qX7wK3vB1'];
    const store = await folder.open();
    const [feed, stream] = [await store.feed('f', { prefix: 's' }), await store.stream('s')];
    await stream.append(secret);
    if (isConsumed) await leaveWaiting(t, feed, 1);
    await Promise.all([stream.configure({ deletionDeadline: 1 }), store.deleteStream('s')]);
    await assert.doesNotReject(erased(store, folder, secret));
  });
}

test("rounds of retention find a feed's forbidden copies, and try again after a failure", async (t) => {
  const scene = new Scene(t);
  const first = await scene.folder.open();
  const [feed, stream] = [await first.feed('f', { prefix: 's' }), await first.stream('s')];
  await stream.append('x');
  await leaveWaiting(t, feed, 1);
  await setDeadlineAlone(first, stream);
  await first.close();
  const store = await scene.folder.open();
  const [copies, warnings] = [await copiesOf(await store.feed('f')), warningsOf(t, 'MILLRACE_BACKGROUND_FAILED')];
  t.mock.method(copies, 'trim', () => Promise.reject(new Error('no space')), { times: 1 });
  await until('the erasure', async () => {
    scene.fire(10_000);
    return (await texts(copies.read())).length === 0;
  });
  assert.match(warnings().join(), /no space/);
});

test('copies that cannot be read stop neither compaction nor the repair of other consumers', async (t) => {
  const store = await openStore(t);
  const [feed, member, stream] = [
    await store.feed('f', { prefix: 's' }),
    await store.stream('s'),
    await store.stream('z'),
  ];
  await Promise.all([member.append('x'), stream.append('y')]);
  for (const source of [feed, stream]) await leaveWaiting(t, source, 1);
  await setDeadlineAlone(store, stream);
  const error = new MillraceError('ERR_MILLRACE_SEGMENT_CORRUPT', 'a bit has flipped');
  t.mock.method(await copiesOf(feed), 'readBatches', () => assert.fail(error));
  const warnings = warningsOf(t, 'MILLRACE_BACKGROUND_FAILED');
  await store.compact();
  assert.deepEqual(await texts((await copiesOf(stream)).read()), []);
  assert.equal(store.stats().background?.['expiry']?.lastError, error.code);
  assert.equal(warnings().length, 1);
});

test('deleting a consumer keeps its place before a later offset, and before closing', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  const stream = await store.stream('s');
  await stream.appendMany(numbered(4));
  await leaveWaiting(t, stream, 4);
  await Promise.all([stream.deleteOffset('c'), stream.storeOffset('c', 2, { durable: true })]);
  assert.deepEqual(await stream.offsets(), [{ reference: 'c', offset: 2, lag: 1 }]);
  await leaveWaiting(t, stream, 1);
  await Promise.all([stream.deleteOffset('c'), store.close()]);
  assert.deepEqual(await (await (await folder.open()).stream('s')).offsets(), []);
});

test('a trim does not bring back the truncated records of a feed', async (t) => {
  const store = await openStore(t);
  const [feed, stream] = [await store.feed('f', { prefix: 's' }), await store.stream('s')];
  await stream.append('truncated');
  await leaveWaiting(t, feed, 1);
  await stream.truncate({ after: -1 });
  await stream.appendMany(['trimmed', 'kept']);
  await stream.trim(1);
  assert.deepEqual((await drain(t, feed)).values, ['kept']);
});

test('a consumer whose state cannot be read is not listed with a lag of 0', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('s');
  await stream.append('x');
  await stream.storeOffset('plain', 0);
  await leaveWaiting(t, stream, 1);
  await (await new ConsumerSource(stream).openPart('c', 'state')).append('{"version":2}', { key: 's' });
  await assert.rejects(stream.lags(), coded('ERR_MILLRACE_FORMAT_TOO_NEW'));
  await assert.rejects(start(t, stream, fail).ended, coded('ERR_MILLRACE_FORMAT_TOO_NEW'));
  assert.deepEqual(await store.externalConsumers.listWithStored(stream), [{ reference: 'plain', offset: 0, lag: 0 }]);
});
