/** A producer's lane whose records find no room in segments when the store is opened. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MillraceError } from '../../../src/index.ts';
import { type StoreEnvironment, systemEnvironment } from '../../../src/store/config/environment.ts';
import { openIn } from '../../../src/store/open/open.ts';
import { numbered, SMALL_WAL, StoreFolder, texts } from '../../support/test-store.ts';
import { ProducerWorker } from '../producers/producer-worker.ts';

const FULL = { code: 'ERR_MILLRACE_DISK_FULL' } as const;

const withoutRoom: StoreEnvironment = {
  ...systemEnvironment,
  makePool: (size) =>
    Object.assign(systemEnvironment.makePool(size), {
      flush: () => Promise.reject(new MillraceError(FULL.code, 'no room')),
    }),
};

test('its records can be read, trimmed and deleted, and nothing is lost', async (t) => {
  const folder = new StoreFolder(t);
  const producer = await ProducerWorker.start(await folder.open());
  for (const name of ['a', 'b']) {
    await producer.do({ type: 'stream', name });
    await producer.do({ type: 'append', name, values: numbered(10) });
  }
  const dir = folder.kill();
  await producer.kill();
  for (const slots of [2, 3]) {
    const store = await openIn(withoutRoom, { dir, wal: { ...SMALL_WAL, slots } });
    const stream = await store.stream('a');
    assert.deepEqual(await texts(stream.read()), numbered(10).slice(slots === 2 ? 0 : 3));
    await stream.trim(3);
    await assert.rejects(stream.append('more'), FULL);
    await store.deleteStream('b');
    await store.close();
  }
  const store = await folder.open({ dir });
  const stream = await store.stream('a');
  assert.equal(await stream.append('record 10'), 10);
  assert.deepEqual(await texts(stream.read()), numbered(11).slice(3));
  assert.equal(await store.findStream('b'), undefined);
});
