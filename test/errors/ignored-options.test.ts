/** What a call accepts without effect gets one warning in a process. Options where none are taken are refused. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { finished } from 'node:stream/promises';
import { warnIgnored } from '../../src/errors/ignored-options.ts';
import { attachProducer, open } from '../../src/index.ts';
import { coded, collect, openStore, StoreFolder, texts } from '../support/test-store.ts';

/** What the warnings during `work` say is ignored. */
async function ignoredBy(work: () => unknown): Promise<string[]> {
  const ignored: string[] = [];
  const listener = ({ code, message }: Error & { code?: string }): void => {
    if (code === 'MILLRACE_IGNORED_OPTION') ignored.push(/^millrace ignores (.*?): /.exec(message)![1]!);
  };
  process.on('warning', listener);
  await work();
  await nextTurn();
  process.off('warning', listener);
  return ignored;
}

/** Calls a method as a program without types may. */
function loosely(target: object, method: string, ...given: unknown[]): unknown {
  return Reflect.apply(Reflect.get(target, method) as () => unknown, target, given);
}

test('calls whose options all take effect do not warn', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('s');
  const ignored = await ignoredBy(async () => {
    await stream.publisher('p').appendMany([{ publishingId: 1, value: 'a' }]);
    await stream.appendMany(await collect(stream.read()));
    await loosely(stream, 'appendMany', [{ value: 'b', publishingId: undefined }]);
    await Promise.all([0, 1].map(stream.get.bind(stream)));
    for (const options of [{ onTrimmed: 'skip' }, { reverse: true }, { from: { reference: 'c' } }] as const) {
      await collect(stream.read({ ...options, skipped: () => undefined }));
    }
    await finished(stream.writable().end('c', 'utf8'));
    await using producer = await attachProducer(await store.producer());
    for (const maxAge of [1e9, 1e9]) await producer.stream('s', { retention: { maxAge } });
  });
  assert.deepEqual(ignored, []);
});

test('a publishingId outside a publisher warns once, and every way of appending stores its record', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('s');
  const record = { publishingId: 1, value: '1' };
  assert.deepEqual(await ignoredBy(() => stream.appendMany([record])), ['publishingId outside a publisher']);
  const again = await ignoredBy(async () => {
    await store.batch().append(stream, [record]).commit();
    await stream.json().appendMany([{ ...record, value: 1 }]);
    await finished(stream.writable().end(record));
  });
  assert.deepEqual([again, await texts(stream.read())], [[], ['1', '1', '1', '1']]);
});

test('so do an offset or an epoch alone, and the encoding of written text', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('s');
  const [withOffset, withEpoch] = [
    { offset: 9, value: 'a' },
    { epoch: 9, value: 1 },
  ];
  const ignored = await ignoredBy(async () => {
    await store.batch().append(stream, [withOffset]).commit();
    await stream.json().appendMany([withEpoch]);
    await finished(stream.writable().end('6869', 'hex'));
  });
  assert.deepEqual(ignored, [
    'the offset of an appended record',
    'the epoch of an appended record',
    'the encoding of text written to writable()',
  ]);
  assert.deepEqual(await texts(stream.read()), ['a', '1', '6869']);
});

