/** The checks in front of a writer's object store and of its jobs. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { MillraceError } from '../../../src/errors/millrace-error.ts';
import { describeDirectory } from '../../../src/object/directory-object-store.ts';
import { type StoreEnvironment, systemEnvironment } from '../../../src/store/config/environment.ts';
import { lockStore } from '../../../src/store/directory/lock.ts';
import { openIn } from '../../../src/store/open/open.ts';
import { type DeletionRights, GuardedObjectStore } from '../../../src/store/ownership/guarded-objects.ts';
import { steered } from '../../support/steered-object-store.ts';
import { coded } from '../../support/test-store.ts';
import { assertWhole, fill, Site } from './ownership-site.ts';

const DOUBT = new MillraceError('ERR_MILLRACE_NOT_OWNER', 'another copy has claimed the location');
const OUTAGE = new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'HTTP 503');
const FENCED = coded('ERR_MILLRACE_WRITE_FAILED', 'deleted, moved or replaced');

function nonOwner(own: string): DeletionRights {
  return { beforeRemoval: async () => DOUBT, ownOf: async (keys) => keys.filter((key) => key === own) };
}

for (const doubt of [undefined, DOUBT]) {
  const who = doubt === undefined ? 'an owner' : 'a non-owner';
  test(`${who} whose lock is lost while the rights are looked up deletes nothing`, async (t) => {
    const site = new Site(t);
    mkdirSync(site.dir);
    const lock = await lockStore(site.dir);
    const inner = await describeDirectory(site.objects).open();
    await (await inner.create('own')).commit();
    const beforeRemoval = async () => {
      rmSync(site.path('LOCK'));
      return doubt;
    };
    const objects = new GuardedObjectStore(inner, { fence: lock.fence, rights: { ...nonOwner('own'), beforeRemoval } });
    await assert.rejects(
      objects.delete(['own']).finally(() => lock.release()),
      FENCED,
    );
    assert.deepEqual(site.files(), ['own']);
  });
}

test('a non-owner sweeps only its own abandoned uploads', async (t) => {
  const site = new Site(t);
  const inner = await describeDirectory(site.objects).open();
  for (const key of ['own', 'foreign']) await (await inner.create(key)).commit();
  for (const key of ['own', 'foreign']) writeFileSync(join(site.objects, `${key}.00.tmp`), '');
  const objects = new GuardedObjectStore(inner, { rights: nonOwner('own') });
  assert.equal(await objects.removeUnfinished(0, false, async () => true), 1);
  assert.deepEqual(site.files().sort(), ['foreign', 'foreign.00.tmp', 'own']);
});

test('a writer that has lost its lock sweeps nothing at its outside location', async (t) => {
  const site = new Site(t);
  const upload = join(site.objects, 'segments', 'next.seg.00.tmp');
  let loseLock = (): void => undefined;
  const store = await site.open({ objects: steered(site.objects, () => loseLock()) });
  await (await store.stream('s')).append('x');
  await store.flush();
  writeFileSync(upload, '');
  utimesSync(upload, 1, 1);
  loseLock = () => rmSync(site.path('LOCK'), { force: true });
  await store.removeOrphans().catch((error: unknown) => assert.ok(FENCED(error), String(error)));
  assert.ok(existsSync(upload));
  await store.close().catch((error: unknown) => assert.ok(FENCED(error), String(error)));
});

test('a rewrite is fenced, and preceded by a new claim, when it is the first job of a process', async (t) => {
  const site = new Site(t);
  await fill(site.open({ compaction: false }));
  const before = site.claims();
  const seen: unknown[] = [];
  const makePool: StoreEnvironment['makePool'] = (size) => {
    const pool = systemEnvironment.makePool(size);
    const rewrite = pool.rewrite.bind(pool);
    pool.rewrite = (job) => {
      seen.push({ isFenced: 'fence' in job.objects.options, isClaimed: site.claims()[0] !== before[0] });
      return rewrite(job);
    };
    return pool;
  };
  const store = await openIn({ ...systemEnvironment, makePool }, { dir: site.dir, objects: site.objects });
  await store.compact({ force: true }).finally(() => store.close());
  assert.deepEqual(seen, [{ isFenced: true, isClaimed: true }]);
});

test('a claim that an outage has failed is made again by the next attempt to flush', async (t) => {
  const site = new Site(t);
  let isDown = false;
  const objects = steered(site.objects, () => {
    if (isDown) throw OUTAGE;
  });
  const store = await site.open({ objects, compaction: false });
  isDown = true;
  await (await store.stream('s')).append('record 0');
  const failed = new Promise((resolve) => store.on('flushFailed', resolve));
  const flushed = store.flush();
  await failed;
  isDown = false;
  // Closing makes one more attempt, and no other.
  await Promise.all([flushed, store.close()]);
  assert.equal(site.claims().length, 1);
  await assertWhole(site.open(), 1);
});

test('an opening that cannot find out who owns the location removes nothing there', async (t) => {
  const site = new Site(t);
  await (await site.open()).close();
  const calls: string[] = [];
  const objects = steered(site.objects, (call) => {
    calls.push(call);
    if (call === 'list') throw OUTAGE;
  });
  await site.open({ objects });
  assert.deepEqual(new Set(calls), new Set(['list']));
});
