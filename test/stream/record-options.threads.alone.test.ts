/** Every way to append takes the same forms of options, and refuses and warns alike. */
import assert from 'node:assert/strict';
import { finished } from 'node:stream/promises';
import { test } from 'node:test';
import { attachProducer, type RecordOptions, type Store, type Stream } from '../../src/index.ts';
import { warningsOf } from '../support/coded-warnings.ts';
import { sharedStores } from '../support/shared-stores.ts';
import { coded, collect, openStore, texts } from '../support/test-store.ts';

const DAY = 86_400_000;
const WRONG_UNIT = { code: 'ERR_MILLRACE_INVALID_ARGUMENT', message: /pass milliseconds/ } as const;
const seconds = (): number => Math.floor(Date.now() / 1_000);
let id = 0;
const WAYS: Record<string, (stream: Stream, options: RecordOptions, store: Store) => Promise<unknown>> = {
  append: (stream, options) => stream.append('1', options),
  appendMany: (stream, options) => stream.appendMany([{ value: '1', ...options }, '2']),
  conditional: async (stream, options) =>
    stream.append('1', { ...options, expectedOffset: (await stream.info()).nextOffset }),
  publisher: (stream, options) => stream.publisher('p').append((id += 1), '1', options),
  publisherMany: (stream, options) =>
    stream.publisher('p').appendMany([{ publishingId: (id += 1), value: '1', ...options }]),
  json: (stream, options) => stream.json().appendMany([{ value: 1, ...options }]),
  batch: (stream, options, store) =>
    store
      .batch()
      .append(stream, [{ value: '1', ...options }])
      .commit(),
  writable: (stream, options) => finished(stream.writable().end({ value: '1', ...options })),
};

for (const [name, append] of Object.entries(WAYS)) {
  test(`${name} takes a date and an object of headers, and warns once of expired timestamps`, async (t) => {
    const warnings = warningsOf(t, 'MILLRACE_EXPIRED_TIMESTAMP');
    const store = await openStore(t);
    const stream = await store.stream(name, { ifNew: { retention: { maxAge: 3 * DAY } } });
    const timestamp = new Date(Date.now() - 2 * DAY);
    await append(stream, { timestamp, headers: { b: 'x', a: null } }, store);
    const record = await stream.json().get(0);
    assert.deepEqual([record?.timestamp, record?.headers], [timestamp.getTime(), Object.entries({ b: 'x', a: null })]);
    assert.deepEqual(warnings(), []);
    await stream.configure({ retention: { maxAge: DAY } });
    for (let round = 0; round < 2; round += 1) await append(stream, { timestamp }, store);
    assert.deepEqual(
      warnings().map((text) => text.split(':')[0]),
      [`stream ${name}`],
    );
    for (const invalid of [{ timestamp: new Date(NaN) }, { headers: new Map([['a', 'b']]) as never }])
      await assert.rejects(append(stream, invalid, store), coded('ERR_MILLRACE_INVALID_ARGUMENT'));
  });

  test(`${name} refuses microseconds and half a character in a key, but takes old records`, async (t) => {
    warningsOf(t, 'MILLRACE_EXPIRED_TIMESTAMP');
    const store = await openStore(t);
    const stream = await store.stream(name, { ifNew: { retention: { maxAge: '30d' } } });
    await assert.rejects(append(stream, { timestamp: Date.now() * 1_000 }, store), WRONG_UNIT);
    for (const key of ['ada \ud83c', `${'k'.repeat(200)}\udf3e`, `${'k'.repeat(30_000)}\ud83c`])
      await assert.rejects(append(stream, { key }, store), coded(WRONG_UNIT.code, 'toWellFormed'));
    assert.equal((await stream.info()).nextOffset, 0);
    const instant = Temporal.Instant.from('2001-02-03T04:05:06Z');
    await append(stream, { timestamp: instant, key: 'ada 🌾' }, store);
    assert.equal((await stream.get(0))?.timestamp, instant.epochMilliseconds);
    for (const timestamp of [0, -1, seconds(), Date.parse('9999-12-31T23:59:59.999Z')])
      await append(stream, { timestamp }, store);
  });
}

