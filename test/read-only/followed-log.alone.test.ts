/** Read-only stores that follow the WAL on a simulated disk, poll by poll. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { FlushJob } from '../../src/flush/flush-job.ts';
import type { Store, WalOptions } from '../../src/index.ts';
import { openIn } from '../../src/store/open/open.ts';
import { survivingPages } from '../../src/testing/disk/power-loss.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { InProcessPool } from '../../src/testing/in-process-pool.ts';
import { SimulatedEnvironment } from '../../src/testing/simulated-environment.ts';
import { openReader } from '../support/stepped-reader.ts';
import { coded, numbered, SMALL_WAL, texts } from '../support/test-store.ts';

const DIR = '/store';
const FIRST_SLOT = `${DIR}/wal/lane-000-slot-000.wal`;
const CORRUPT = 'ERR_MILLRACE_WAL_CORRUPT';
const MIB = 1024 * 1024;

function openWriter(fileSystem: SimulatedDisk, wal: WalOptions = {}): Promise<Store> {
  const options = { dir: DIR, compaction: false, wal: { ...SMALL_WAL, ...wal } } as const;
  return openIn(new SimulatedEnvironment({ fileSystem }), options);
}

async function start(t: TestContext, wal?: WalOptions) {
  const warnings: string[] = [];
  t.mock.method(process, 'emitWarning', (_: string, { code }: { code: string }) => warnings.push(code));
  const disk = new SimulatedDisk({ direct: false });
  const writer = await openWriter(disk, wal);
  const stream = await writer.stream('a');
  const { store: reader, poll } = await openReader(disk, DIR);
  return { disk, writer, stream, reader, poll, seen: await reader.stream('a'), warnings };
}

async function valuesIn(store: Store, name = 'a'): Promise<(string | undefined)[]> {
  return texts((await store.stream(name)).read());
}

/** Runs `work` in the middle of the next poll: the manifest is measured, and no block is read yet. */
function duringPoll(t: TestContext, disk: SimulatedDisk, work: () => Promise<unknown>): void {
  const [open, stat] = [disk.open.bind(disk), disk.statSync.bind(disk)];
  // A changed folder makes the reader open its files again.
  const stats = t.mock.method(disk, 'statSync', (path: string) => stat(path) && { ...stat(path), modifiedAt: 1 });
  const opens = t.mock.method(disk, 'open', async (...call: Parameters<typeof open>) => {
    if (call[0] === FIRST_SLOT) {
      for (const { mock } of [stats, opens]) mock.restore();
      await work();
    }
    return open(...call);
  });
}

test('one poll shows unflushed records, offsets and feeds to every kind of read', async (t) => {
  const { writer, stream, reader, poll, seen, warnings } = await start(t);
  const feed = await writer.feed('all', { prefix: '' });
  await stream.append('flushed');
  await writer.flush();
  await poll();
  const followed = await reader.feed('all');
  const following = [seen, followed].map((source) => texts(source.read({ follow: true, limit: 3 })));
  await writer.batch().append(stream, ['x', 'y']).storeOffset(stream, 'billing', 1).commit();
  await (await writer.stream('new')).append('z');
  await feed.storeOffset('audit', 2, { durable: true });
  await poll();
  for (const values of following) assert.deepEqual(await values, ['flushed', 'x', 'y']);
  assert.deepEqual(await texts(seen.read({ follow: true, limit: 3 })), ['flushed', 'x', 'y']);
  assert.deepEqual(await texts(seen.read({ reverse: true })), ['y', 'x', 'flushed']);
  assert.deepEqual(await texts(seen.read({ from: 'last' })), ['y']);
  assert.equal(String((await seen.get(1))?.value), 'x');
  assert.deepEqual(await seen.info(), await stream.info());
  assert.deepEqual(await seen.offsets(), [{ reference: 'billing', offset: 1, lag: 1 }]);
  assert.deepEqual(await texts(followed.read({ from: { reference: 'audit' } })), ['z']);
  assert.deepEqual(await followed.offsets(), await feed.offsets());
  assert.deepEqual(warnings, []);
});

test('a follower goes through reused slots, restarts and new geometries without a gap', async (t) => {
  const { disk, writer: first, reader, poll, seen, warnings } = await start(t);
  const values = numbered(240, 'x'.repeat(3_000));
  const following = texts(seen.read({ follow: true, limit: values.length }));
  let writer = first;
  let end = 0;
  for (const wal of [{}, { slots: 3 }, { slotBytes: 128 * 1024 }]) {
    await writer.close();
    writer = await openWriter(disk, wal);
    for (const count of [1, 9, 60, 10]) {
      for (const value of values.slice(end, (end += count))) await (await writer.stream('a')).append(value);
      await poll();
      assert.equal((await seen.info()).nextOffset, end);
    }
  }
  assert.deepEqual(await following, values);
  await Promise.all([writer.close(), reader.close()]);
  assert.deepEqual([disk.openHandles, warnings], [0, []]);
});

