/** Feeds in stores without a WAL. Timers that repeat fire only when a test says so. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test, type TestContext } from 'node:test';
import { type Feed, MillraceError, type OpenOptions, restore, type Store } from '../../src/index.ts';
import { systemEnvironment } from '../../src/store/config/environment.ts';
import { JOURNAL_DUE } from '../../src/feeds/index/journal-moves.ts';
import { commitRuns, makeStream, sampleRun } from '../../src/testing/coordinator/samples.ts';
import { type Coordinator, openMemoryCoordinator } from '../../src/testing/index.ts';
import { until } from '../support/child-processes.ts';
import { type Steer, steered } from '../support/steered-object-store.ts';
import { coded, collect, StoreFolder, texts } from '../support/test-store.ts';

const DISKLESS = { wal: false, diskless: { interval: 1 }, compaction: false } as const;
const OUTAGE = new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'no answer');
const [REFRESH, MOVE, CLOSING] = [100, 10_000, 2_000];

function ticking(t: TestContext) {
  const repeating = new Set<readonly [number, () => void]>();
  const every = (...timer: [number, () => void]) => {
    repeating.add(timer);
    return () => void repeating.delete(timer);
  };
  // On a slow machine, closing would give up on its last move.
  const after = (wait: number, action: () => void) =>
    wait === CLOSING ? () => undefined : systemEnvironment.timers.after(wait, action);
  const folder = new StoreFolder(t, { ...systemEnvironment, timers: { ...systemEnvironment.timers, every, after } });
  const tick = (interval: number): void => {
    for (const [own, action] of repeating) if (own === interval) action();
  };
  return { folder, tick };
}

/** Stores that share a coordinator. The feed's index is stream 1. */
async function shared(t: TestContext) {
  const { folder, tick } = ticking(t);
  const { coordinator } = await openMemoryCoordinator();
  Object.assign(coordinator, { close: async () => undefined, identity: async () => ({ database: 'one' }) });
  const open = (steer?: Steer, location = 'objects', more: Partial<OpenOptions> = {}): Promise<Store> => {
    const objects = steered(join(folder.parent, location), steer);
    return folder.open({ ...DISKLESS, objects, coordinator: { open: async () => coordinator }, ...more });
  };
  const store = await open();
  const feed = await store.feed('f', { prefix: 'a' });
  await append(store, 'a1', 'b', 'a2');
  const pages = async (): Promise<number> => (await coordinator.journalSizes())[0]?.pages ?? 0;
  return { coordinator, open, store, feed, tick, pages };
}

/** Each record's value is the name of its stream. */
async function append(store: Store, ...names: string[]): Promise<void> {
  for (const name of names) await (await store.stream(name)).append(name);
}

async function listed(feed: Feed): Promise<string> {
  return (await collect(feed.read())).map(({ position, value }) => `${position}:${String(value)}`).join(' ');
}

/** Adds commits of `runs` records each to the journal. Their streams are then deleted, so no segment is needed. */
async function inflate(coordinator: Coordinator, commits: number, runs = 1): Promise<void> {
  const ids = [await makeStream(coordinator, 'ax'), await makeStream(coordinator, 'ay')];
  const placed = Array.from({ length: runs }, (_, index) => sampleRun(ids[index % 2]!, 0, 1));
  await Promise.all(Array.from({ length: commits }, () => commitRuns(coordinator, placed, { relative: true })));
  for (const id of ids) await coordinator.deleteStream(id);
}

function atSegment(when: Parameters<Steer>[0], action: () => unknown): Steer {
  return async (call, key) => {
    if (call === when && key.startsWith('segments/')) await action();
  };
}