test('the error for an object leads to the JSON view, and the view back to its stream', async (t) => {
  const stream = await (await openStore(t)).stream('orders');
  const advised = coded('ERR_MILLRACE_INVALID_ARGUMENT', 'json()');
  await assert.rejects(stream.append({ id: 1 } as never), advised);
  await assert.rejects(stream.appendMany([{ id: 1 } as never]), advised);
  assert.equal(stream.json().name, 'orders');
  assert.equal(stream.json().stream, stream);
});

test('a wrong timestamp or key is found behind good ones, also in a burst and in lines', async (t) => {
  const stream = await (await openStore(t)).stream('s', { ifNew: { retention: { maxAge: '1d' } } });
  const times = [Date.now(), Date.now() * 1_000];
  await assert.rejects(stream.appendMany(times.map((timestamp) => ({ value: 'v', timestamp }))), WRONG_UNIT);
  const lines = times.map((time) => `{"at":${time}}\n`).join('');
  await assert.rejects(
    stream.appendLines(lines, { timestampField: 'at', timestampUnit: 'ms' }),
    coded(WRONG_UNIT.code),
  );
  const burst = ['a', 'b', 'c', '\ud83c', 'd'].map((key) => stream.append('\udf3e', { key }).catch(() => 'refused'));
  assert.deepEqual(await Promise.all(burst), [0, 1, 2, 'refused', 3]);
});

test('a producer warns by the retention that is set while it has the stream, but not of early timestamps', async (t) => {
  const warnings = warningsOf(t, 'MILLRACE_EXPIRED_TIMESTAMP');
  const store = await openStore(t);
  const stream = await store.stream('s');
  await using producer = await attachProducer(await store.producer());
  const held = await producer.stream('s');
  await stream.configure({ retention: { maxAge: '1d' } });
  // Its answer comes through the same port as the news.
  await producer.stream('other');
  await held.append('v', { timestamp: seconds() });
  await held.appendMany([seconds(), 1e12].map((timestamp) => ({ value: 'v', timestamp })));
  assert.match(String(warnings()), /stream s: timestamp 2001-/);
});

test('a value may be an ArrayBuffer or any view, of which only its own bytes are stored', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('s');
  const { buffer } = new TextEncoder().encode('abcdefgh');
  const values = [buffer, new DataView(buffer, 1, 2), new Uint16Array(buffer, 2, 2), new SharedArrayBuffer(1)];
  for (const value of values) await stream.append(value);
  await stream.appendMany(values);
  await stream.appendMany(
    values.map((value) => ({ value })),
    { expectedOffset: 8 },
  );
  for (const [publishingId, value] of values.entries()) await stream.publisher('p').append(publishingId, value);
  const writable = stream.writable();
  for (const value of values) writable.write(value);
  await finished(writable.end());
  await stream.appendLines(buffer);
  const expected = ['abcdefgh', 'bc', 'cdef', '\0'];
  assert.deepEqual(await texts(stream.read()), [...Array.from({ length: 5 }, () => expected).flat(), 'abcdefgh']);
  buffer.transfer();
  for (const value of values.slice(0, 3)) await assert.rejects(stream.append(value), coded(WRONG_UNIT.code));
});