test('compressed writes of several blocks are followed one after the other', async (t) => {
  const { disk, stream, reader, poll } = await start(t, { slotBytes: 16 * MIB, compression: 'always' });
  const values = numbered(600, 'flour '.repeat(2_000));
  for (const from of [0, 200, 400]) {
    await Promise.all(values.slice(from, from + 200).map((value) => stream.append(value)));
    await poll();
    assert.equal((await valuesIn(reader)).length, from + 200);
  }
  assert.ok(!Buffer.from(disk.contentOf(FIRST_SLOT)).includes(values[0]!), 'the first write is compressed');
  for (const store of [reader, (await openReader(disk, DIR)).store]) assert.deepEqual(await valuesIn(store), values);
});

test('what a reader shows of a writer that was killed before its sync survives a power cut', async (t) => {
  const { disk, stream } = await start(t);
  let killed: SimulatedDisk | undefined;
  disk.onStep = () => void (killed ??= disk.copy());
  await stream.append('unsynced');
  const afterCut = async (): Promise<unknown> =>
    valuesIn(
      await openWriter(
        SimulatedDisk.afterPowerLoss(
          killed!.snapshot(),
          survivingPages(() => false),
        ),
      ),
    );
  assert.deepEqual(await afterCut(), []);
  const before = killed!.digest();
  assert.deepEqual(await valuesIn((await openReader(killed!, DIR)).store), ['unsynced']);
  assert.equal(killed!.digest(), before);
  assert.deepEqual(await afterCut(), ['unsynced']);
});

test('after a failed sync a reader fails, does not sync again, and goes on behind the flush', async (t) => {
  const { disk, writer, stream, reader, poll, warnings } = await start(t);
  await stream.append('synced');
  await poll();
  await stream.append('doubtful');
  let syncs = 0;
  disk.onCall = ({ operation }) => (operation === 'sync' && ++syncs === 1 ? { error: 'EIO' } : undefined);
  for (let round = 0; round < 3; round += 1) await poll();
  await assert.rejects(valuesIn(reader), coded('ERR_MILLRACE_READ_FAILED', 'EIO'));
  assert.deepEqual([syncs, warnings], [1, []]);
  await writer.flush();
  await stream.append('later');
  await poll();
  assert.deepEqual(await valuesIn(reader), ['synced', 'doubtful', 'later']);
});

test('a reader that may not sync shows the records all the same', async (t) => {
  const { disk, stream, reader, poll } = await start(t);
  await stream.append('acknowledged');
  disk.onCall = ({ operation }) => (operation === 'sync' ? { error: 'EACCES' } : undefined);
  await poll();
  assert.deepEqual(await valuesIn(reader), ['acknowledged']);
});

/** Stream `a` has a flushed record, and three in the first slot. */
async function withUnflushed(t: TestContext): ReturnType<typeof start> {
  const started = await start(t);
  await started.writer.feed('all', { prefix: '' });
  for (const name of ['a', 'b']) {
    await (await started.writer.stream(name)).append('flushed');
    await started.writer.flush();
  }
  await started.poll();
  for (const value of ['x', 'y', 'z']) await started.stream.append(value);
  return started;
}

test('a reader ends in front of a torn last write, as recovery does', async (t) => {
  const { disk } = await withUnflushed(t);
  disk.flipBit(FIRST_SLOT, 3 * 4096 + 70, 0);
  const { store, poll } = await openReader(disk, DIR);
  for (let round = 0; round < 4; round += 1) await poll();
  assert.deepEqual(await valuesIn(store), ['flushed', 'x', 'y']);
});

