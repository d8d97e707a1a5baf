/** The disk that the WAL of a store takes, with and without preallocation. */
import assert from 'node:assert/strict';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { KIB, MIB } from '../../../src/limits/limits.ts';
import { numbered, StoreFolder, texts } from '../../support/test-store.ts';
import { ProducerWorker } from '../producers/producer-worker.ts';

const WAL = { slots: 2, slotBytes: 2 * MIB };

function sizes({ dir }: StoreFolder): number[] {
  const names = readdirSync(join(dir, 'wal')).filter((name) => name.endsWith('.wal'));
  return names.sort().map((name) => statSync(join(dir, 'wal', name)).size);
}

test('a quiet store stays small through flushes, erasures and reopening', async (t) => {
  const folder = new StoreFolder(t);
  for (let round = 0; round < 2; round += 1) {
    const store = await folder.open({ wal: {} });
    const stream = await store.stream('a', { ifNew: { deletionDeadline: 60_000 } });
    for (const value of numbered(5)) {
      await stream.append(value);
      await store.flush();
    }
    await store.close();
  }
  assert.deepEqual(sizes(folder), Array(4).fill(256 * KIB));
});

test('the files of a producer grow with its appends, and preallocation completes those of all lanes', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open({ wal: WAL });
  const producer = await ProducerWorker.start(store, WAL);
  assert.deepEqual(sizes(folder), Array(4).fill(256 * KIB));
  const values = numbered(100).map((value) => value.padEnd(5_000, '.'));
  await producer.do({ type: 'stream', name: 'a' });
  await producer.do({ type: 'append', name: 'a', values });
  assert.deepEqual(
    sizes(folder).map((size) => size > 500_000),
    [false, false, true, false],
  );
  await producer.kill();
  await store.close();
  const again = await folder.open({ wal: { preallocate: true } });
  assert.deepEqual(sizes(folder), Array(4).fill(WAL.slotBytes));
  assert.deepEqual(await texts((await again.stream('a')).read()), values);
});

test('preallocation creates whole files, for producers too', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open({ wal: { ...WAL, preallocate: true } });
  const producer = await ProducerWorker.start(store, WAL);
  assert.deepEqual(sizes(folder), Array(4).fill(WAL.slotBytes));
  await producer.kill();
  await assert.rejects(folder.open({ wal: { preallocate: 1 as never } }), {
    code: 'ERR_MILLRACE_INVALID_ARGUMENT',
    message: /wal\.preallocate/,
  });
});
