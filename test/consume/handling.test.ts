/** Order, retries, timeouts, dead letters and stopping. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn, setTimeout as sleep } from 'node:timers/promises';
import { Signal } from '../../src/base/signal.ts';
import { consume } from '../../src/products/consume/index.ts';
import { coded, collect, numbered, openStore, StoreFolder, texts } from '../support/test-store.ts';
import { drain, fail, hang, HOUR, keyed, originOf, start } from './running.ts';

test('keys run side by side up to the concurrency, and each in order through its retries', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  await stream.appendMany(numbered(600).map((value, at) => ({ key: `k${at % 20}`, value })));
  const [running, done] = [new Set<string>(), [] as number[]];
  let [most, overlaps] = [0, 0];
  const consumer = start(
    t,
    stream,
    async ({ key, offset }, { attempt }) => {
      if (running.has(String(key))) overlaps += 1;
      most = Math.max(most, running.add(String(key)).size);
      await sleep(offset < 8 ? 200 : 1);
      running.delete(String(key));
      if (offset % 7 === 0 && attempt < 3) fail();
      done.push(offset);
    },
    { concurrency: 8, backoff: () => 30 },
  );
  await consumer.shows(stream, { lag: 0, deadLetters: 0 });
  assert.deepEqual([most, overlaps], [8, 0]);
  const byKey = (offsets: number[]) => offsets.toSorted((left, right) => (left % 20) - (right % 20));
  assert.deepEqual(byKey(done), byKey([...Array(600).keys()]));
});

test('by default, records run in the order of the stream, after a stored offset', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  await stream.appendMany(keyed('a0', 'a1', 'a2', 'b0', 'a3'));
  await stream.storeOffset('c', 0);
  assert.deepEqual((await drain(t, stream)).values, ['a1', 'a2', 'b0', 'a3']);
});

test('attempts and delays survive a restart', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  const stream = await store.stream('s');
  await stream.appendMany(keyed('a0', 'a1', 'b0'));
  let calls = 0;
  const first = start(
    t,
    stream,
    (record, context) => {
      calls += 1;
      if (context.attempt < 3) throw new Error(String(record.key));
      return hang(record, context);
    },
    { concurrency: 2, backoff: (_, error) => ((error as Error).message === 'a' ? HOUR : 0) },
  );
  await first.when(() => calls === 4);
  await first.stop();
  await store.close();
  const [again, seen] = [await (await folder.open()).stream('s'), [] as string[]];
  await start(t, again, ({ value }, { attempt }) => seen.push(`${String(value)} ${attempt}`)).shows(again, { lag: 2 });
  assert.deepEqual(seen, ['b0 3']);
});

for (const how of ['its signal', 'closing the store']) {
  test(`a shutdown by ${how} uses no attempt`, async (t) => {
    const [folder, attempts] = [new StoreFolder(t), [] as number[]];
    for (let round = 0; round < 5; round += 1) {
      const store = await folder.open();
      const stream = await store.stream('s');
      await stream.append(String(round));
      const consumer = start(
        t,
        stream,
        (record, context) => {
          attempts.push(context.attempt);
          return hang(record, context);
        },
        { concurrency: 8 },
      );
      await consumer.shows(stream, { waiting: round + 1 });
      if (how === 'its signal') await consumer.stop();
      else await sleep(100);
      await store.close();
      if (how !== 'its signal') await assert.rejects(consumer.ended, coded('ERR_MILLRACE_CLOSED'));
    }
    assert.deepEqual(new Set(attempts), new Set([1]));
  });
}

test('a handler that outlasts its timeout holds up its key, also over a restart, but no other', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('s');
  await stream.appendMany(keyed('a0', 'a1', 'b0'));
  const [release, seen] = [new Signal(), [] as string[]];
  const run = () =>
    start(
      t,
      stream,
      async ({ value, offset }, { signal }) => {
        if (offset === 0) await release.wait();
        seen.push(signal.aborted ? (signal.reason as Error).name : String(value));
      },
      { timeout: 20, attempts: 1 },
    );
  const first = run();
  await first.shows(stream, { lag: 1, deadLetters: 1 });
  await first.stop();
  await stream.appendMany(keyed('b1'));
  const second = run();
  await second.when(() => seen.length >= 2);
  release.notify();
  await second.shows(stream, { lag: 0 });
  assert.deepEqual(seen, ['b0', 'b1', 'TimeoutError', 'a1']);
});

test('a dead letter keeps the record, and adds its origin and the error', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('s');
  const headers = [
    ['h', Buffer.from([0, 10, 255])],
    ['h', null],
  ] as const;
  await stream.append(null, { key: Buffer.from([255]), headers, timestamp: 5 });
  const refuse = () => Promise.reject(new Error('fetch failed', { cause: new AggregateError([new Error('reset')]) }));
  await start(t, stream, refuse, { attempts: 2, backoff: () => 150 }, 'a/b.c').shows(stream, {
    lag: 0,
    deadLetters: 1,
  });
  const [letter] = await collect((await store.stream('dead.s.a%2Fb%2Ec')).read());
  assert.deepEqual([letter!.key, letter!.value, letter!.headers.slice(0, 2)], [Buffer.from([255]), null, headers]);
  assert.deepEqual(originOf(letter!), {
    consumer: 'a/b.c',
    deadLetter: 'dead.s.a%2Fb%2Ec',
    stream: 's',
    offset: 0,
    timestamp: 5,
    attempts: 2,
  });
  assert.deepEqual(letter!.headers[3], ['millrace-error', Buffer.from('fetch failed: AggregateError: reset')]);
  assert.ok(letter!.timestamp > 5);
});

test('invalid JSON and a backoff of false make dead letters at once', async (t) => {
  const store = await openStore(t);
  const feed = await store.feed('f', { prefix: 's' });
  await (await store.stream('s1')).appendMany(['{', '1', '2']);
  const seen: unknown[] = [];
  const consumer = start(t, feed.json<number>(), (record) => (record.value === 1 ? fail() : seen.push(record)), {
    backoff: () => false,
  });
  await consumer.shows(feed, { lag: 0 });
  assert.deepEqual(seen, await collect(feed.json().read({ from: 2 })));
  const origins = (await collect((await store.stream('dead.f.c')).read())).map(originOf);
  assert.deepEqual(
    origins.map(({ stream, position, attempts }) => [stream, position, attempts]),
    [
      ['s1', 0, 0],
      ['s1', 1, 1],
    ],
  );
});

for (const value of ['bad', 'no room for headers'.padEnd(1_024)]) {
  test(`dead letters do not multiply in feeds of all streams, and a replayed one is handled: ${value.trim()}`, async (t) => {
    const store = await openStore(t, { maxRecordBytes: 1_024 });
    const [feed, other] = [await store.feed('f', { prefix: '' }), await store.feed('g', { prefix: '' })];
    const [dead, stream] = [await store.feed('dead', { prefix: 'dead.' }), await store.stream('s')];
    await stream.append(value);
    const sources = { c: feed, d: feed, e: other };
    const consumers = Object.entries(sources).map(([name, source]) => {
      return { source, ...start(t, source, fail, { attempts: 1 }, name) };
    });
    const offset = value === 'bad' ? 3 : 6;
    for (const { source, shows } of consumers) await shows(source, { offset, lag: 0, deadLetters: 1 });
    for (const { stop } of consumers) await stop();
    assert.equal((await drain(t, dead)).values.length, offset);
    await stream.appendMany((await collect((await store.stream('dead.f.c')).read())).slice(-1));
    assert.deepEqual((await drain(t, feed)).values, [value]);
  });
}

test("a feed's consumer handles the dead letters of a stream's consumer", async (t) => {
  const store = await openStore(t);
  const [feed, stream] = [await store.feed('f', { prefix: '' }), await store.stream('s')];
  await stream.append('bad');
  await start(t, stream, fail, { attempts: 1 }).shows(stream, { lag: 0, deadLetters: 1 });
  assert.deepEqual((await drain(t, feed)).values, ['bad', 'bad']);
});

test('an attempt counts although the backoff fails on its error', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  await stream.append('x');
  const options = { attempts: 2, backoff: () => assert.fail('an unexpected error') };
  await assert.rejects(consume(stream, 'c', fail, options), /an unexpected error/);
  await start(t, stream, fail, options).shows(stream, { lag: 0, deadLetters: 1 });
});

test('a second instance is refused, and the first goes on', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  const first = start(t, stream, () => turn());
  await assert.rejects(consume(stream.json(), 'c', fail), coded('ERR_MILLRACE_LOCKED', '"c"'));
  await stream.append('x');
  await first.shows(stream, { offset: 0, lag: 0, deadLetters: 0 });
});

test('bad arguments are refused, and lose nothing', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  const stream = await store.stream('s');
  await store.stream('table', { cleanup: 'compact' });
  await stream.append('x');
  const bad = {
    concurrency: [0, 1.5, 10_001],
    attempts: [0, '3'],
    timeout: [0, 2 ** 31],
    retries: [3],
    failed: [true],
    retryWaiting: ['yes'],
    untilIdle: [1],
    standby: [{}],
    signal: [{}],
    backoff: [5, () => NaN, () => -1, () => undefined],
    deadLetter: ['s', 'table', stream],
  };
  for (const [name, values] of Object.entries(bad)) {
    for (const value of values)
      await assert.rejects(consume(stream, 'c', fail, { [name]: value }), coded('ERR_MILLRACE_INVALID_ARGUMENT', name));
  }
  await assert.rejects(
    consume(store.stream('s') as never, 'c', fail),
    coded('ERR_MILLRACE_INVALID_ARGUMENT', 'awaited'),
  );
  await assert.rejects(consume(stream, 'c', {} as never), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'handler'));
  await assert.rejects(consume(stream, '', fail), coded('ERR_MILLRACE_INVALID_REFERENCE'));
  await consume(stream, 'c', fail, { signal: AbortSignal.abort() });
  assert.deepEqual((await drain(t, stream)).values, ['x']);
  assert.deepEqual(await texts((await store.stream('dead.s.c')).read()), []);
});

test('whatever a handler throws ends as a dead letter', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  const circular = new Error('circular');
  const thrown: unknown[] = [
    undefined,
    Object.create(null),
    Object.assign(circular, { cause: circular }),
    Object.defineProperty(new Error(), 'message', { get: fail }),
  ];
  await stream.appendMany(numbered(thrown.length));
  await start(t, stream, ({ offset }) => Promise.reject(thrown[offset]), { attempts: 1 }).shows(stream, { lag: 0 });
  assert.equal((await stream.lags())[0]?.deadLetters, thrown.length);
});

test('the second argument of a handler keeps its signal when it is spread, inherited from or proxied', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  await stream.appendMany(['a', 'b']);
  const given: { attempt: number; signal: AbortSignal }[] = [];
  await consume(stream, 'c', (_, attempt) => void given.push(attempt), { untilIdle: true });
  for (const attempt of given) {
    assert.deepEqual(attempt, { attempt: 1, signal: attempt.signal });
    for (const copy of [{ ...attempt }, Object.create(attempt) as typeof attempt, new Proxy(attempt, {})])
      assert.equal(copy.signal, attempt.signal);
  }
  assert.equal(new Set(given.map(({ signal }) => signal)).size, 2);
});
