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
