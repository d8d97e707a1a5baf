import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import type { FileHandle } from '../../src/base/file-system.ts';
import { NodeFileSystem } from '../../src/base/node-file-system.ts';
import { systemClock } from '../../src/base/clock.ts';
import { SeededRandom } from '../../src/base/random.ts';
import { systemTimers } from '../../src/base/timers.ts';
import type { FeedRecord } from '../../src/index.ts';
import { MIB } from '../../src/limits/limits.ts';
import { DirectoryObjectStore } from '../../src/object/directory-object-store.ts';
import { Feed } from '../../src/feeds/feed.ts';
import { PagesAhead, storedIndex } from '../../src/feeds/index/feed-index.ts';
import { Spill } from '../../src/feeds/spill/spill.ts';
import { steered } from '../support/steered-object-store.ts';
import { collect, listing, numbered, StoreFolder } from '../support/test-store.ts';

const WAL = { slots: 2, slotBytes: 8 * MIB, flushInterval: 3_600_000 };
const EVENTS = 3_000;

interface Merged {
  readonly folder: StoreFolder;
  feed: Feed;
  /** As read before the merge. */
  readonly records: readonly FeedRecord[];
  readonly storedBytes: number;
  /** Set by `replaceSpill`. */
  spill?: Spill;
}

async function merged(t: TestContext, streamCount: number, isRemote: boolean): Promise<Merged> {
  const folder = new StoreFolder(t);
  const place = isRemote ? { objects: steered(`${folder.parent}/objects`), cacheBytes: 0 } : {};
  const store = await folder.open({ wal: WAL, ...place });
  store.pauseCompaction();
  const feed = await store.feed('all', { prefix: '' });
  const streams = await Promise.all(numbered(streamCount, 's').map((name) => store.stream(name)));
  const random = new SeededRandom(1);
  const append = (_: unknown, at: number): Promise<number> => {
    const stream = streams[random.below(streamCount)]!;
    if (at % 50 === 0) return stream.append(null, { key: 'secret', headers: [['at', String(at)]] });
    return stream.append(Buffer.concat([random.bytes(1_000)], at === 701 ? 70_000 : 1_400));
  };
  const records: FeedRecord[] = [];
  while (records.length < EVENTS) {
    await Promise.all(Array.from({ length: EVENTS / 2 }, append));
    records.push(...(await collect(feed.read({ from: records.length }))));
    await store.flush();
  }
  await store.compact({ force: true });
  return { folder, feed, records, storedBytes: (await store.objects()).reduce((sum, { bytes }) => sum + bytes, 0) };
}

/** Checks the records, and returns the requests to the object store and how many times they read the store. */
async function pass(t: TestContext, { feed, records, storedBytes }: Merged, limit: number): Promise<[number, number]> {
  const { mock } = t.mock.method(DirectoryObjectStore.prototype, 'read');
  const never = t.mock.method(DirectoryObjectStore.prototype, 'readNow', () => false).mock;
  for (let from = 0; from < EVENTS; from += limit) {
    assert.deepEqual(await collect(feed.read({ from, limit })), records.slice(from, from + limit));
  }
  for (const each of [mock, never]) each.restore();
  return [mock.callCount(), mock.calls.reduce((sum, call) => sum + call.arguments[2], 0) / storedBytes];
}

interface Watched {
  readonly spill: Spill;
  readonly files: FileHandle[];
  readonly looks: Set<() => void>;
  readonly closing: AbortController;
}

/** Gives the store's feed an empty spill, whose files pass through `change`. */
function replaceSpill(store: Merged, freeBytes: () => number, change?: (file: FileHandle) => void): Watched {
  const { feed, folder } = store;
  const files: FileHandle[] = [];
  const looks = new Set<() => void>();
  const closing = new AbortController();
  const fileSystem = new NodeFileSystem();
  fileSystem.openSync = (path, mode) => {
    const file = new NodeFileSystem().openSync(path, mode);
    files.push(file);
    change?.(file);
    return file;
  };
  const every = (_: number, look: () => void): (() => void) => {
    looks.add(look);
    return () => void looks.delete(look);
  };
  const time = { clock: systemClock, timers: { ...systemTimers, every }, closing: closing.signal };
  const spill = new Spill({ ...time, fileSystem, directory: folder.dir, random: new SeededRandom(2), freeBytes });
  store.spill?.drop();
  store.spill = spill;
  const index = storedIndex(feed.target, new PagesAhead());
  store.feed = new Feed(feed, feed.target, index, feed.target.readParts().context, spill);
  return { spill, files, looks, closing };
}

