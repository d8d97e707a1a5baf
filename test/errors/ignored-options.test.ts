/** What a call accepts without effect gets one warning, and the call works. Each kind warns once in a process. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { finished } from 'node:stream/promises';
import { warnIgnored } from '../../src/errors/ignored-options.ts';
import { attachProducer, open } from '../../src/index.ts';
import { collect, openStore, StoreFolder, texts } from '../support/test-store.ts';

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

test('options behind the arguments of a call that takes none warn', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  const ignored = await ignoredBy(async () => {
    await loosely(stream.publisher('p'), 'appendMany', [{ publishingId: 1, value: '1' }], { expectedOffset: 5 });
    await loosely(stream.json(), 'get', 0, { signal: AbortSignal.abort() });
    await loosely(stream, 'trim', 1, { durable: true });
  });
  assert.deepEqual(ignored, [
    'option expectedOffset of publisher.appendMany()',
    'option signal of stream.get()',
    'option durable of stream.trim()',
  ]);
  assert.equal((await stream.info()).firstOffset, 1);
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
    await loosely(reader, 'close', { force: true });
    await openStore(t, { wal: false, tracking: { budget: 0.5 } });
  });
  assert.deepEqual(ignored, [
    'option maxRecordBytes of a read-only store',
    'stream option retention in a read-only store',
    'option force of store.close()',
    'option tracking.budget without a WAL',
  ]);
});

test('names that are made of data do not warn without end', async (t) => {
  const emitWarning = t.mock.method(process, 'emitWarning', () => undefined);
  for (let index = 0; index < 1_000; index += 1) warnIgnored(`option ${index}`, 'advice');
  assert.ok(emitWarning.mock.callCount() > 0 && emitWarning.mock.callCount() <= 100);
});
