/** Copies of a store's directory that share the location of its objects. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { chmodSync, cpSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { systemTimers } from '../../../src/base/timers.ts';
import { MillraceError } from '../../../src/errors/millrace-error.ts';
import { restore } from '../../../src/index.ts';
import { systemEnvironment } from '../../../src/store/config/environment.ts';
import { openIn } from '../../../src/store/open/open.ts';
import { copyGolden, filesBelow } from '../../golden/fixtures.ts';
import { type Steer, steered } from '../../support/steered-object-store.ts';
import { coded, numbered } from '../../support/test-store.ts';
import { assertNotOwner, assertWhole, deleteAll, fill, filled, NOT_OWNER, owns, Site } from './ownership-site.ts';

const OUTAGE = new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'HTTP 503');
const DENIED = new MillraceError('ERR_MILLRACE_REFUSED', 'AccessDenied');

const down: Steer = () => {
  throw OUTAGE;
};

suite('a copy on the same location is not the owner', () => {
  test('`objects/` as a link, where an upload of the original is under way', async (t) => {
    const site = new Site(t);
    await fill(site.openPlain());
    renameSync(site.path('objects'), site.objects);
    symlinkSync(site.objects, site.path('objects'));
    await assertWhole(site.openPlain({ takeOver: true }));
    const upload = join(site.objects, 'segments', 'next.seg.00.tmp');
    writeFileSync(upload, '');
    await assertNotOwner(site.openPlain({ dir: site.copy() }));
    assert.ok(existsSync(upload));
    await assertWhole(site.openPlain());
  });

  test('under another name for the location', async (t) => {
    const site = await filled(t);
    const dir = site.copy();
    symlinkSync(site.parent, site.beside('link'));
    await assertNotOwner(site.open({ dir, objects: site.beside('link/tier') }));
    await assertNotOwner(site.open({ dir, objects: steered(site.objects, undefined, { timeout: 5 }) }));
  });

  test('in the place of the original, and without `OWNER`', async (t) => {
    const site = await filled(t);
    renameSync(site.dir, site.beside('moved'));
    site.copy(site.beside('moved'), 'store');
    rmSync(site.path('OWNER'));
    await assertNotOwner(site.open());
    await assertWhole(site.open({ dir: site.beside('moved') }));
  });

  test('pointed at the `objects/` of a self-contained original, until it takes over', async (t) => {
    const site = new Site(t);
    await fill(site.openPlain());
    const copy = { dir: site.copy(), objects: site.path('objects') };
    await assertNotOwner(site.open(copy));
    await assertWhole(site.open({ ...copy, takeOver: true }));
    await assertNotOwner(site.openPlain());
  });

  test('a snapshot with the same inodes, once the store has written since', async (t) => {
    const site = await filled(t);
    const snapshot = readFileSync(site.path('OWNER'));
    await fill(site.open());
    writeFileSync(site.path('OWNER'), snapshot);
    await assertNotOwner(site.open(), 'snapshot');
    await assertWhole(site.open({ takeOver: true }), 20);
  });

  test('of a store from before claims, and neither is the original', async (t) => {
    const site = new Site(t);
    copyGolden('clean', site.dir);
    renameSync(site.path('objects'), site.objects);
    const dir = site.copy();
    for (const options of [{}, { dir }, {}]) await assertNotOwner(site.open(options));
    assert.deepEqual([site.claims(), existsSync(site.path('OWNER'))], [[], false]);
  });

  test('where the location was restored in place, which its owner then claims anew', async (t) => {
    const site = await filled(t);
    renameSync(site.objects, site.beside('lost'));
    site.copy(site.beside('lost'), 'tier');
    await deleteAll(site.open({ dir: site.copy() }));
    assert.ok(await owns(site.open()));
    await assertWhole(site.open());
  });

  test('of a claim of format version 5', async (t) => {
    const site = new Site(t);
    copyGolden('claimed', site.dir, 5);
    const { location } = JSON.parse(readFileSync(site.path('OWNER'), 'utf8')) as { location: { stamp: number } };
    rmSync(site.path('OWNER'));
    renameSync(site.path('objects'), site.objects);
    // The stamp is what a custom store has to go by.
    const objects = steered(site.objects);
    const inner = await objects.open();
    const list = inner.list.bind(inner);
    inner.list = async function* stamped(prefix) {
      for await (const entry of list(prefix)) yield { ...entry, modifiedAt: location.stamp };
    };
    await assertNotOwner(site.open({ wal: false, objects: { ...objects, open: async () => inner } }), 'another copy');
  });
});

suite('no takeover is needed', () => {
  test('after a rename of the directory and of the location, or a change of permissions', async (t) => {
    const site = await filled(t);
    const moved = { dir: site.beside('moved'), objects: site.beside('moved-tier') };
    renameSync(site.dir, moved.dir);
    renameSync(site.objects, moved.objects);
    chmodSync(join(moved.dir, 'STORE'), 0o600);
    await assertNotOwner(site.open({ ...moved, dir: site.copy(moved.dir) }));
    await fill(site.open(moved));
    assert.ok(await owns(site.open(moved)));
    await assertWhole(site.open(moved), 20);
  });

  test('for a copy of a self-contained store, which claims nothing', async (t) => {
    const site = new Site(t);
    await fill(site.openPlain());
    await fill(site.openPlain({ dir: site.copy() }));
    assert.deepEqual(
      filesBelow(site.dir).filter((name) => /owner/i.test(name)),
      [],
    );
    await assertWhole(site.openPlain());
  });

  test('for a copy with a copy of the objects, which it then owns', async (t) => {
    const site = await filled(t);
    const copy = { dir: site.copy(), objects: site.copy(site.objects, 'copied-tier') };
    await fill(site.open(copy));
    await assertNotOwner(site.open({ objects: copy.objects }));
    assert.ok(await owns(site.open(copy)));
    await assertWhole(site.open(copy), 20);
    await assertWhole(site.open());
  });

  test('for a copy with a copy of the objects in a custom store', async (t) => {
    const site = new Site(t);
    await fill(site.open({ objects: steered(site.objects) }));
    const root = site.copy(site.objects, 'copied-tier');
    for (const key of filesBelow(root)) utimesSync(join(root, key), 1, 1);
    assert.ok(await owns(site.open({ dir: site.copy(), objects: steered(root) })));
  });

  test('after the segments have moved, and moved back', async (t) => {
    const site = await filled(t);
    const objects = site.copy(site.objects, 'other-tier');
    await fill(site.open({ objects }));
    cpSync(objects, site.objects, { recursive: true });
    assert.ok(await owns(site.open()));
    await assertWhole(site.open(), 20);
  });

  test('for a restore with the same id, though a claim was left; its copy owns nothing', async (t) => {
    const site = await filled(t);
    const store = await site.open();
    await store.backup(site.beside('backup'));
    await store.close();
    rmSync(join(site.objects, 'segments'), { recursive: true });
    const dir = site.beside('restored');
    await restore(site.beside('backup'), { dir, objects: site.objects, sameStore: true });
    await assertNotOwner(site.open({ dir: site.copy(dir) }));
    await assertWhole(site.open({ dir }));
    await assertNotOwner(site.open());
  });

  test('for several stores at one location, whose claims are no orphans', async (t) => {
    const site = new Site(t);
    const other = await site.open({ dir: site.beside('other') });
    await fill(site.open());
    await fill(Promise.resolve(other));
    const store = await site.open();
    const { objects, young, orphans } = await store.removeOrphans();
    const segments = filesBelow(join(site.objects, 'segments')).length;
    assert.deepEqual([objects, young, orphans], [segments, segments - (await store.objects()).length, 0]);
    assert.equal(site.claims().length, 2);
  });

  test('where `OWNER` cannot be written', async (t) => {
    const site = await filled(t);
    mkdirSync(site.path('OWNER.tmp'));
    await fill(site.open());
    assert.ok(await owns(site.open()));
    await assertWhole(site.open(), 20);
  });
});

suite('a location that keeps no claims', () => {
  const kinds: Readonly<Record<string, Steer>> = {
    'a bucket that denies them': (call, key) => {
      if (call === 'create' && key.startsWith('owners/')) throw DENIED;
    },
    'a bucket that denies listing': (call) => {
      if (call === 'list') throw DENIED;
    },
    'a custom store that accepts only segments': (call, key) => {
      if (call === 'create' && !key.startsWith('segments/')) throw new Error('not a segment');
    },
    'a custom store that cannot list': (call) => {
      // The simulated fault: a user's object store whose `list` throws an uncoded error.
      if (call === 'list') throw new Error('this store cannot list');
    },
  };
  for (const [kind, steer] of Object.entries(kinds)) {
    test(`${kind}: the store deletes, and moves by a takeover`, async (t) => {
      const site = new Site(t);
      const objects = steered(site.objects, steer);
      await fill(site.open({ objects }));
      const store = await site.open({ objects });
      await store.compact({ force: true });
      await store.close();
      assert.equal(filesBelow(join(site.objects, 'segments')).length, 1);
      const dir = site.copy();
      await assertNotOwner(site.open({ objects, dir }));
      await assertWhole(site.open({ objects, dir, takeOver: true }));
      assert.ok(await owns(site.open({ objects, dir })));
    });
  }

  test('is not assumed of one that has a claim', async (t) => {
    const site = await filled(t);
    for (const failing of ['create', 'list']) {
      const objects = steered(site.objects, (call) => {
        if (call === failing) throw new Error('reset');
      });
      await assert.rejects(site.open({ objects, dir: site.copy(site.dir, failing), takeOver: true }), /reset/);
    }
    await assertWhole(site.open());
  });

  test('is named as the cause when it refuses a listing', async (t) => {
    const site = await filled(t);
    const objects = steered(site.objects, (call) => {
      if (call === 'list') throw DENIED;
    });
    const store = await site.open({ objects, dir: site.copy() });
    const { deletionError } = await store.compact({ force: true });
    assert.ok(deletionError?.message.includes(`was refused, so correct that first (${DENIED.message})`));
  });

  test('takes a restore, where only segments may be listed', async (t) => {
    const site = await filled(t);
    await (await site.open()).backup(site.beside('backup'));
    const objects = steered(site.beside('bucket'), (call, key) => {
      if (call === 'list' && key !== 'segments/') throw DENIED;
    });
    const restored = { dir: site.beside('restored'), objects };
    await restore(site.beside('backup'), restored);
    assert.ok(await owns(site.open(restored)));
    await assertWhole(site.open(restored));
  });
});

suite('claiming', () => {
  test('that failed at open is made up for before a deletion', async (t) => {
    const site = await filled(t);
    rmSync(join(site.objects, 'owners'), { recursive: true });
    let isFailing = true;
    const objects = steered(site.objects, (call) => {
      if (isFailing && call === 'create') throw new Error('reset');
    });
    const original = await site.open({ objects });
    isFailing = false;
    await original.compact({ force: true });
    await original.close();
    assert.equal(site.claims().length, 1);
    await assertWhole(site.open());
  });

  test('holds up no deletion where the location is too full for it', async (t) => {
    const site = await filled(t);
    rmSync(join(site.objects, 'owners'), { recursive: true });
    const store = await site.open({
      objects: steered(site.objects, (...call) => (call[0] === 'create' ? down(...call) : undefined)),
    });
    await (await store.stream('s')).trim(10);
    await store.close();
    assert.deepEqual(filesBelow(site.objects), []);
  });

  test('leaves no temporary file where another process has made the anchor first', async (t) => {
    const site = new Site(t);
    const objects = steered(site.objects, (call, key) => {
      if (call !== 'create' || !key.endsWith('/anchor')) return;
      mkdirSync(join(site.objects, key, '..'), { recursive: true });
      writeFileSync(join(site.objects, key), '');
    });
    await fill(site.open({ objects }));
    assert.equal(site.claims().length, 1);
    assert.equal(filesBelow(join(site.objects, 'owners')).length, 2);
  });

  test('works through a link that option `objects` names', async (t) => {
    const site = new Site(t);
    mkdirSync(site.beside('volume'));
    symlinkSync(site.beside('volume'), site.objects);
    await fill(site.open());
    await assertNotOwner(site.open({ dir: site.copy(), objects: site.beside('volume') }));
    await assertWhole(site.open());
  });

  test('a new store only lists the location, and its copy owns nothing before any claim is there', async (t) => {
    const site = new Site(t);
    const calls: string[] = [];
    const store = await site.open({ objects: steered(site.objects, (call) => void calls.push(call)) });
    assert.deepEqual(calls, ['list']);
    await store.close();
    const dir = site.copy();
    await assertNotOwner(site.open({ dir, objects: steered(site.objects) }));
    await fill(site.open());
  });

  test('opening a claimed store takes one request', async (t) => {
    const site = await filled(t);
    const calls: string[] = [];
    const count: Steer = (call, key) => {
      if (key.startsWith('owners/')) calls.push(call);
    };
    await site.open({ objects: steered(site.objects, count) });
    assert.deepEqual(calls, ['list']);
  });

  test('opening does not outwait a location that is silent, and deletes nothing there', async (t) => {
    const site = new Site(t);
    await (await site.open()).close();
    const calls: string[] = [];
    let answer = (): void => undefined;
    const silence = new Promise<void>((resolve) => (answer = resolve));
    const objects = steered(site.objects, (call) => (calls.push(call), silence));
    const timers = { ...systemTimers, after: (_delay: number, action: () => void) => systemTimers.after(1, action) };
    const release = timers.hold();
    const store = await openIn({ ...systemEnvironment, timers }, { dir: site.dir, objects }).finally(release);
    const seen = [...calls];
    answer();
    await store.close();
    assert.deepEqual(seen, ['list']);
  });

  test('a copy that was opened in an outage finds out before it claims or deletes', async (t) => {
    const site = new Site(t);
    await (await site.open()).close();
    const dir = site.copy();
    rmSync(join(dir, 'OWNER'));
    await fill(site.open());
    site.age();
    const before = site.files();
    let isDown = true;
    const copy = await site.open({
      dir,
      objects: steered(site.objects, (...call) => (isDown ? down(...call) : undefined)),
    });
    isDown = false;
    await deleteAll(Promise.resolve(copy));
    assert.deepEqual(
      site.files().filter((key) => before.includes(key) || key.startsWith('owners/')),
      before,
    );
  });

  for (const takeOver of [false, true]) {
    test(`an outage from any step of a ${takeOver ? 'takeover' : 'first claim'} on leaves one owner`, async (t) => {
      const site = await filled(t);
      for (let isComplete = false, failAt = 0; !isComplete; failAt += 1) {
        if (!takeOver) rmSync(join(site.objects, 'owners'), { recursive: true });
        const dir = site.copy(site.dir, `copy-${failAt}`);
        let steps = 0;
        const objects = steered(site.objects, (_call, key) => {
          if (key.startsWith('owners/') && steps++ >= failAt) throw OUTAGE;
        });
        const opening = site.open(takeOver ? { objects, dir, takeOver } : { objects });
        const store = await (takeOver ? opening.catch((error: unknown) => assert.equal(error, OUTAGE)) : opening);
        isComplete = steps <= failAt;
        await store?.close();
        if (await owns(site.open())) await assertNotOwner(site.open({ dir }));
        else {
          assert.ok(takeOver, `lost after ${failAt} steps`);
          assert.ok(await owns(site.open({ dir })));
          await assertWhole(site.open({ dir }));
          await assertWhole(site.open({ takeOver }));
        }
      }
    });
  }

  test('a corrupt claim needs a takeover, and a newer one is refused by name', async (t) => {
    const site = await filled(t);
    const claim = join(site.objects, site.claims()[0] ?? '');
    rmSync(site.path('OWNER'));
    writeFileSync(claim, '{"version":2}');
    await assert.rejects(site.open(), coded('ERR_MILLRACE_FORMAT_TOO_NEW', 'upgrade'));
    for (const text of ['', 'null', '{"version":1,']) {
      writeFileSync(claim, text);
      await assertNotOwner(site.open(), 'corrupt');
    }
    await assertWhole(site.open({ takeOver: true }));
  });
});

suite('a takeover', () => {
  test('is needed once, and leaves one owner', async (t) => {
    const site = await filled(t);
    const dir = site.copy();
    await assert.rejects(site.open({ dir, takeOver: true, readOnly: true }), coded('ERR_MILLRACE_INVALID_ARGUMENT'));
    await (await site.open({ dir, takeOver: true })).close();
    await assertNotOwner(site.open());
    await fill(site.open({ dir }));
    assert.ok(await owns(site.open({ dir })));
    await assertWhole(site.open({ dir }), 20);
    assert.equal(site.claims().length, 1);
  });

  test('by a copy whose segments the original has replaced needs `salvage`', async (t) => {
    const site = await filled(t);
    const dir = site.copy();
    const store = await site.open();
    await (await store.stream('s')).trim(5);
    await store.close();
    await assert.rejects(site.open({ dir, takeOver: true }), coded('ERR_MILLRACE_OBJECT_NOT_FOUND', 'copy the store'));
    await (await site.open()).close();
    await site.open({ dir, takeOver: true, salvage: true });
    await assertNotOwner(site.open());
  });

  test('stops a former owner that still runs from deleting', async (t) => {
    const site = new Site(t);
    const former = await site.open({ compaction: false });
    const stream = await former.stream('s');
    await stream.appendMany(numbered(10));
    await former.flush();
    const dir = site.copy();
    await (await site.open({ dir, takeOver: true })).close();
    const upload = join(site.objects, 'segments', 'next.seg.00.tmp');
    writeFileSync(upload, '');
    utimesSync(upload, 1, 1);
    const told = once(former, 'deletionFailed');
    assert.match((await former.removeOrphans()).unfinishedSkipped ?? '', /takeOver/);
    assert.ok(NOT_OWNER((await told)[0]));
    await deleteAll(Promise.resolve(former));
    assert.ok(existsSync(upload));
    await assertWhole(site.open({ dir }));
  });

  test('keeps the collector of a former owner from the segments that it has merged', async (t) => {
    const site = await filled(t);
    const former = await site.open();
    const stream = await former.stream('s');
    await stream.appendMany(numbered(5, 'record ', 10));
    await former.flush();
    const dir = site.copy();
    await (await site.open({ dir, takeOver: true, compaction: false })).close();
    assert.ok(NOT_OWNER((await former.compact({ force: true })).deletionError));
    await former.close();
    await assertWhole(site.open({ dir }), 15);
  });

  test('wins against a claim that the former owner renews at the same time', async (t) => {
    const site = await filled(t);
    const dir = site.copy();
    const objects = steered(site.objects, async (call) => {
      if (call === 'create') await (await site.open({ dir, takeOver: true, compaction: false })).close();
    });
    await deleteAll(site.open({ objects }));
    assert.ok(await owns(site.open({ dir })));
    await assertWhole(site.open({ dir }));
  });
});
