/** An object store that does not delete: who hears of it, and what happens once it does. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test, type TestContext } from 'node:test';
import type { Coordinator } from '../../../src/coordinator/coordinator.ts';
import { MillraceError, type Store } from '../../../src/index.ts';
import { describeDirectory } from '../../../src/object/directory-object-store.ts';
import type { ObjectStore } from '../../../src/object/object-store.ts';
import { Collector } from '../../../src/deletion/garbage/collector.ts';
import { SmallDisk } from '../../support/small-disk.ts';
import { openIn } from '../../../src/store/open/open.ts';
import { coded, numbered, SMALL_WAL, StoreFolder } from '../../support/test-store.ts';

const DENIED = new MillraceError('ERR_MILLRACE_REFUSED', 'denied');

async function makeGarbage(store: Store): Promise<void> {
  const stream = await store.stream('s');
  await stream.append('one');
  await store.flush();
  await stream.trim(1);
}

/** A store with one object that is due, and whose deletions go to `broken.delete` while there is one. */
async function withGarbage(t: TestContext, broken: { delete: ObjectStore['delete'] | undefined }): Promise<Store> {
  const folder = new StoreFolder(t);
  const plain = describeDirectory(folder.path('..', 'objects'));
  const open = async (): Promise<ObjectStore> => {
    const objects = await plain.open();
    const remove = objects.delete.bind(objects);
    objects.delete = (...which) => (broken.delete ?? remove)(...which);
    return objects;
  };
  const store = await folder.open({ objects: { descriptor: plain.descriptor, open }, compaction: { deleteGrace: 0 } });
  await makeGarbage(store);
  return store;
}

const LEFT: Readonly<Record<string, readonly [ObjectStore['delete'], (error: unknown) => true]>> = {
  'never confirmed': [async () => [], coded('ERR_MILLRACE_UNAVAILABLE', '1 of 1', 'did not confirm', 'segments/')],
  denied: [
    async (keys, failed) => {
      for (const key of keys) failed?.(key, DENIED);
      return [];
    },
    coded('ERR_MILLRACE_REFUSED', '1 of 1 objects could not be deleted: denied'),
  ],
};

for (const [what, [remove, expected]] of Object.entries(LEFT)) {
  test(`keys that are ${what} are told by an event and by compact, until they are gone`, async (t) => {
    const broken: Parameters<typeof withGarbage>[1] = { delete: remove };
    const store = await withGarbage(t, broken);
    const heard = once(store, 'deletionFailed');
    expected((await store.compact()).deletionError);
    expected((await heard)[0]);
    broken.delete = undefined;
    assert.ok(!('deletionError' in (await store.compact())));
    assert.equal(store.stats().objects.deletingBytes, 0);
  });
}

test('a refusal of the whole request is an event too, and rejects compact', async (t) => {
  const store = await withGarbage(t, { delete: () => Promise.reject(DENIED) });
  const heard = once(store, 'deletionFailed');
  await assert.rejects(store.compact(), DENIED);
  assert.deepEqual(await heard, [DENIED]);
});

test('a file that cannot be removed is told by a round in the background, with the reason of the system', async (t) => {
  const machine = new SmallDisk(Infinity);
  const store = await openIn(machine.environment(), { dir: '/store', wal: SMALL_WAL, compaction: { deleteGrace: 0 } });
  t.after(() => store.close());
  const heard = once(store, 'deletionFailed');
  machine.disk.onCall = ({ operation, path }) =>
    operation === 'remove' && path.endsWith('.seg') ? { error: 'EIO' } : undefined;
  await makeGarbage(store);
  machine.time.advance(10_000);
  coded('ERR_MILLRACE_UNAVAILABLE', 'could not be deleted', 'EIO')((await heard)[0]);
});

/** `garbage` is due, oldest first, and always over the allowance. Keys that start with `locked` never go. */
function collectorOf(garbage: Set<string>): Collector {
  const coordinator = {
    objectsToDelete: async (limit: number) => [...garbage].slice(0, limit),
    confirmDeleted: async (keys: string[]) => keys.filter((key) => garbage.delete(key)).length,
    stats: async () => ({ now: 0, deletingBytes: garbage.size, objects: { deleting: 0 } }),
    streamRules: async () => ({ shortestDeadline: Infinity }),
  };
  const objects = { delete: async (keys: string[]) => keys.filter((key) => !key.startsWith('locked')) };
  return new Collector(coordinator as unknown as Coordinator, objects as unknown as ObjectStore, () => 0);
}

test('more objects that never go than fit in a step hold back no newer garbage, and stay reported', async () => {
  const locked = numbered(25, 'locked');
  const garbage = new Set([...locked, ...numbered(12, 'free')]);
  const collector = collectorOf(garbage);
  for (let step = 0; step < 4; step += 1) await collector.collect(10, false);
  assert.deepEqual([...garbage], locked);
  coded('ERR_MILLRACE_UNAVAILABLE', 'locked')(collector.undeleted);
});

test('a lasting failure is told once a round, and not at every commit that prompts a deletion', async () => {
  const collector = collectorOf(new Set(['locked']));
  let told = 0;
  collector.onFailure = () => (told += 1);
  for (let commit = 0; commit < 20; commit += 1) await collector.prompt();
  assert.equal(told, 1);
  await collector.collect(10, false);
  assert.equal(told, 2);
});
