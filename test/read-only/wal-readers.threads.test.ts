/** A read-only store beside a writer whose streams move between lanes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attachProducer } from '../../src/index.ts';
import { systemEnvironment } from '../../src/store/config/environment.ts';
import { openReader } from '../support/stepped-reader.ts';
import { StoreFolder, texts } from '../support/test-store.ts';

test('a reader follows a stream and its consumer into the lane of a producer and back', async (t) => {
  const folder = new StoreFolder(t);
  const writer = await folder.open();
  const stream = await writer.stream('a');
  const { store, poll } = await openReader(systemEnvironment.fileSystem, folder.dir);
  t.after(() => store.close());
  const seen = await store.stream('a');
  const following = texts(seen.read({ follow: true, limit: 4 }));
  const check = async (offset: number): Promise<void> => {
    await stream.storeOffset('billing', offset, { durable: true });
    await poll();
    assert.deepEqual([(await seen.info()).nextOffset, await seen.queryOffset('billing')], [offset + 1, offset]);
  };
  await check(await stream.append('own'));
  const producer = await attachProducer(await writer.producer());
  const held = await producer.stream('a');
  for (const value of ['first', 'second']) await check(await held.append(value));
  await producer.close();
  await check(await stream.append('back'));
  assert.deepEqual(await following, ['own', 'first', 'second', 'back']);
});
