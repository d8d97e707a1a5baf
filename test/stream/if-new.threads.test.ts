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
}

test('options beside ifNew win, and apply to an existing stream too', async (t) => {
  const store = await openStore(t);
  for (const maxBytes of [1, 2]) {
    const { config } = await store.stream('a', { ifNew, retention: { maxBytes } });
    assert.deepEqual([config.retention, config.metadata], [{ maxBytes, ...ifNew.retention }, ifNew.metadata]);
  }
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
  await store.stream('old');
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