test('any iterable is a list of records, even one that reuses its buffer, but a value is not', async (t) => {
  for (const options of [{}, (await sharedStores()).options]) {
    const store = await openStore(t, options);
    const stream = await store.stream('s');
    function* made<Item>(item: (value: Buffer, index: number) => Item): Generator<Item> {
      const value = Buffer.alloc(1);
      for (const index of [0, 1]) yield item(value.fill(String(index)), index);
    }
    const numbers = () => made((_, value) => ({ value, publishingId: undefined }));
    await stream.appendMany(made((value) => value));
    await stream.appendMany(new Set(['0', '1']), { expectedOffset: 2 });
    await stream.json().appendMany(numbers());
    await stream.publisher('p').appendMany(made((value, publishingId) => ({ value, publishingId })));
    await stream
      .json()
      .publisher('q')
      .appendMany(made((_, value) => ({ value, publishingId: value })));
    await store
      .batch()
      .append(
        stream,
        made((value) => value),
      )
      .append(stream.json(), numbers())
      .commit();
    for (const wrong of ['ab', new String('ab'), Buffer.alloc(0), new ArrayBuffer(1), stream.read()] as never[]) {
      for (const view of [stream, stream.json(), stream.publisher('p')])
        await assert.rejects(view.appendMany(wrong), coded(WRONG_UNIT.code, 'iterable'));
    }
    assert.equal(await stream.appendMany([].values()), 14);
    assert.equal((await texts(stream.read())).join(''), '01'.repeat(7));
  }
});

test('what an append cannot honour is refused, and a record that was read is taken', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('s');
  for (const name of ['publishingId', 'offset', 'epoch']) {
    for (const way of ['appendMany', 'json', 'batch', 'writable'])
      await assert.rejects(WAYS[way]!(stream, { [name]: 1 }, store), coded(WRONG_UNIT.code, name));
  }
  await assert.rejects(finished(stream.writable().end('a', 'morse' as never)), coded(WRONG_UNIT.code, 'encoding'));
  await finished(stream.writable().end('6869', 'hex'));
  await finished(stream.writable().setDefaultEncoding('base64').end('aGk='));
  await stream.appendMany(await collect(stream.read()));
  assert.deepEqual(await texts(stream.read()), ['hi', 'hi', 'hi', 'hi']);
});

test('a store and a producer refuse the options that they do not apply', async (t) => {
  const store = await openStore(t);
  const handle = await store.producer();
  const surplus = { dryRun: true };
  const refused = coded(WRONG_UNIT.code, 'dryRun');
  await assert.rejects(Reflect.apply(attachProducer, undefined, [handle, surplus]) as Promise<unknown>, refused);
  await using producer = await attachProducer(handle);
  const held = await producer.stream('s', { ifNew: { retention: { maxAge: '1s' } } });
  const calls: [object, string, ...unknown[]][] = [
    [store, 'describeObject', 'key'],
    [store, 'setCompactionPaused', true],
    [held, 'release'],
    [producer, 'close'],
  ];
  for (const method of ['close', 'stats', 'metrics', 'pauseCompaction', 'resumeCompaction', 'compactionPaused'])
    calls.push([store, method]);
  for (const [target, method, ...given] of calls) {
    const call = async (): Promise<unknown> =>
      Reflect.apply(Reflect.get(target, method) as () => unknown, target, [...given, surplus]);
    await assert.rejects(call, refused, method);
  }
  await assert.rejects(held.append('a', { signal: AbortSignal.abort() } as never), coded(WRONG_UNIT.code, 'signal'));
  await assert.rejects(producer.stream('s', { compression: 'none' }), coded(WRONG_UNIT.code, 'configure()'));
  assert.equal(await producer.stream('s', { ifNew: { retention: { maxAge: 1_000 } } }), held);
  assert.equal(await held.append('a'), 0);
});

test('a record of a feed is appended as it is, but no other record names a stream', async (t) => {
  const store = await openStore(t);
  const feed = await store.feed('all', { prefix: 'in' });
  await (await store.stream('in')).append('1', { key: 'k' });
  const copy = await store.stream('copy');
  await copy.appendMany(await collect(feed.read()));
  await copy.json().appendMany(await collect(feed.json().read()));
  await store
    .batch()
    .append(copy, await collect(feed.read()))
    .commit();
  assert.deepEqual(await texts(copy.read()), ['1', '1', '1']);
  await assert.rejects(copy.appendMany([{ value: '1', stream: 'in' } as never]), /no option stream/);
});