for (const [what, spoil, code] of [
  ['a corrupt block', (disk) => disk.flipBit(FIRST_SLOT, 2 * 4096 + 70, 0), CORRUPT],
  ['a truncated file', (disk) => disk.put(FIRST_SLOT, disk.contentOf(FIRST_SLOT).slice(0, 8192)), CORRUPT],
  [
    'a zeroed first block',
    (disk) => disk.put(FIRST_SLOT, disk.contentOf(FIRST_SLOT).slice().fill(0, 4096, 8192)),
    CORRUPT,
  ],
  ['a missing file', (disk) => disk.removeSync(FIRST_SLOT), CORRUPT],
  [
    'a forbidden folder',
    (disk) => (disk.onCall = ({ path }) => (path.includes('/wal') ? { error: 'EACCES' } : undefined)),
    'ERR_MILLRACE_DIRECTORY_UNUSABLE',
  ],
] satisfies [string, (disk: SimulatedDisk) => unknown, Parameters<typeof coded>[0]][]) {
  test(`a reader fails at ${what}, and can still verify the segments`, async (t) => {
    const { disk } = await withUnflushed(t);
    spoil(disk);
    const { store, poll } = await openReader(disk, DIR);
    await assert.rejects(valuesIn(store), coded(code));
    await poll();
    await assert.rejects(valuesIn(store), coded(code));
    assert.deepEqual([store.stats().readFailure, (await store.verify()).problems], [code, []]);
  });
}

test('every kind of read fails while the WAL is forbidden', async (t) => {
  const { disk, reader, poll, seen } = await withUnflushed(t);
  const forbidden = coded('ERR_MILLRACE_DIRECTORY_UNUSABLE', 'read access');
  const feed = await reader.feed('all');
  const followers = [seen, feed].map((source) => assert.rejects(texts(source.read({ follow: true })), forbidden));
  disk.onCall = ({ path }) => (path.includes('/wal') ? { error: 'EACCES' } : undefined);
  await poll().then(poll);
  await Promise.all(followers);
  for (const read of [
    () => texts(seen.read({ reverse: true })),
    () => texts(feed.read()),
    () => seen.get(3),
    () => seen.info(),
    () => seen.offsets(),
    () => feed.info(),
    () => reader.unflushedRecords(),
  ])
    await assert.rejects(async () => read(), forbidden);
  disk.onCall = undefined;
  await poll();
  assert.deepEqual([await valuesIn(reader), reader.stats().readFailure], [['flushed', 'x', 'y', 'z'], undefined]);
});

test('a running reader fails at a block that was corrupt before it read it, until the writer has flushed', async (t) => {
  const { disk, writer, reader, poll, seen } = await withUnflushed(t);
  const follower = assert.rejects(texts(seen.read({ follow: true })), coded(CORRUPT));
  disk.flipBit(FIRST_SLOT, 2 * 4096 + 70, 0);
  for (let round = 0; round < 4; round += 1) await poll();
  await assert.rejects(valuesIn(reader), coded(CORRUPT));
  await follower;
  await writer.flush();
  await poll();
  assert.deepEqual(await valuesIn(reader), ['flushed', 'x', 'y', 'z']);
});

test('a WAL whose folder is being replaced is empty, and not lost', async (t) => {
  const { disk, writer } = await withUnflushed(t);
  await writer.close();
  disk.renameSync(`${DIR}/wal`, `${DIR}/wal.old`);
  assert.deepEqual(await valuesIn((await openReader(disk, DIR)).store), ['flushed', 'x', 'y', 'z']);
});

test('a reader goes on after a recovery that has lost a block which it had read', async (t) => {
  const { disk, writer, stream, reader, poll } = await start(t);
  await writer.stream('b');
  for (const value of ['kept', 'lost']) await stream.append(value);
  await poll();
  const follower = texts((await reader.stream('a')).read({ follow: true, limit: 3 }));
  const told = assert.rejects(follower, coded('ERR_MILLRACE_STREAM_TRUNCATED'));
  await poll();
  disk.onCall = ({ path }) => (path.includes('/objects') ? { error: 'EACCES' } : undefined);
  await writer.close().catch(() => undefined);
  disk.onCall = undefined;
  disk.flipBit(FIRST_SLOT, 2 * 4096 + 70, 0);
  const next = await openWriter(disk);
  await next.flush();
  await (await next.stream('b')).append('new');
  await (await next.stream('a')).appendMany(['second', 'third']);
  await poll();
  await told;
  assert.deepEqual([await valuesIn(reader), await valuesIn(reader, 'b')], [['kept', 'second', 'third'], ['new']]);
  await next.flush();
  await poll();
  assert.deepEqual(await valuesIn(reader), ['kept', 'second', 'third']);
});

test('a batch with a stream that is newer than the manifest appears whole, one poll later', async (t) => {
  const { disk, writer, stream, reader, poll, seen, warnings } = await start(t);
  duringPoll(t, disk, async () => {
    const created = await writer.stream('b');
    await writer.batch().append(stream, ['-30']).storeOffset(stream, 'c', 0).append(created, ['+30']).commit();
  });
  await poll();
  assert.deepEqual([await valuesIn(reader), await seen.offsets()], [[], []]);
  await poll();
  assert.deepEqual([await valuesIn(reader), await valuesIn(reader, 'b')], [['-30'], ['+30']]);
  assert.deepEqual([await seen.queryOffset('c'), warnings], [0, []]);
});

