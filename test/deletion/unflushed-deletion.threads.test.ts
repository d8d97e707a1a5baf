/** Deleting a stream with a deletion deadline, while its records are in no segment yet. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import type { Store } from '../../src/index.ts';
import { storeBehindOutages } from '../support/full-ring.ts';
import { StoreFolder, texts } from '../support/test-store.ts';

const DEADLINE = { deletionDeadline: 30 * 86_400_000, compression: 'none' } as const;

/** Whether a segment below the folder holds the deleted stream's record. */
async function holdsSecret(store: Store, objects: string): Promise<boolean> {
  return (await store.objects()).some(({ key }) => readFileSync(join(objects, key)).includes('secret'));
}

for (const isQueued of [false, true]) {
  test(`it needs no object store, and the flush leaves out records ${isQueued ? 'that wait for room' : 'in the ring'}`, async (t) => {
    const { folder, store, fail, fill, recover } = await storeBehindOutages(t);
    const [user, other] = [await store.stream('user', { ifNew: DEADLINE }), await store.stream('other')];
    if (isQueued) fill();
    else fail();
    const appended = Promise.all([user.append('secret'), other.append('kept')]);
    const flushed = store.flush();
    while ((store.stats().flush?.retries ?? 0) === 0) await sleep(5);
    assert.equal(await store.deleteStream('user'), true);
    // The attempt that is under way may have been prepared before.
    for (const { retries } = store.stats().flush!; store.stats().flush!.retries < retries + 2;) await sleep(5);
    recover();
    await Promise.all([appended, flushed]);
    assert.equal(await holdsSecret(store, join(folder.parent, 'objects')), false);
    assert.deepEqual(await texts(other.read()), ['kept']);
  });
}

test('what a flush under way has written of it is due for erasure, also after a kill', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open({ compaction: false });
  const [user, other] = [await store.stream('user', { ifNew: DEADLINE }), await store.stream('other')];
  // So large that dead bytes alone are no reason for a rewrite.
  await Promise.all([user.append('secret'), other.append(randomBytes(30_000))]);
  const flushed = store.flush();
  while (store.stats().flush?.running === 0) await nextTurn();
  await Promise.all([store.deleteStream('user'), flushed]);
  assert.equal(await holdsSecret(store, folder.path('objects')), true);
  const dir = folder.kill();
  const again = await folder.open({ dir });
  await again.compact();
  assert.equal(await holdsSecret(again, join(dir, 'objects')), false);
});
