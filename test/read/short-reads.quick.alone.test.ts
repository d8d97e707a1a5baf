/** What a handler pays for looking up a stream and reading a little of it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { ReadOptions, Store } from '../../src/index.ts';
import { LogTrackers } from '../../src/offsets/wal/log-trackers.ts';
import { openInThread, SINGLE_THREAD } from '../support/single-thread.ts';
import { coded, collect, numbered, StoreFolder, texts } from '../support/test-store.ts';

const LOOKUPS = ['findStream', 'findRuns', 'findRunsBefore'];

function workOf(store: Store): [lookups: number, reads: number] {
  const { coordinator, requests } = store.stats();
  const lookups = LOOKUPS.reduce((sum, name) => sum + (coordinator[name]?.durations.count ?? 0), 0);
  return [lookups, requests.read?.requests.read ?? 0];
}

for (const idle of [20, 200]) {
  test(`beside ${idle} idle streams, a short read takes a lookup and a read only if it is flushed`, async (t) => {
    const store = await openInThread(t);
    await Promise.all(numbered(idle).map(async (name) => (await store.stream(name)).append('idle')));
    const records = numbered(8);
    await (await store.stream('a')).appendMany(records);
    const cost = async (options: ReadOptions, expected: string[]): Promise<number[]> => {
      const before = workOf(store);
      assert.deepEqual(await texts((await store.stream('a')).read(options)), expected);
      return workOf(store).map((count, index) => count - before[index]!);
    };
    assert.deepEqual(await cost({}, records), [0, 0]);
    assert.deepEqual(await cost({ from: 'last' }, ['record 7']), [0, 0]);
    assert.deepEqual(await cost({ reverse: true, limit: 1 }, ['record 7']), [0, 0]);
    await store.flush();
    // The flush is followed by a pass of retention.
    await setImmediate();
    assert.deepEqual(await cost({}, records), [1, 1]);
    assert.deepEqual(await cost({ reverse: true, limit: 1 }, ['record 7']), [1, 1]);
  });
}

for (const compression of ['lz4', 'none'] as const) {
  test(`records of short runs with compression ${compression} keep their own bytes, and no others`, async (t) => {
    const store = await openInThread(t);
    const streams = await Promise.all(numbered(20).map((name) => store.stream(name, { compression })));
    await Promise.all(streams.map((stream) => stream.append(stream.name.repeat(20))));
    await store.flush();
    for (const reverse of [false, true, false]) {
      const records = (await Promise.all(streams.map((stream) => collect(stream.read({ reverse }))))).flat();
      assert.deepEqual(
        records.map(({ value }) => String(value)),
        streams.map(({ name }) => name.repeat(20)),
      );
      for (const { value } of records) assert.ok(value!.buffer.byteLength < 512, `${value!.buffer.byteLength}`);
    }
  });
}

test('a lookup with options configures its stream only if they differ from what is set', async (t) => {
  const store = await openInThread(t);
  const configurations = () => store.stats().coordinator['configureStream']?.durations.count ?? 0;
  const changes = [
    { metadata: { owner: 'a' } },
    { metadata: { owner: 'b' } },
    { compression: 'none' },
    { cleanup: 'compact' },
  ] as const;
  for (const [index, options] of changes.entries()) {
    await store.stream('a', options);
    await store.stream('a', options);
    const { config } = (await store.streams())[0]!;
    assert.deepEqual([configurations(), { ...config }], [index, { ...config, ...options }]);
  }
});

test('a lookup applies a config that its caller has changed in place, and may be followed by close()', async (t) => {
  const store = await openInThread(t);
  const stream = await store.stream('a');
  const { compression } = Object.assign(stream.config, { compression: 'none' } as const);
  await store.stream('a', { compression });
  assert.equal((await store.streams())[0]!.config.compression, 'none');
  assert.equal((await Promise.all([store.stream('a', { compression }), store.close()]))[0], stream);
});

test('lookups of an open stream resolve in call order, whatever their kind', async (t) => {
  const store = await openInThread(t);
  await store.stream('a');
  const lookups = [store.findStream('a'), store.stream('a', {}), store.stream('a')];
  assert.deepEqual(await Promise.all(lookups.map(async (lookup) => (await lookup)!.append('a'))), [0, 1, 2]);
});

test('a lookup of an open stream waits for its deletion that was called before', async (t) => {
  const store = await openInThread(t);
  const old = await store.stream('a');
  await old.append('old');
  const [, found, made] = await Promise.all([store.deleteStream('a'), store.findStream('a'), store.stream('a')]);
  assert.equal(found, undefined);
  assert.notEqual(made, old);
  assert.equal(await made.append('new'), 0);
});

test('streams that are created together share one look at the free space', async (t) => {
  const freeBytes = t.mock.fn(() => 2 ** 40);
  const store = await new StoreFolder(t, { ...SINGLE_THREAD, freeBytes }).open();
  await store.stream('first');
  freeBytes.mock.resetCalls();
  await Promise.all(numbered(200).map((name) => store.stream(name)));
  assert.ok(freeBytes.mock.callCount() < 10, `${freeBytes.mock.callCount()}`);
});

test('a read refuses an offset as soon as any call has shown it to be trimmed', async (t) => {
  const store = await openInThread(t);
  const stream = await store.stream('a');
  await stream.appendMany(numbered(8));
  await store.flush();
  const told = t.mock.method(LogTrackers.prototype, 'trimmed');
  told.mock.mockImplementationOnce(async function (this: LogTrackers, ...given) {
    assert.equal((await stream.info()).firstOffset, 6);
    assert.deepEqual(await texts(stream.read({ reverse: true, onTrimmed: 'error' })), ['record 7', 'record 6']);
    await assert.rejects(stream.read({ from: 5 }).next(), coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE'));
    return this.trimmed(...given);
  });
  await stream.trim(6);
  assert.equal(told.mock.callCount(), 2);
});