suite('a feed without a WAL', () => {
  test('keeps its positions through moves, merges, a kill and a restore', async (t) => {
    const { folder } = ticking(t);
    const store = await folder.open(DISKLESS);
    await append(store, 'a1', 'a2', 'a1');
    const feed = await store.feed('f', { prefix: 'a' });
    for (const name of ['a3', 'a1']) {
      await append(store, name, 'b');
      await store.compact({ force: true });
    }
    assert.ok((await feed.info()).storedBytes > 0);
    await append(store, 'a2');
    await feed.storeOffset('r', 5, { durable: true });
    const [backup, dir] = [join(folder.parent, 'backup'), join(folder.parent, 'restored')];
    const { streams, records } = await store.backup(backup);
    assert.deepEqual([streams, records], [4, 8]);
    await restore(backup, dir);
    for (const copy of [
      await folder.open({ ...DISKLESS, dir: folder.kill() }),
      await folder.open({ ...DISKLESS, dir }),
    ]) {
      await append(copy, 'a4');
      assert.equal(await listed(await copy.feed('f')), '0:a1 1:a1 2:a2 3:a3 4:a1 5:a2 6:a4');
      assert.deepEqual(await (await copy.feed('f')).offsets(), [{ reference: 'r', offset: 5, lag: 1 }]);
      assert.deepEqual((await copy.verify()).problems, []);
    }
  });

  test('takes consumer positions up to the end of the journal', async (t) => {
    const { store, feed, open } = await shared(t);
    await feed.storeOffset('alone', 0, { durable: true });
    await store.batch().storeOffset(feed, 'batched', 1).commit();
    const refusal = await feed.storeOffset('r', 2).catch((error: unknown) => error);
    coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE')(refusal);
    await assert.rejects(store.batch().storeOffset(feed, 'r', 2).commit(), {
      details: (refusal as MillraceError).details,
    });
    const seen = await (await open(undefined, 'objects', { readOnly: true })).feed('f');
    assert.deepEqual(
      (await seen.offsets()).map(({ lag }) => lag),
      [1, 0],
    );
  });

  test('wakes followers for own commits without a timer, and for those of others at the next look', async (t) => {
    const { store, feed, open, tick } = await shared(t);
    const other = await open();
    const followers = [1, 2, 3].map(() => feed.read({ from: 2, follow: true }));
    const next = () =>
      Promise.all(followers.map(async (records) => ((await records.next()).value as { stream: string }).stream));
    assert.deepEqual((await Promise.all([next(), append(store, 'a3')]))[0], ['a3', 'a3', 'a3']);
    const waiting = next();
    await append(other, 'b');
    await append(other, 'a4');
    tick(REFRESH);
    assert.deepEqual(await waiting, ['a4', 'a4', 'a4']);
    const ended = assert.rejects(next(), coded('ERR_MILLRACE_STREAM_NOT_FOUND'));
    await other.deleteFeed('f');
    tick(REFRESH);
    await ended;
  });

  for (const options of [DISKLESS, {}]) {
    test(`is followed read-only, of a writer ${options === DISKLESS ? 'without' : 'with'} a WAL`, async (t) => {
      const { folder, tick } = ticking(t);
      const store = await folder.open(options);
      await store.feed('f', { prefix: 'a' });
      const reader = await folder.open({ readOnly: true });
      const feed = await reader.feed('f');
      const read = texts(feed.read({ follow: true, limit: 2 }));
      const ended = assert.rejects(collect(feed.read({ follow: true })), coded('ERR_MILLRACE_CLOSED'));
      await append(store, 'a2', 'a1');
      await store.flush();
      tick(REFRESH);
      assert.deepEqual(await read, ['a2', 'a1']);
      await reader.close();
      await ended;
    });
  }

  test('has no gap when a move comes before every question of a reader', async (t) => {
    const { store, open, coordinator } = await shared(t);
    await store.compact();
    const more = ['a3', 'a4'];
    const feedJournal: typeof coordinator.feedJournal = async (...question) => {
      await append(store, ...more.splice(0, 1));
      await store.compact();
      return coordinator.feedJournal(...question);
    };
    const overtaken = { open: async () => ({ ...coordinator, feedJournal }) };
    const feed = await (await open(undefined, 'objects', { coordinator: overtaken })).feed('f');
    assert.deepEqual(await texts(feed.read({ follow: true, limit: 4 })), ['a1', 'a2', 'a3', 'a4']);
  });

  test('keeps a directory that has lost its identity from being taken for a new one', async (t) => {
    const { folder } = ticking(t);
    const store = await folder.open(DISKLESS);
    await store.feed('f', { prefix: 'a' });
    await store.close();
    rmSync(folder.path('STORE'));
    await assert.rejects(folder.open(DISKLESS), /STORE/);
  });
});

