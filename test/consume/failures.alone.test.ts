/** How failures are reported, and the options that act on them. */
import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { test } from 'node:test';
import { Signal } from '../../src/base/signal.ts';
import { consume } from '../../src/products/consume/index.ts';
import { OpenStreams } from '../../src/store/open-streams.ts';
import { warningsOf } from '../support/coded-warnings.ts';
import { coded, collect, numbered, openStore, texts } from '../support/test-store.ts';
import { drain, fail, hang, HOUR, keyed, start } from './running.ts';
import { sourceOf } from './workload.ts';

const ONCE = { attempts: 1, untilIdle: true, failed: () => undefined };

for (const kind of ['stream', 'feed'] as const) {
  test(`${kind}: failed and the channel hear of each attempt, and backoff gets the record`, async (t) => {
    const store = await openStore(t);
    const [source, told, heard] = [await sourceOf(store, kind), [] as unknown[], [] as unknown[]];
    await (await store.stream('s')).appendMany(['7', '{'].map((value) => ({ key: 'a', value })));
    const listen = (message: unknown) => heard.push(message);
    subscribe('millrace:error', listen);
    t.after(() => unsubscribe('millrace:error', listen));
    await consume(source.json(), 'c', fail, {
      attempts: 2,
      untilIdle: true,
      backoff: (_attempt, _error, { value }) => told.push(value),
      failed: (error, { value }, failure) => told.push([(error as Error).message, value, failure]),
    });
    assert.deepEqual(told, [
      7,
      ['refused', 7, { attempt: 1, isDeadLetter: false }],
      ['refused', 7, { attempt: 2, isDeadLetter: true }],
      ['the value is not valid JSON', null, { attempt: 0, isDeadLetter: true }],
    ]);
    const first = { storeId: store.id, where: 'consume', [kind]: source.name, reference: 'c' };
    assert.deepEqual([heard.length, heard[0]], [3, { ...first, error: new Error('refused') }]);
  });

  test(`${kind}: in a JSON view, a record whose key is not UTF-8 becomes a dead letter`, async (t) => {
    const store = await openStore(t);
    const [source, told, key] = [await sourceOf(store, kind), [] as unknown[], Buffer.from([200])];
    await (await store.stream('s')).append('7', { key });
    await consume(source.json(), 'c', fail, { ...ONCE, failed: (error) => told.push((error as Error).message) });
    assert.deepEqual(told, ['the key is not UTF-8']);
    assert.deepEqual((await (await store.stream(`dead.${source.name}.c`)).get(0))?.key, key);
  });

  test(`${kind}: the list has the last error and the next retry, which retryWaiting brings forward`, async (t) => {
    const store = await openStore(t);
    const [source, stream] = [await sourceOf(store, kind), await store.stream('s')];
    await stream.appendMany(keyed('a0', 'a1'));
    const first = start(t, source, fail, { backoff: (_attempt, _error, { offset }) => offset > 0 && HOUR });
    await first.shows(source, { waiting: 1, deadLetterStream: `dead.${source.name}.c` });
    await first.stop();
    const { lastError, nextRetryAt } = (await source.offsets())[0]!;
    assert.deepEqual({ ...lastError, time: 0 }, { offset: 1, attempt: 1, time: 0, message: 'refused' });
    assert.equal(Math.round((nextRetryAt! - lastError!.time) / HOUR), 1);
    const attempts: number[] = [];
    await consume(source, 'c', (_, { attempt }) => attempts.push(attempt), { retryWaiting: true, untilIdle: true });
    assert.deepEqual([attempts, (await source.offsets())[0]?.nextRetryAt], [[2], undefined]);
    await stream.configure({ deletionDeadline: HOUR });
    assert.deepEqual((await source.offsets())[0]?.lastError, { offset: 1, attempt: 1, time: lastError?.time });
    await stream.append('a2');
    await consume(source, 'c', fail, ONCE);
    assert.deepEqual(Object.keys((await source.offsets())[0]!.lastError!), ['offset', 'attempt', 'time']);
  });

  test(`${kind}: the list counts every failed attempt, also across restarts`, async (t) => {
    const store = await openStore(t);
    const source = await sourceOf(store, kind);
    const stream = await store.stream('s');
    const options = { attempts: 3, backoff: () => 0, failed: () => undefined, untilIdle: true };
    await stream.appendMany(keyed('a0', 'b0'));
    await consume(source, 'c', (_, { attempt }) => attempt > 1 || fail(), options);
    assert.partialDeepStrictEqual(await source.offsets(), [{ failures: 2, deadLetters: 0 }]);
    await stream.append('c0');
    await consume(source, 'c', fail, options);
    assert.partialDeepStrictEqual(await source.offsets(), [{ failures: 5, deadLetters: 1 }]);
  });

  test(`${kind}: a first failure counts once if it makes a waiting record a dead letter`, async (t) => {
    const store = await openStore(t);
    const source = await sourceOf(store, kind);
    await (await store.stream('s')).append('slow');
    const slow = Promise.withResolvers<void>();
    const consumer = start(t, source, () => slow.promise.then(fail), ONCE);
    await consumer.shows(source, { waiting: 1 });
    slow.resolve();
    await consumer.ended;
    assert.partialDeepStrictEqual(await source.offsets(), [{ failures: 1, deadLetters: 1 }]);
  });

  test(`${kind}: untilIdle ends on an empty source, and includes what handlers append`, async (t) => {
    const store = await openStore(t);
    const [source, stream] = [await sourceOf(store, kind), await store.stream('s')];
    await consume(source, 'c', fail, ONCE);
    await stream.append('x');
    await consume(source, 'c', ({ offset }) => offset < 5 && stream.append('x'), ONCE);
    assert.deepEqual(await source.offsets(), [{ reference: 'c', offset: 5, lag: 0, waiting: 0, deadLetters: 0 }]);
  });

  test(`${kind}: only unused dead letters of the default name are deleted with it`, async (t) => {
    const store = await openStore(t);
    const source = await sourceOf(store, kind);
    await (await store.stream('s')).append('x');
    await store.stream(`dead.${source.name}.configured`, { ifNew: { retention: { maxAge: HOUR } } });
    for (const name of ['unused', 'configured', 'opened', 'found']) await consume(source, name, String, ONCE);
    await store.stream(`dead.${source.name}.opened`);
    await store.findStream(`dead.${source.name}.found`);
    await consume(source, 'named', String, { ...ONCE, deadLetter: 'dead' });
    await consume(source, 'used', fail, ONCE);
    await (kind === 'feed' ? store.deleteFeed('f') : store.deleteStream('s'));
    const left = (await store.streams({ prefix: 'dead' })).map(({ name }) => name.split('.').at(-1));
    assert.deepEqual(left, ['dead', 'configured', 'found', 'opened', 'used']);
  });
}