test('options behind the arguments of a call that takes none are refused, and nothing changes', async (t) => {
  const store = await openStore(t);
  const feed = await store.feed('f', { prefix: 's' });
  const stream = await store.stream('s');
  await stream.append('0');
  await using producer = await attachProducer(await store.producer());
  const publishers = [stream.publisher('p'), stream.json().publisher('q')];
  const calls: [object, string, ...unknown[]][] = [
    [store, 'deleteStream', 's'],
    [store, 'deleteFeed', 'f'],
    [store, 'findStream', 's'],
    [stream, 'trim', 1],
  ];
  for (const method of ['batch', 'feeds']) calls.push([store, method]);
  for (const method of ['offsets', 'lags', 'info', 'writable', 'json']) calls.push([stream, method]);
  for (const method of ['offsets', 'info', 'json']) calls.push([feed, method]);
  for (const view of [stream.json(), feed.json()]) calls.push([view, 'info']);
  for (const view of [stream, stream.json()]) calls.push([view, 'get', 0]);
  for (const view of [stream, stream.json(), feed, feed.json()]) calls.push([view, 'queryOffset', 'c']);
  for (const owner of [stream, stream.json(), await producer.stream('held')]) calls.push([owner, 'publisher', 'p']);
  for (const publisher of publishers)
    calls.push([publisher, 'skipRefused'], [publisher, 'appendMany', [{ publishingId: 1, value: '1' }]]);
  for (const [target, method, ...given] of calls) {
    const call = async () => loosely(target, method, ...given, { dryRun: true });
    await assert.rejects(call, coded('ERR_MILLRACE_INVALID_ARGUMENT', method, 'dryRun'), method);
  }
  await assert.rejects(stream.trim(1, { wait: 'false' as never }), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'wait'));
  assert.deepEqual([await texts(stream.read()), (await store.feeds()).length], [['0'], 1]);
});

test('ids that were refused for such options do not pass for duplicates', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  const publisher = stream.publisher('p');
  const records = [1, 2].map((publishingId) => ({ publishingId, value: 'a' }));
  const invalid = coded('ERR_MILLRACE_INVALID_ARGUMENT');
  await assert.rejects(async () => loosely(publisher, 'appendMany', records, { expectedOffset: 5 }), invalid);
  publisher.skipRefused();
  await publisher.append(3, 'b');
  await assert.rejects(publisher.appendMany(records.slice(1)), invalid);
});

test('what map and forEach pass, and an object without a set option, are no options', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('s');
  await stream.appendMany(['a', 'b']);
  const trim: (before: number) => Promise<void> = stream.trim.bind(stream);
  await Promise.all([1].map(trim));
  await loosely(stream, 'info', { signal: undefined });
  assert.deepEqual(await texts(stream.read()), ['b']);
  assert.deepEqual(await Promise.all(['s', 'absent'].map(store.deleteStream.bind(store))), [true, false]);
});

test('read options that have no effect together warn', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  await stream.append('a');
  const ignored = await ignoredBy(async () => {
    assert.deepEqual(await texts(stream.read({ skipped: () => undefined })), ['a']);
    assert.deepEqual(await texts(stream.read({ from: { reference: 'c', timestamp: 2 ** 50 } })), ['a']);
  });
  assert.deepEqual(ignored, ['option skipped of this read', 'from.timestamp of a read']);
});

test('a producer warns of a signal, and of other options for a stream that it has open', async (t) => {
  await using producer = await attachProducer(await (await openStore(t)).producer());
  const stream = await producer.stream('s');
  const ignored = await ignoredBy(async () => {
    assert.equal(await loosely(stream, 'append', 'a', { signal: AbortSignal.abort() }), 0);
    assert.equal(await producer.stream('s', { cleanup: 'compact' }), stream);
  });
  assert.deepEqual(ignored, [
    "option signal of a producer's appends",
    'stream option cleanup for a stream that the producer has open',
  ]);
});

test('a store warns of options that its mode or its calls do not use', async (t) => {
  const folder = new StoreFolder(t);
  await (await folder.open()).stream('s', { compression: 'none' });
  const ignored = await ignoredBy(async () => {
    const reader = await open({ dir: folder.dir, readOnly: true, maxRecordBytes: 100, tracking: {} });
    const stream = await reader.stream('s', { compression: 'none', retention: { maxAge: 1 } });
    assert.deepEqual(stream.config.retention, {});
    await reader.close();
    await openStore(t, { wal: false, tracking: { budget: 0.5 } });
  });
  assert.deepEqual(ignored, [
    'option maxRecordBytes of a read-only store',
    'stream option retention in a read-only store',
    'option tracking.budget without a WAL',
  ]);
});

test('names that are made of data do not warn without end', async (t) => {
  const emitWarning = t.mock.method(process, 'emitWarning', () => undefined);
  for (let index = 0; index < 1_000; index += 1) warnIgnored(`option ${index}`, 'advice');
  assert.ok(emitWarning.mock.callCount() > 0 && emitWarning.mock.callCount() <= 100);
});