for (const [streams, isRemote] of [
  [30, false],
  [300, false],
  [300, true],
] as const) {
  test(`a pass over ${streams} merged streams reads ${isRemote ? 'remote' : 'local'} segments about once`, async (t) => {
    const store = await merged(t, streams, isRemote);
    // The first call leads to the store's own spill.
    const admissions = t.mock.method(Spill.prototype, 'admits', { times: 1 }).mock;
    for (const limit of [10, 200, Infinity]) {
      const [requests, times] = await pass(t, store, limit);
      assert.ok(times > 0.9 && times < 1.5, `${times} times with a limit of ${limit}`);
      assert.ok(requests <= (isRemote ? 30 : 400), `${requests} requests with a limit of ${limit}`);
      (admissions.calls[0]?.this as Spill | undefined)?.drop();
    }
  });
}

test('the spill of a store', async (t) => {
  const store = await merged(t, 100, true);

  await t.test('has no name and no plain text, and ends when idle, on a full disk and at close', async () => {
    let free = Infinity;
    const { spill, files, looks, closing } = replaceSpill(store, () => free);
    await pass(t, store, 100);
    const content = Buffer.alloc(files[0]!.sizeSync());
    assert.ok(files[0]!.readSync(content, 0, content.length, 0) > MIB && !content.includes('secret'));
    assert.doesNotMatch(listing(store.folder.dir).join(), /millrace-feed/);
    const looksUntilEnd = (): number => {
      let count = 0;
      for (; looks.size > 0 && count < 100; count += 1) for (const look of looks) look();
      return count;
    };
    assert.equal(looksUntilEnd(), 31);
    await collect(store.feed.read({ limit: 100 }));
    free = MIB;
    assert.equal(looksUntilEnd(), 1);
    assert.ok(spill.admits(1));
    closing.abort();
    assert.deepEqual([spill.admits(1), looks.size], [false, 0]);
  });

  await t.test('starts over when it is full', async () => {
    const { spill, files } = replaceSpill(store, () => 8 * MIB);
    await pass(t, store, 100);
    assert.ok(files.length > 1);
    spill.drop();
  });

  const faults: Record<string, (file: FileHandle) => void> = {
    'a failed write': (file) => void (file.write = () => Promise.reject(new Error('ENOSPC'))),
    'a short write': (file) => void (file.write = () => Promise.resolve(1)),
    corruption: (file) => {
      const write = file.write.bind(file);
      file.write = (bytes, ...range) => write(bytes.fill(0, 5_000, 50_000), ...range);
    },
  };
  for (const [name, fault] of Object.entries(faults)) {
    await t.test(`changes no record after ${name}, and warns once`, async (sub) => {
      const { mock } = sub.mock.method(process, 'emitWarning', () => undefined);
      replaceSpill(store, () => Infinity, fault);
      await pass(sub, store, 100);
      if (name === 'corruption') {
        // It may have hit only blocks, which are fetched again without a warning. A local store spills only rows.
        const local = await merged(sub, 100, false);
        mock.resetCalls();
        replaceSpill(local, () => Infinity, fault);
        await pass(sub, local, 100);
      }
      assert.deepEqual(
        mock.calls.map((call) => call.arguments[1]),
        [{ code: 'MILLRACE_FEED_SPILL' }],
      );
    });
  }
});

test('records that were removed after they were spilled are left out', async (t) => {
  const store = await new StoreFolder(t).open({ wal: WAL });
  const feed = await store.feed('all', { prefix: '' });
  const stream = await store.stream('s', { cleanup: 'compact' });
  await Promise.all(numbered(20, '').map((value, at) => stream.append(value, { key: at % 2 === 0 ? value : 'odd' })));
  await store.flush();
  await store.compact({ force: true });
  await collect(feed.read({ limit: 1 }));
  await stream.trim(3);
  await stream.truncate({ after: 8 });
  await stream.append('20', { key: 'new' });
  const found = (await collect(feed.read())).map(({ position, value }) => `${position}:${String(value)}`);
  assert.deepEqual(found, ['4:4', '6:6', '8:8', '20:20']);
});
