/** Segments that leave the store's directory, volumes that are restored, and the option `requireOwner`. */
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, readFileSync, renameSync, rmSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test, type TestContext } from 'node:test';
import { MillraceError } from '../../../src/errors/millrace-error.ts';
import { open, type Store } from '../../../src/index.ts';
import { steered } from '../../support/steered-object-store.ts';
import { coded, listing } from '../../support/test-store.ts';
import { until } from '../../support/child-processes.ts';
import { assertNotOwner, assertWhole, deleteAll, fill, filled, owns, Site } from './ownership-site.ts';

/** File times advance in ticks of up to 10 ms. */
function nextTick(): Promise<void> {
  const later = Date.now() + 20;
  return until('the next tick', async () => Date.now() > later);
}

async function copiedOut(t: TestContext): Promise<Site> {
  t.mock.method(process, 'emitWarning', () => undefined);
  const site = new Site(t);
  await fill(site.openPlain());
  await nextTick();
  cpSync(site.path('objects'), site.objects, { recursive: true });
  return site;
}

suite('segments that were moved out of the directory', () => {
  const remove = (site: Site): void => rmSync(site.path('objects'), { recursive: true });
  const endings: Readonly<Record<string, (site: Site) => unknown>> = {
    'is still there': () => undefined,
    'is deleted': remove,
    'is emptied': (site) => {
      remove(site);
      mkdirSync(site.path('objects'));
    },
    'is a link to the new one': (site) => {
      remove(site);
      symlinkSync(site.objects, site.path('objects'));
    },
    'is deleted, and a version that made no claim has written since': async (site) => {
      remove(site);
      await fill(site.open());
      site.unclaim();
    },
  };
  for (const [ending, end] of Object.entries(endings)) {
    test(`are erased by the store, and not by a copy that comes first, if the old folder ${ending}`, async (t) => {
      const site = await copiedOut(t);
      await end(site);
      const before = site.segments();
      for (const preserveTimestamps of [true, false]) {
        const dir = site.beside(`copy-${preserveTimestamps}`);
        cpSync(site.dir, dir, { recursive: true, preserveTimestamps });
        await fill(site.open({ dir }));
        await deleteAll(site.open({ dir }));
        assert.deepEqual([site.segments(), site.claims()], [before, []]);
      }
      await deleteAll(site.open({ requireOwner: true }));
      assert.deepEqual(site.segments(), []);
    });
  }

  test('belong to a former copy that has written one of them', async (t) => {
    const site = await copiedOut(t);
    const dir = site.copy();
    await fill(site.openPlain({ dir }));
    cpSync(join(dir, 'objects'), site.objects, { recursive: true });
    await assertNotOwner(site.open());
    assert.ok(await owns(site.open({ dir })));
  });

  /** Leaves a block-level clone of a running store, which has flushed once more since, in the store's place. */
  async function cloneBeforeFlush(site: Site, opening: Promise<Store>): Promise<void> {
    const store = await opening;
    const stream = await store.stream('s');
    await stream.append('common');
    await store.flush();
    for (const name of ['manifest', 'wal']) site.copy(site.path(name), name);
    await stream.append('later');
    await store.close();
    for (const name of ['manifest', 'wal']) {
      rmSync(site.path(name), { recursive: true });
      renameSync(site.beside(name), site.path(name));
    }
  }

  test('are not claimed by a clone once the original has used a key that both have reserved', async (t) => {
    const site = await copiedOut(t);
    await cloneBeforeFlush(site, site.open({ compaction: false }));
    site.unclaim();
    const before = site.segments();
    await deleteAll(site.open());
    await assertNotOwner(site.open());
    assert.deepEqual(site.segments(), before);
  });

  test('may include one that a crash left uncommitted', async (t) => {
    const site = await copiedOut(t);
    await cloneBeforeFlush(site, site.openPlain({ compaction: false }));
    cpSync(site.path('objects'), site.objects, { recursive: true });
    assert.ok(await owns(site.open()));
  });

  test('are not claimed by a mirror whose `STORE` is older than they are', async (t) => {
    const site = new Site(t);
    const dir = site.beside('mirror');
    await (await site.openPlain()).close();
    cpSync(site.dir, dir, { recursive: true });
    await fill(site.openPlain());
    await nextTick();
    cpSync(site.dir, dir, { recursive: true, filter: (path) => path !== site.path('STORE') });
    cpSync(site.path('objects'), site.objects, { recursive: true });
    await assertNotOwner(site.open({ dir }));
    await deleteAll(site.open({ dir }));
    await assertNotOwner(site.open({ dir }));
    assert.ok(await owns(site.open()));
  });

  test('are not claimed by a directory that the location knows to be younger than they are', async (t) => {
    const site = await copiedOut(t);
    for (const key of site.segments()) utimesSync(join(site.objects, key), 1, 1);
    await assertNotOwner(site.open());
  });
});

