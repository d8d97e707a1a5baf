import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Stream } from '../../src/index.ts';
import { sharedStores } from '../support/shared-stores.ts';
import { collect, numbered, openStore } from '../support/test-store.ts';

function keyed(count: number, from: number) {
  return numbered(count).map((text, index) => ({ key: `${(from + index) ** 2 % 997}`, value: text.padEnd(500) }));
}

async function checkLags(stream: Stream) {
  const readable = (await collect(stream.read())).map(({ offset }) => offset);
  const consumers = await stream.offsets();
  assert.ok(consumers.length > 5);
  for (const { offset, lag } of consumers) assert.equal(lag, Math.max(0, readable.at(-1)! - offset));
  assert.deepEqual(
    await stream.lags(),
    consumers.map((consumer) => ({ ...consumer, lag: readable.filter((offset) => offset > consumer.offset).length })),
  );
}

for (const mode of ['local', 'shared']) {
  test(`lags counts the records that a read returns, and offsets the offsets, in a ${mode} store`, async (t) => {
    const store = await openStore(t, mode === 'shared' ? (await sharedStores()).options : {});
    const stream = await store.stream('table', { cleanup: 'compact' });
    await stream.appendMany(keyed(1_200, 0));
    const batch = store.batch();
    for (let offset = 1_199; offset >= 0; offset -= 37) batch.storeOffset(stream, `at ${offset}`, offset);
    await batch.commit();
    await store.flush();
    assert.ok((await store.compact({ force: true })).recordsDropped > 500);
    for (const change of [
      () => undefined,
      () => stream.appendMany(keyed(50, 300)),
      () => store.flush(),
      () => store.compact({ force: true }),
      () => stream.trim(600),
      () => mode === 'local' && stream.truncate({ after: 1_100 }),
      () => stream.appendMany(keyed(200, 0)),
      () => store.flush(),
      () => stream.configure({ cleanup: 'delete' }),
    ]) {
      await change();
      await checkLags(stream);
    }
  });
}