suite('the move of a journal', () => {
  test('comes with its size, on a timer or at close, although compaction is off and paused', async (t) => {
    const { store, open, coordinator, tick, pages } = await shared(t);
    await store.setCompactionPaused(true);
    await inflate(coordinator, JOURNAL_DUE.pages - 3);
    await (await open()).close();
    assert.equal(await pages(), JOURNAL_DUE.pages - 1);
    await append(store, 'a3');
    tick(MOVE);
    await until('the move', async () => (await pages()) === 0);
    await inflate(coordinator, JOURNAL_DUE.pages);
    await store.close();
    assert.equal(await pages(), 0);
    assert.equal(await listed(await (await open()).feed('f')), '0:a1 1:a2 1023:a3');
  });

  test('takes a large one in steps, and fills the pages', async (t) => {
    const { store, feed, coordinator, tick } = await shared(t);
    await inflate(coordinator, 100, 1_024);
    await append(store, 'a3');
    tick(MOVE);
    const moved = async () => (await coordinator.findRuns(1, 0, { maxRuns: 9, maxBytes: Infinity })).runs;
    await until('two steps', async () => (await moved()).length === 2);
    for (const { records, firstOffset, nextOffset, userBytes } of await moved()) {
      assert.equal(records, Math.ceil((nextOffset - firstOffset) / 64));
      assert.ok(userBytes < 1.1 * JOURNAL_DUE.bytes);
    }
    assert.equal(await listed(feed), '0:a1 1:a2 102402:a3');
  });

  test('that another process overtakes leaves only garbage', async (t) => {
    const { store, feed, open, coordinator } = await shared(t);
    const overtake = () => append(store, 'a3').then(() => store.compact());
    let lost = '';
    const slow = await open(async (call, key) => {
      if (call !== 'committed' || !key.startsWith('segments/')) return;
      lost = key;
      await overtake();
    });
    await slow.compact();
    assert.deepEqual(await coordinator.classifyKeys([lost]), ['deleting']);
    assert.equal(await listed(feed), '0:a1 1:a2 2:a3');
    assert.deepEqual((await store.verify()).problems, []);
  });

  test('keeps its segment when the answer to its commit is lost', async (t) => {
    const { store, feed, open, coordinator, pages } = await shared(t);
    const commit = coordinator.commitObject.bind(coordinator);
    coordinator.commitObject = (object) => commit(object).then(() => Promise.reject(OUTAGE));
    await (await open()).compact();
    assert.deepEqual([await pages(), await listed(feed), (await store.verify()).problems], [0, '0:a1 1:a2', []]);
  });

  test('ends quietly when the feed is deleted meanwhile', async (t) => {
    const { store, open } = await shared(t);
    await (await open(atSegment('create', () => store.deleteFeed('f')))).compact();
    assert.deepEqual([await store.feeds(), (await store.verify()).problems], [[], []]);
  });

  test('that keeps failing is reported, holds up nothing, and catches up afterwards', async (t) => {
    const { feed, open, coordinator, pages } = await shared(t);
    let isDown = true;
    const store = await open(atSegment('committed', () => isDown && Promise.reject(OUTAGE)));
    const failures: unknown[] = [];
    store.on('compactionFailed', (error) => failures.push(error));
    const warn = t.mock.method(process, 'emitWarning', () => undefined);
    await inflate(coordinator, 16 * JOURNAL_DUE.pages);
    await assert.rejects(store.compact(), OUTAGE);
    assert.deepEqual(failures, Array(5).fill(OUTAGE));
    assert.deepEqual(
      warn.mock.calls.map((call) => call.arguments[1]),
      [{ code: 'MILLRACE_FEED_JOURNAL' }],
    );
    await append(store, 'a3');
    assert.equal(await listed(feed), '0:a1 1:a2 16386:a3');
    isDown = false;
    await store.compact();
    assert.deepEqual([await pages(), await listed(feed)], [0, '0:a1 1:a2 16386:a3']);
  });

  test('is refused to a location that the store does not own', async (t) => {
    const { feed, open, pages } = await shared(t);
    const mistyped = await open(undefined, 'objcets', { salvage: true });
    mistyped.on('deletionFailed', () => undefined);
    await assert.rejects(mistyped.compact(), coded('ERR_MILLRACE_NOT_OWNER', 'journals of feeds'));
    assert.deepEqual([await pages(), await listed(feed)], [2, '0:a1 1:a2']);
  });
});