suite('a directory and its objects that are restored at their paths', () => {
  function restoreInPlace(site: Site, from: string = site.beside('lost')): void {
    renameSync(site.dir, site.beside('lost'));
    renameSync(site.objects, site.beside('lost-tier'));
    site.copy(from, 'store');
    site.copy(site.beside('lost-tier'), 'tier');
  }

  test('are owned by that directory, and not by a copy of it that comes first', async (t) => {
    const site = await filled(t);
    restoreInPlace(site);
    await deleteAll(site.open({ dir: site.copy() }));
    await assertWhole(site.open());
    await deleteAll(site.open());
    assert.deepEqual(site.segments(), []);
    await assertWhole(site.open({ dir: site.beside('lost'), objects: site.beside('lost-tier') }));
  });

  test('are owned after one idle open has completed a claim of 0.3.0', async (t) => {
    const site = await filled(t);
    const older = readFileSync(site.path('OWNER'), 'utf8').replace(/,"beside":"\w+"/, '');
    const { key } = JSON.parse(older) as { key: string };
    for (const path of [site.path('OWNER'), join(site.objects, key)]) writeFileSync(path, older);
    await (await site.open()).close();
    const completed = listing(site.objects);
    await (await site.open()).close();
    assert.deepEqual(listing(site.objects), completed);
    restoreInPlace(site);
    assert.ok(await owns(site.open()));
  });

  test('need a takeover if the directory is older than the objects', async (t) => {
    const site = await filled(t);
    const older = site.copy();
    await fill(site.open());
    restoreInPlace(site, older);
    await assertNotOwner(site.open());
  });
});

suite('requireOwner', () => {
  const requireOwner = true;

  test('refuses a copy before it changes the location, unless it only reads or takes over', async (t) => {
    const site = new Site(t);
    await fill(site.open({ requireOwner }));
    const [dir, before] = [site.copy(), listing(site.objects)];
    const refusal = {
      code: 'ERR_MILLRACE_NOT_OWNER',
      message: /does not own its objects/,
      details: { directory: dir },
    };
    await assert.rejects(site.open({ dir, requireOwner }), refusal);
    assert.deepEqual(listing(site.objects), before);
    await assertNotOwner(site.open({ dir, requireOwner: false }));
    await assertWhole(site.open({ dir, requireOwner, readOnly: true }));
    await assertWhole(site.open({ dir, requireOwner, takeOver: true }));
    await assert.rejects(site.open({ requireOwner }), coded('ERR_MILLRACE_NOT_OWNER'));
    await assert.rejects(site.open({ requireOwner: 1 as never }), coded('ERR_MILLRACE_INVALID_ARGUMENT'));
  });

  test('is never ignored in the second argument', async (t) => {
    const site = await filled(t);
    const [dir, { objects }] = [site.copy(), site];
    const refused = (opening: Promise<Store>): Promise<void> =>
      assert.rejects(
        opening.then((store) => store.close()),
        coded('ERR_MILLRACE_INVALID_ARGUMENT'),
      );
    await refused(open(dir, { objects, requireOwner: 'true' as never }));
    rmSync(join(dir, 'objects'), { recursive: true, force: true });
    symlinkSync(objects, join(dir, 'objects'));
    await refused(open(dir, { requireOwner, cacheBytes: -1, maxRecordBytes: -1 }));
  });

  test('lets only the recorded owner open while claims cannot be listed for an outage', async (t) => {
    const site = await filled(t);
    const objects = steered(site.objects, (_call, key) => {
      if (key.startsWith('owners/')) throw new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'HTTP 503');
    });
    await assert.rejects(site.open({ dir: site.copy(), objects, requireOwner }), coded('ERR_MILLRACE_UNAVAILABLE'));
    await assertWhole(site.open({ objects, requireOwner }));
  });
});