// The new block overwrites the last of one old block, but not of three.
for (const old of [['old'], numbered(3)]) {
  test(`a slot that is reused during a poll keeps its records until the manifest has them (${old.length})`, async (t) => {
    const { disk, writer, stream, reader, poll, warnings } = await start(t);
    for (const value of old) await stream.append(value);
    await poll();
    duringPoll(t, disk, async () => {
      for (const value of ['mid', 'new']) {
        await writer.flush();
        await stream.append(value);
      }
    });
    await poll();
    assert.deepEqual(await valuesIn(reader), [...old, 'mid']);
    await poll();
    assert.deepEqual([await valuesIn(reader), warnings], [[...old, 'mid', 'new'], []]);
  });
}

test('a reader that the writer overtakes in two polls in a row does not take that for corruption', async (t) => {
  const { disk, writer, stream, reader, poll, warnings } = await start(t);
  const values = numbered(20);
  const append = async (from: number, to: number): Promise<void> => {
    for (const value of values.slice(from, to)) await stream.append(value);
  };
  let allowFlush!: () => void;
  const mayFlush = new Promise<void>((resolve) => (allowFlush = resolve));
  const [open, stat] = [disk.open.bind(disk), disk.statSync.bind(disk)];
  const held = t.mock.method(InProcessPool.prototype, 'flush', async function (this: InProcessPool, job: FlushJob) {
    await mayFlush;
    held.mock.restore();
    return this.flush(job);
  });
  let pass = 0;
  // A changed folder makes the reader open its files again.
  t.mock.method(disk, 'statSync', (path: string) => stat(path) && { ...stat(path), modifiedAt: pass + 1 });
  t.mock.method(disk, 'open', async (...call: Parameters<typeof open>) => {
    const file = await open(...call);
    if (call[0] !== FIRST_SLOT) return file;
    pass += 1;
    // While the reader syncs the first slot, the writer fills it and goes on in the second.
    if (pass === 1) t.mock.method(file, 'sync', () => append(1, 18));
    // It reuses the first slot before the reader has come back for the rest.
    if (pass === 2) await (allowFlush(), writer.flush()).then(() => append(18, 20));
    return file;
  });
  await append(0, 1);
  await poll();
  assert.deepEqual([await valuesIn(reader), (await stream.info()).nextOffset], [values.slice(0, 1), 18]);
  await poll();
  await poll();
  assert.deepEqual([await valuesIn(reader), warnings], [values, []]);
});

for (const isFlushed of [false, true]) {
  test(`a truncation in ${isFlushed ? 'a segment' : 'the WAL'} fails exactly the reads that passed it`, async (t) => {
    const { writer, stream, poll, seen } = await start(t);
    const follow = async (value: string): Promise<ReturnType<typeof seen.read>> => {
      const from = await stream.append(value);
      await poll();
      const records = seen.read({ from, follow: true, limit: 3 });
      await records.next();
      return records;
    };
    const [before, behind] = [await follow('kept'), await follow('cut')];
    await stream.truncate({ after: 0 });
    await stream.append('x');
    if (isFlushed) await writer.flush();
    await stream.append('y');
    await poll();
    await assert.rejects(behind.next(), coded('ERR_MILLRACE_STREAM_TRUNCATED'));
    assert.deepEqual(await texts(before), ['x', 'y']);
    assert.deepEqual(await seen.info(), await stream.info());
  });
}

test('trims and deletions hide unflushed records that a reader holds', async (t) => {
  const { writer, stream, reader, poll, seen } = await start(t);
  await stream.appendMany(['x', 'y']);
  await poll();
  await stream.trim(1);
  await poll();
  assert.deepEqual([await seen.get(0), await valuesIn(reader)], [undefined, ['y']]);
  const ended = assert.rejects(texts(seen.read({ follow: true })), coded('ERR_MILLRACE_STREAM_NOT_FOUND'));
  await writer.deleteStream('a');
  await (await writer.stream('a')).append('again');
  await poll();
  await ended;
  await assert.rejects(seen.get(1), coded('ERR_MILLRACE_STREAM_NOT_FOUND'));
  assert.deepEqual(await valuesIn(reader), ['again']);
});