test('without failed, the first, tenth and hundredth failures warn with their stacks', async (t) => {
  const warnings = warningsOf(t, 'MILLRACE_CONSUMER_FAILED');
  const stream = await (await openStore(t)).stream('s');
  await stream.appendMany(numbered(500));
  await consume(stream, 'c', fail, { ...ONCE, failed: undefined });
  assert.deepEqual(
    warnings().map((text) => /record (\d+).*\nError: refused\n +at fail/.exec(text)?.[1]),
    ['0', '9', '99'],
  );
});

test('a rejection of failed ends the consumer, and loses nothing', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  await stream.append('x');
  await assert.rejects(start(t, stream, fail, { failed: () => Promise.reject(new Error('no log')) }).ended, /no log/);
  assert.deepEqual((await drain(t, stream)).values, ['x']);
});

test('a standby follows the instance of its own store, and ends with its signal or the store', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('s');
  await stream.append('x');
  const first = start(t, stream, hang);
  await first.shows(stream, { waiting: 1 });
  await start(t, stream, fail, { standby: true }).stop();
  const second = start(t, stream, String, { standby: true });
  await first.stop();
  await second.shows(stream, { lag: 0, deadLetters: 0 });
  const third = start(t, stream, fail, { standby: true });
  await store.close();
  for (const { ended } of [second, third]) await assert.rejects(ended, coded('ERR_MILLRACE_CLOSED'));
});

test('a standby without a signal ends with the store, although a handler of the first instance runs on', async (t) => {
  const [store, release] = [await openStore(t), new Signal()];
  const stream = await store.stream('s');
  await stream.append('x');
  await start(t, stream, () => release.wait()).shows(stream, { waiting: 1 });
  const refused = assert.rejects(consume(stream, 'c', fail, { standby: true }), coded('ERR_MILLRACE_CLOSED'));
  await Promise.all([refused, store.close()]).finally(() => release.notify());
});

