/** Options that only a new stream gets. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attachProducer, type Store } from '../../src/index.ts';
import { sharedStores } from '../support/shared-stores.ts';
import { coded, openStore } from '../support/test-store.ts';

const ifNew = { retention: { maxAge: 1_000_000 }, metadata: { owner: 'ann' } };

function hasConfigured(store: Store): boolean {
  return JSON.stringify(store.stats()).includes('configureStream');
}

for (const kind of ['directory', 'shared']) {
  test(`ifNew leaves an existing stream of a ${kind} store as it is`, async (t) => {
    const store = await openStore(t, kind === 'shared' ? (await sharedStores()).options : {});
    const [stream, same] = await Promise.all([
      store.stream('a', { ifNew }),
      store.stream('a', { ifNew: { cleanup: 'compact' } }),
    ]);
    assert.equal(same, stream);
    assert.deepEqual({ ...stream.config }, { compression: 'zstd', cleanup: 'delete', ...ifNew });
    assert.equal(hasConfigured(store), false);
    await stream.configure({ retention: { maxBytes: 5, maxAge: null } });
    assert.equal(hasConfigured(store), true);
    assert.deepEqual((await store.stream('a', { ifNew })).config.retention, { maxBytes: 5 });
    await store.deleteStream('a');
    assert.deepEqual((await store.stream('a', { ifNew })).config.retention, ifNew.retention);
  });

  test(`ifNew reaches a stream of a ${kind} store that has neither a record nor a setting`, async (t) => {
    const options = kind === 'shared' ? (await sharedStores()).options : {};
    const store = await openStore(t, options);
    const other = kind === 'shared' ? await openStore(t, options) : store;
    const names = ['awaited', 'set', 'trimmed', 'written'];
    await Promise.all(names.map((name) => store.stream(name)));
    await (await other.stream('set')).configure({ compression: 'none' });
    for (const name of ['trimmed', 'written']) await (await other.stream(name)).append('a');
    await (await other.stream('trimmed')).trim(1);
    const opened = await Promise.all(names.map((name) => store.stream(name, { ifNew })));
    assert.deepEqual(
      opened.map(({ config }) => config.retention),
      [ifNew.retention, {}, {}, {}],
    );
    assert.deepEqual((await other.stream('awaited')).config.retention, ifNew.retention);
  });

  test(`a limit beside ifNew is refused in every state of a ${kind} store's stream`, async (t) => {
    const store = await openStore(t, kind === 'shared' ? (await sharedStores()).options : {});
    const limits = [{ retention: { maxAge: '7d' } }, { keyCompaction: { maxLag: 5 } }, { deletionDeadline: null }];
    for (const [index, limit] of limits.entries()) {
      const refused = (): Promise<void> =>
        assert.rejects(store.stream(`s${index}`, limit as never), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'ifNew'));
      await refused();
      assert.equal(await store.findStream(`s${index}`), undefined);
      await store.stream(`s${index}`, { ifNew: limit });
      await refused();
    }
  });
}

test('the refusal of a limit shows the same call with ifNew', async (t) => {
  const store = await openStore(t);
  const options = { cleanup: 'compact', retention: { maxAge: '7d' }, ifNew: { compression: 'lz4' } } as const;
  const call = "stream('a', { cleanup: 'compact', ifNew: { compression: 'lz4', retention: { maxAge: '7d' } } })";
  await using producer = await attachProducer(await store.producer());
  for (const opener of [store, producer])
    await assert.rejects(opener.stream('a', options), coded('ERR_MILLRACE_INVALID_ARGUMENT', call));
});

test('options beside ifNew win, and apply to an existing stream too', async (t) => {
  const store = await openStore(t);
  for (const metadata of [{ tier: 1 }, { tier: 2 }]) {
    const { config } = await store.stream('a', { ifNew, metadata });
    assert.deepEqual([config.retention, config.metadata], [ifNew.retention, metadata]);
  }
});

test('ifNew does not bring back a stream that a later call deletes', async (t) => {
  const store = await openStore(t);
  await store.stream('a');
  await Promise.all([store.stream('a', { ifNew }), store.deleteStream('a')]);
  assert.equal(await store.findStream('a'), undefined);
});

test('a wrong ifNew is refused, whether or not the stream exists', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('old');
  const invalid = coded('ERR_MILLRACE_INVALID_ARGUMENT');
  for (const wrong of [null, true, [], { ifNew }, { maxAge: 1 }, { retention: { maxAge: 0 } }]) {
    for (const name of ['old', 'new']) await assert.rejects(store.stream(name, { ifNew: wrong as never }), invalid);
  }
  await assert.rejects(stream.configure({ ifNew } as never), invalid);
  assert.equal(await store.findStream('new'), undefined);
});

test('a producer takes ifNew', async (t) => {
  const store = await openStore(t);
  await (await store.stream('old')).append('a');
  const producer = await attachProducer(await store.producer());
  for (const name of ['old', 'new']) await producer.stream(name, { ifNew });
  const refused = (name: string): Promise<void> =>
    assert.rejects(producer.stream(name, { ifNew: 3 as never }), coded('ERR_MILLRACE_INVALID_ARGUMENT'));
  await Promise.all([refused('old'), refused('other'), producer.stream('other')]);
  await producer.close();
  assert.deepEqual(
    (await store.streams()).map(({ config }) => config.retention),
    [ifNew.retention, {}, {}],
  );
});