test('a replaced manifest brings the trims and deletions that the reader has missed', async (t) => {
  const { disk, writer, stream, reader, poll, seen, warnings } = await start(t);
  await stream.appendMany(['x', 'y']);
  await (await writer.stream('b')).append('deleted');
  await poll();
  const deleted = await reader.stream('b');
  await stream.trim(1);
  await writer.deleteStream('b');
  const current = (): string => disk.contentOf(`${DIR}/manifest/CURRENT`).join();
  for (let round = 0, first = current(); current() === first; round += 1) {
    await stream.configure({ metadata: { round, filler: 'x'.repeat(8_000) } });
  }
  await stream.append('z');
  await poll();
  assert.deepEqual([await seen.get(0), await valuesIn(reader), warnings], [undefined, ['y', 'z'], []]);
  await assert.rejects(deleted.get(0), coded('ERR_MILLRACE_STREAM_NOT_FOUND'));
});

test('a large batch is indexed over many turns of the event loop, and appears in one', async (t) => {
  const { writer, stream, poll, seen } = await start(t, { slotBytes: 4 * MIB });
  const other = await writer.stream('b');
  await poll();
  const batch = writer.batch();
  for (let index = 0; index < 10_000; index += 1) batch.append(stream, ['x']).append(other, ['y']);
  await batch.commit();
  const polled = poll();
  const ends: number[] = [];
  while (ends.at(-1) !== 10_000) {
    ends.push((await seen.info()).nextOffset);
    await setImmediate();
  }
  await polled;
  assert.deepEqual([...new Set(ends)], [0, 10_000]);
  assert.ok(ends.length > 4, `${ends.length} turns`);
});

test('a poll reads what changed, also beside ten times as many idle streams', async (t) => {
  const costsBeside = async (streams: number): Promise<{ bytes: number; syncs: number }[]> => {
    const { disk, writer, stream, poll } = await start(t, { slotBytes: MIB });
    const idle = await Promise.all(numbered(streams, 's').map((name) => writer.stream(name)));
    await Promise.all(idle.map((each) => each.append('x'.repeat(100))));
    const measure = async (): Promise<{ bytes: number; syncs: number }> => {
      const cost = { bytes: 0, syncs: 0 };
      disk.onCall = ({ operation, length = 0 }) => {
        assert.match(operation, /^(open|read|size|stat|list|sync|close)$/);
        cost.bytes += length;
        if (operation === 'sync') cost.syncs += 1;
        return undefined;
      };
      await poll();
      disk.onCall = undefined;
      return cost;
    };
    await poll();
    const unchanged = await measure();
    await stream.append('one');
    t.mock.restoreAll();
    return [unchanged, await measure()];
  };
  const few = await costsBeside(50);
  assert.deepEqual(await costsBeside(500), few);
  assert.deepEqual(
    few.map(({ bytes, syncs }) => [bytes < 5_000, syncs]),
    [
      [true, 0],
      [true, 1],
    ],
  );
});

test('a reader frees each slot when it is flushed, and the rest when it closes', async (t) => {
  const { disk, writer, stream, reader, poll, seen, warnings } = await start(t, { slotBytes: MIB });
  const copies = new Set<ArrayBufferLike>();
  const open = disk.open.bind(disk);
  t.mock.method(disk, 'open', async (...call: Parameters<typeof open>) => {
    const file = await open(...call);
    const read = file.readSync.bind(file);
    file.readSync = (into, ...rest) => (into.length === MIB && copies.add(into.buffer), read(into, ...rest));
    return file;
  });
  // A changed folder makes the reader open its files again.
  const stat = disk.statSync.bind(disk);
  t.mock.method(disk, 'statSync', (path: string) => stat(path) && { ...stat(path), modifiedAt: 1 });
  const held = (): number[] => [reader.stats().memory!.ringBytes, [...copies].filter((copy) => copy.byteLength).length];
  const values = numbered(5);
  for (const value of values) {
    await writer.flush();
    await poll();
    assert.deepEqual(held(), [0, 0]);
    await stream.append(value);
    await poll();
    assert.deepEqual(held(), [4096, 1]);
  }
  assert.deepEqual([await texts(seen.read()), warnings], [values, []]);
  await reader.close();
  assert.deepEqual(new Set([...copies].map(({ byteLength }) => byteLength)), new Set([0]));
});

test('a copy that served an earlier slot generation shows only the records of its own', async (t) => {
  const { writer, stream, poll, seen, warnings } = await start(t, { slotBytes: 4 * MIB });
  for (const [round, count] of [200, 120, 1, 150, 2].entries()) {
    const values = numbered(count, `${round}`.repeat(10_000));
    const from = await stream.appendMany(values);
    await poll();
    assert.deepEqual(await texts(seen.read({ from })), values);
    await writer.flush();
    await poll();
  }
  assert.deepEqual(warnings, []);
});