test('no standby brings a deleted consumer back', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  await stream.append('x');
  const both = [1, 2].map(() => start(t, stream, String, { standby: true }));
  await both[0]!.shows(stream, { lag: 0 });
  await assert.rejects(stream.storeOffset('c', 1), coded('ERR_MILLRACE_CONFLICT'));
  await stream.deleteOffset('c');
  for (const { ended } of both) await assert.rejects(ended, coded('ERR_MILLRACE_LEASE_LOST', 'deleted'));
  assert.deepEqual(await stream.offsets(), []);
});

test('what a handler assigns to its record reaches no retry and no dead letter', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('s');
  await stream.append('x', { headers: [['h', 'v']] });
  const spoil = (record: { headers: readonly object[] }) => {
    Object.assign(record.headers[0]!, ['other', 5]);
    Object.assign(record, { value: {}, offset: 9 });
    fail();
  };
  await consume(stream, 'c', spoil, { ...ONCE, attempts: 2, backoff: () => 100 });
  const [letter] = await collect((await store.stream('dead.s.c')).read());
  assert.deepEqual([String(letter?.value), String(letter?.headers[0])], ['x', 'h,v']);
});

test('a handler cannot move the offset, even after its timeout and the stop', async (t) => {
  const store = await openStore(t);
  const [stream, release, stored] = [await store.stream('s'), new Signal(), [] as Promise<unknown>[]];
  await stream.appendMany(numbered(3));
  const handler = ({ offset }: { offset: number }) =>
    offset > 0 || (stored[0] = release.wait().then(() => store.batch().storeOffset(stream, 'c', 0).commit()));
  await consume(stream, 'c', handler, { ...ONCE, timeout: 10 });
  release.notify();
  await stored[0];
  assert.equal(await stream.queryOffset('c'), 2);
  await stream.storeOffset('c', 1, { durable: true });
  assert.equal(await stream.queryOffset('c'), 1);
});

test('dead letters that a feed of the same name has begun get the deadline of the stream', async (t) => {
  const store = await openStore(t);
  for (const source of [
    await store.feed('s', { prefix: 'x' }),
    await store.stream('s', { ifNew: { deletionDeadline: HOUR } }),
  ])
    await consume(source, 'c', fail, ONCE);
  await store.deleteFeed('s');
  assert.equal((await store.findStream('dead.s.c'))?.config.deletionDeadline, HOUR);
});

test('a record without room for headers goes round a circle of feeds once', async (t) => {
  const store = await openStore(t, { maxRecordBytes: 4_096 });
  await (await store.stream('a')).append('x'.repeat(4_096));
  for (const [name, next] of ['ab', 'bc', 'ca', 'ab', 'bc'])
    await consume(await store.feed(name!, { prefix: name! }), 'c', fail, { ...ONCE, deadLetter: `${next}-dead` });
  assert.equal((await texts((await store.stream('b-dead')).read())).length, 2);
});

test('an acknowledged first record keeps a stream of dead letters from going with its source', async (t) => {
  const store = await openStore(t, { wal: false, diskless: { interval: 1 } });
  await consume(await store.stream('jobs'), 'c', String, ONCE);
  const { name } = (await store.streams()).find((stream) => stream.name !== 'jobs')!;
  // The append comes when the store has found the stream empty, and is about to delete it.
  let appended: Promise<number> | undefined;
  for (const method of ['delete', 'deleteEmptied'] as const) {
    const original = Reflect.get(OpenStreams.prototype, method) as (...args: unknown[]) => Promise<unknown>;
    t.mock.method(OpenStreams.prototype, method, async function (this: OpenStreams, ...args: unknown[]) {
      if (JSON.stringify(args).includes(name))
        await (appended ??= store.stream(name).then((dead) => dead.append('mine')));
      return original.apply(this, args);
    });
  }
  await store.deleteStream('jobs');
  assert.deepEqual([await appended, String((await (await store.stream(name)).get(0))?.value)], [0, 'mine']);
});

test('a backoff is called once for each attempt, with the record even where its parameter has a default', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  await stream.append('x');
  const given: unknown[] = [];
  const backoff = (_attempt: number, _error: unknown, record: unknown = false) => given.push(record) && HOUR;
  const consumer = start(t, stream, fail, { backoff });
  await consumer.shows(stream, { offset: 0 });
  await consumer.stop();
  assert.deepEqual(
    given.map((record) => String((record as { value: Buffer }).value)),
    ['x'],
  );
});
