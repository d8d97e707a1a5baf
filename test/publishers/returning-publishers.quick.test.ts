/** A sender publishes through one process, then another, and comes back to ask for its last id. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { sharedStores } from '../support/shared-stores.ts';
import { StoreFolder, texts } from '../support/test-store.ts';

async function returned(t: TestContext) {
  const { options } = await sharedStores();
  const folder = new StoreFolder(t);
  const stream = await (await folder.open(options)).stream('s');
  const other = await (await folder.open(options)).stream('s');
  await stream.publisher('p').append(0, 'a');
  await other.publisher('p').append(1, 'b');
  const asked = [0, 1].map(() => stream.publisher('p').lastPublishingId({ durable: true }));
  assert.deepEqual(await Promise.all(asked), [1, 1]);
  return { stream, publisher: stream.publisher('p') };
}

test('its next id is stored and fails no other append', async (t) => {
  const { stream, publisher } = await returned(t);
  const answers = await Promise.all([publisher.append(2, 'c'), stream.append('plain')]);
  assert.deepEqual(answers, [{ offset: 2, duplicate: false }, 3]);
  for (const id of [0, 1, 2]) assert.equal((await publisher.append(id, 'again')).duplicate, true);
  assert.deepEqual(await texts(stream.read()), ['a', 'b', 'c', 'plain']);
});

test('an id that the other process stored is a duplicate', async (t) => {
  const { stream, publisher } = await returned(t);
  const answers = await Promise.all([publisher.append(1, 'again'), stream.append('plain')]);
  assert.deepEqual(answers, [{ offset: 1, duplicate: true }, 2]);
});

test('a sender that alternates without asking costs one commit for each append', async (t) => {
  const [folder, { options }] = [new StoreFolder(t), await sharedStores()];
  const stores = [await folder.open(options), await folder.open(options)];
  for (let id = 0; id < 6; id += 1) {
    const stream = await stores[id % 2]!.stream('s');
    assert.deepEqual(await stream.publisher('p').append(id, 'v'), { offset: id, duplicate: false });
  }
  for (const store of stores) assert.equal(store.stats().flush?.segments, 3);
});
