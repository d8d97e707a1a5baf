/** A store that cannot prove that it owns its object location: it runs, and deletes only what it has written. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, existsSync, linkSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test, type TestContext } from 'node:test';
import { systemClock } from '../../../src/base/clock.ts';
import { formatObjectKey } from '../../../src/coordinator/object-key.ts';
import { systemEnvironment } from '../../../src/store/config/environment.ts';
import { Collector } from '../../../src/deletion/garbage/collector.ts';
import { openIn } from '../../../src/store/open/open.ts';
import type { Coordinator } from '../../../src/coordinator/coordinator.ts';
import { MillraceError } from '../../../src/errors/millrace-error.ts';
import { MemoryObjectStore } from '../../../src/object/memory-object-store.ts';
import { SEGMENTS_PROBED_MAX } from '../../../src/store/ownership/foreign-segments.ts';
import { SINGLE_THREAD } from '../../support/single-thread.ts';
import { steered } from '../../support/steered-object-store.ts';
import { numbered, texts } from '../../support/test-store.ts';
import { assertNotOwner, assertWhole, deleteAll, fill, filled, NOT_OWNER, owns, Site } from './ownership-site.ts';
import type { Options } from './ownership-site.ts';

/** Also silences the warnings of stores that nobody listens to. */
function warningsOf(t: TestContext): unknown[] {
  const warnings: unknown[] = [];
  t.mock.method(process, 'emitWarning', (_message: string, options: unknown) => void warnings.push(options));
  return warnings;
}

async function unclaimed(t: TestContext): Promise<Site> {
  warningsOf(t);
  const site = await filled(t);
  site.unclaim();
  return site;
}

suite('a copy deletes all that it wrote, and nothing else', () => {
  const kinds: Readonly<Record<string, (site: Site) => Options>> = {
    'with a WAL': () => ({}),
    'with the default grace': () => ({ compaction: {} }),
    'without a WAL': () => ({ wal: false, diskless: { interval: 5 } }),
    'in a custom object store': (site) => ({ objects: steered(site.objects) }),
  };
  for (const [kind, optionsOf] of Object.entries(kinds)) {
    for (const hasClaims of [true, false]) {
      test(`${kind}, ${hasClaims ? 'with' : 'without'} claims, beside the running original`, async (t) => {
        warningsOf(t);
        // On a slow machine, the original's own round would sweep the unfinished object away.
        const site = new Site(t, {
          ...SINGLE_THREAD,
          timers: { ...SINGLE_THREAD.timers, every: () => () => undefined },
        });
        const options = optionsOf(site);
        await fill(site.open(options));
        if (!hasClaims) site.unclaim();
        const original = await site.open({ ...options, compaction: false });
        const stream = await original.stream('s');
        await stream.append('record 10');
        await original.flush();
        // The copy has the original's reserved keys, and knows nothing of what is then written under them.
        const dir = site.beside('copy');
        cpSync(site.dir, dir, { recursive: true, filter: (path) => !path.includes('LOCK') });
        for (const value of numbered(20, 'record ', 11)) await stream.append(value).then(() => original.flush());
        writeFileSync(join(site.objects, `${formatObjectKey(999, 1)}.00.tmp`), '');
        site.age();
        const before = site.files();
        await deleteAll(site.open({ ...options, dir }));
        assert.deepEqual(site.files(), before);
        assert.deepEqual(await texts(stream.read()), numbered(31));
        assert.equal(original.stats().ownership?.isOwner, hasClaims);
      });
    }
  }
});

test('a copy that compacts as it closes claims nothing', async (t) => {
  const site = await unclaimed(t);
  const before = site.segments();
  const clock = { ...systemClock, now: () => Date.now() + 3_600_000, monotonic: () => systemClock.monotonic() };
  await assertWhole(openIn({ ...systemEnvironment, clock }, { dir: site.copy(), objects: site.objects }));
  assert.deepEqual([site.segments().slice(0, -1), readdirSync(site.objects)], [before, ['segments']]);
  await assertWhole(site.open());
});

test('a directory that is restored in place appends, warns, and deletes everything after a takeover', async (t) => {
  const warnings = warningsOf(t);
  const site = await filled(t);
  renameSync(site.dir, site.beside('lost'));
  site.copy(site.beside('lost'), 'store');
  await fill(site.open());
  assert.deepEqual(warnings, [{ code: 'ERR_MILLRACE_NOT_OWNER' }]);
  await assertWhole(site.open(), 20);
  await deleteAll(site.open());
  assert.ok(await owns(site.open({ takeOver: true })));
  assert.deepEqual(site.segments(), []);
});

suite('what it wrote before a restart', () => {
  test('is still its own', async (t) => {
    const site = await unclaimed(t);
    const inherited = site.segments();
    for (let run = 0; run < 3; run += 1) await fill(site.open());
    await deleteAll(site.open());
    assert.deepEqual(site.segments(), inherited);
  });

  test("is not its copy's", async (t) => {
    const site = await unclaimed(t);
    await fill(site.open());
    await deleteAll(site.open({ dir: site.copy() }));
    await assertWhole(site.open(), 20);
  });

  test("is not its clone's, once the original has gone on", async (t) => {
    const site = await unclaimed(t);
    await fill(site.open());
    const clone = site.copy();
    rmSync(join(clone, 'STORE'));
    linkSync(site.path('STORE'), join(clone, 'STORE'));
    await fill(site.open());
    renameSync(site.dir, site.beside('original'));
    renameSync(clone, site.dir);
    await deleteAll(site.open());
    await assertWhole(site.open({ dir: site.beside('original') }), 30);
  });

  test('stays once a copy has taken over', async (t) => {
    const site = await unclaimed(t);
    await fill(site.open());
    const dir = site.copy();
    assert.ok(await owns(site.open({ dir, takeOver: true })));
    await deleteAll(site.open());
    await assertWhole(site.open({ dir }), 20);
  });

  test("is not taken for the original's, when the copy is refreshed in place", async (t) => {
    const site = await unclaimed(t);
    const dir = site.copy();
    await fill(site.open({ dir }));
    await fill(site.open());
    for (const folder of ['manifest', 'wal']) {
      rmSync(join(dir, folder), { recursive: true });
      cpSync(site.path(folder), join(dir, folder), { recursive: true });
    }
    await deleteAll(site.open({ dir }));
    await assertWhole(site.open(), 20);
  });

  test('stays if the note is corrupt', async (t) => {
    const site = await unclaimed(t);
    await fill(site.open());
    assert.ok(existsSync(site.path('WRITTEN')));
    writeFileSync(site.path('WRITTEN'), 'x'.repeat(1_000));
    const before = site.segments();
    await deleteAll(site.open());
    assert.deepEqual(site.segments(), before);
  });
});

test('a store that loses its objects while it runs reports kept garbage and its missed deadline', async (t) => {
  const site = await filled(t);
  let ahead = 0;
  const clock = { ...systemClock, now: () => Date.now() + ahead, monotonic: () => systemClock.monotonic() + ahead };
  const store = await openIn({ ...systemEnvironment, clock }, { dir: site.dir, objects: site.objects });
  t.after(() => store.close());
  store.on('deletionFailed', () => undefined);
  const bytes = store.stats().objects.committedBytes;
  const stream = await store.stream('s');
  await stream.configure({ deletionDeadline: 60_000 });
  await (await site.open({ dir: site.copy(), takeOver: true, compaction: false })).close();
  await stream.trim(10);
  ahead = 120_000;
  await store.compact();
  // The deletion that has found the takeover was refused. No other is tried.
  const unconfirmed = store.stats().housekeeping?.unconfirmed;
  const told = once(store, 'deletionFailed');
  assert.ok(NOT_OWNER((await store.compact()).deletionError));
  assert.ok(NOT_OWNER((await told)[0]));
  assert.match(store.metrics(), new RegExp(`^millrace_kept_bytes ${bytes}$`, 'm'));
  assert.ok(Number(/^millrace_deadline_overdue_seconds (.*)$/m.exec(store.metrics())?.[1]) >= 60);
  assert.equal((await store.verify()).overdueBytes, bytes);
  assert.equal(store.stats().housekeeping?.unconfirmed, unconfirmed);
  await store.close();
});

test('any amount of kept garbage holds back no other, hastens no round and is not listed at each commit', async () => {
  const garbage = Array.from({ length: 30_001 }, (_, index) => {
    return { key: formatObjectKey(index + 1, 0), bytes: 1, stateAt: 0, rewriteBy: index === 0 ? 1 : undefined };
  });
  let listings = 0;
  const coordinator = {
    stats: async () => ({ now: 0, objects: { deleting: garbage.length }, deletingBytes: garbage.length }),
    streamRules: async () => ({ shortestDeadline: Infinity }),
    listObjects: async () => ((listings += 1), garbage),
    objectsToDelete: async (limit: number) => garbage.slice(0, limit).map(({ key }) => key),
    confirmDeleted: async (keys: string[]) => assert.deepEqual(keys, [garbage.pop()?.key]),
  } as unknown as Coordinator;
  const doubt = new MillraceError('ERR_MILLRACE_NOT_OWNER', 'a copy');
  const restriction = { doubt, keptBelow: garbage.length, review: () => Promise.resolve() };
  const collector = new Collector(coordinator, new MemoryObjectStore(), () => 10, restriction);
  assert.equal(await collector.collect(1_000, false), 1);
  await collector.prompt();
  assert.deepEqual([listings, collector.deadline, collector.ownership.keptBytes], [1, Infinity, 30_000]);
});

suite('a store without streams', () => {
  test("owns a location that holds any number of other stores' segments", async (t) => {
    const site = await filled(t);
    const dir = site.beside('blank');
    await (await site.openPlain({ dir })).close();
    const [segment = ''] = site.segments();
    for (let copies = 1; copies <= SEGMENTS_PROBED_MAX; copies += 1)
      cpSync(join(site.objects, segment), join(site.objects, formatObjectKey(copies, 1)));
    let reads = 0;
    const objects = steered(site.objects, (call, key) => void (reads += Number(call === 'read' && /^seg/.test(key))));
    assert.deepEqual([await owns(site.open({ dir, objects })), reads], [true, SEGMENTS_PROBED_MAX]);
  });

  test('does not own one to which its original has written', async (t) => {
    const site = new Site(t);
    await (await site.open()).close();
    const dir = site.copy();
    rmSync(join(dir, 'OWNER'));
    await fill(site.open());
    site.unclaim();
    await assertNotOwner(site.open({ dir }));
  });
});
