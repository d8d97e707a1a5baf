/** Which appends share a block, when each comes from a callback of its own. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { test, type TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { PAGE_BYTES } from '../../src/base/bytes.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import type { Store, Stream } from '../../src/index.ts';
import { RecordBatch } from '../../src/record/record-batch.ts';
import { payloadBytesAt } from '../../src/ring/block-format.ts';
import { openIn, SimulatedDisk, SimulatedEnvironment } from '../../src/testing/index.ts';
import { SteppedWal } from '../support/stepped-wal.ts';
import { numbered, SMALL_WAL, StoreFolder, texts } from '../support/test-store.ts';

/** Runs the actions as separate callbacks of one turn of the event loop, and lets that turn end. */
async function inOneTurn(...actions: (() => unknown)[]): Promise<void> {
  for (const action of actions) setImmediate(action);
  await nextTurn();
  await nextTurn();
}

/** A lane whose last turn had several appending callbacks. `blocks` counts those closed since. */
async function busyLane(lane = 0) {
  await loadChecksum();
  const wal = await SteppedWal.open({ lane });
  const append = (value = 'a') => wal.lane.append(wal.stream(1), value, null, undefined);
  await inOneTurn(append, append);
  await wal.write();
  await wal.write();
  const before = wal.lane.producer.blockSequence;
  const blocks = () => wal.lane.producer.blockSequence - before;
  const seen: number[] = [];
  return { wal, append, blocks, seen, look: () => seen.push(blocks()) };
}

test('the callbacks of a turn share a block, each with its own timestamp and latency', async () => {
  const { wal, append, blocks } = await busyLane();
  await inOneTurn(append, () => wal.clock.jump(5_000), append, append);
  assert.equal(blocks(), 1);
  await inOneTurn(append, () => wal.clock.advance(7), append);
  await wal.write();
  await wal.write();
  const frames = wal.lane.memtable.read(1, 2, wal.lane.durableEnd, Infinity)!;
  const records = RecordBatch.decode(frames, { name: '', baseOffset: 0 }, 2, Infinity);
  assert.deepEqual(
    Array.from(records, ({ timestamp }) => timestamp),
    [1_000, 5_000, 5_000, 5_000, 5_007],
  );
  const { count, sum } = wal.lane.latency.snapshot();
  assert.deepEqual([count, sum], [7, 4 * 7]);
});

test('sequential appends do not wait for the end of the turn', async () => {
  const { wal, append, seen, look } = await busyLane();
  await inOneTurn(append, look);
  await wal.write();
  await inOneTurn(append, look);
  assert.deepEqual(seen, [0, 2]);
});

test('the first append after a pause does not wait for the end of the turn', async () => {
  const { wal, append, seen, look } = await busyLane();
  wal.clock.advance(1_000);
  await inOneTurn(append, look, append, look);
  assert.deepEqual(seen, [1, 1]);
});

test('the WAL worker closes a block that stays parked, and later appends go into the next one', async () => {
  const { wal, append, blocks } = await busyLane();
  const offsets: Promise<number>[] = [];
  const waits: number[] = [];
  const add = () => offsets.push(append());
  const work = () => {
    waits.push(wal.writer.closeParked(), wal.writer.step());
    wal.clock.advance(1.5);
  };
  await inOneTurn(add, work, add, work, work, work, add);
  assert.deepEqual(waits, [3, 0, 1.5, 0, 0, PAGE_BYTES, Infinity, 0]);
  await wal.write();
  assert.deepEqual([await Promise.all(offsets), blocks()], [[2, 3, 4], 2]);
});

test('a held block is acknowledged if the WAL worker writes it together with the one before', async () => {
  const { wal, append, blocks } = await busyLane();
  await inOneTurn(append);
  const held = append();
  await nextTurn();
  wal.clock.advance(wal.writer.closeParked());
  assert.deepEqual([wal.writer.closeParked(), wal.writer.step(), blocks()], [0, 2 * PAGE_BYTES, 1]);
  await wal.write();
  assert.equal(await held, 3);
});

test('a tick with many appends goes on in a block of its own', async () => {
  const { wal, append, blocks } = await busyLane();
  const before = wal.lane.producer.logEnd;
  await inOneTurn(append, () => Array.from({ length: 500 }, () => append()));
  assert.equal(blocks(), 2);
  assert.ok(wal.lane.producer.logEnd - before <= 4 * PAGE_BYTES, 'most of them share a frame');
});

test('a frame that the WAL worker has taken in the middle of a tick is not reopened', async () => {
  const { wal, append, blocks } = await busyLane();
  const offsets: Promise<number>[] = [];
  await inOneTurn(append, () => {
    offsets.push(append(), append());
    wal.clock.advance(wal.writer.closeParked());
    wal.writer.closeParked();
    offsets.push(append());
  });
  await wal.write();
  await wal.write();
  assert.deepEqual([await Promise.all(offsets), blocks(), wal.lane.written.records], [[3, 4, 5], 2, 6]);
});

test('wherever a thread is terminated, the header of its shared block ends between two calls', async (t) => {
  const { wal, append } = await busyLane(1);
  const { producer } = wal.lane;
  const start = producer.positions.inRing(producer.logEnd);
  const covered = () => payloadBytesAt(producer.view, start);
  const twoFrames = [0, 2 ** 40].map((timestamp) => ({ value: 'a', timestamp }));
  const between: number[] = [];
  const during: number[] = [];
  await inOneTurn(append, () => {
    const advance = producer.advance.bind(producer);
    t.mock.method(producer, 'advance', (end: number) => {
      during.push(covered());
      advance(end);
    });
    for (let call = 0; call < 3; call += 1) {
      between.push(covered());
      void wal.lane.appendMany(wal.stream(1), twoFrames);
    }
  });
  await wal.write();
  assert.ok(new Set(between).size === 3 && during.length > 6, 'the calls share a block');
  assert.deepEqual(new Set([...between, ...during]), new Set(between));
});

test('the turns during a write share a block, which closes after that write or when it fills a page', async () => {
  const { wal, append, blocks } = await busyLane();
  for (let turn = 0; turn < 10; turn += 1) await inOneTurn(append);
  assert.equal(blocks(), 1);
  await inOneTurn(() => append('a'.repeat(PAGE_BYTES)));
  assert.equal(blocks(), 2);
  const last = append();
  await wal.write();
  await wal.write();
  assert.deepEqual([await last, blocks()], [13, 3]);
});

test('the callbacks of a producer thread share a block, which is no backlog', async () => {
  const { wal, append, blocks } = await busyLane(1);
  const { words, blockSequence } = wal.lane.producer;
  const seen: unknown[] = [];
  words.markBacklog(1);
  await inOneTurn(append, append, () => seen.push(words.hasBacklog(1), words.promisedBlocks(0) - blockSequence));
  assert.deepEqual([seen, blocks()], [[false, 1], 1]);
});

test('a lane that is not busy keeps no block beyond its turn', async () => {
  const { wal, append, blocks } = await busyLane();
  wal.clock.advance(1_000);
  for (let turn = 0; turn < 4; turn += 1) await inOneTurn(append);
  assert.equal(blocks(), 4);
});

const CALLS: Record<string, (stream: Stream, store: Store) => Promise<unknown>> = {
  appends: (stream) => stream.append('a'),
  groups: (stream) => stream.appendMany(['a', 'b']),
  publishers: (stream) => stream.publisher('p').append(1, 'a'),
  batches: (stream, store) => store.batch().append(stream, ['a'], { expectedOffset: 1 }).commit(),
  'durable offsets': (stream) => stream.storeOffset('c', 0, { durable: true }),
};

/** Its clock stands still. */
async function simulatedStore(t: TestContext, wal: typeof SMALL_WAL | false) {
  const environment = new SimulatedEnvironment({ fileSystem: new SimulatedDisk() });
  const store = await openIn(environment, { dir: '/store', wal });
  const counts = { blocks: 0 };
  const count = () => (counts.blocks += 1);
  subscribe('millrace:append', count);
  t.after(async () => {
    unsubscribe('millrace:append', count);
    await store.close();
    environment.dispose();
  });
  return { store, counts, streams: await Promise.all(numbered(50).map((name) => store.stream(name))) };
}

for (const [name, call] of Object.entries(CALLS)) {
  test(`${name} from 50 callbacks of a turn take two blocks at most`, async (t) => {
    const { store, counts, streams } = await simulatedStore(t, SMALL_WAL);
    await Promise.all(streams.map((stream) => stream.append('first')));
    counts.blocks = 0;
    await Promise.all(streams.map((stream) => nextTurn().then(() => call(stream, store))));
    assert.ok(counts.blocks === 1 || counts.blocks === 2, `${counts.blocks}`);
  });
}

test('without a WAL, all turns until the upload share a block', async (t) => {
  const { store, counts, streams } = await simulatedStore(t, false);
  const appends: Promise<number>[] = [];
  for (const stream of streams) await inOneTurn(() => appends.push(stream.append('a')));
  await Promise.all([store.flush(), ...appends]);
  assert.equal(counts.blocks, 1);
});

for (const [name, call] of Object.entries<(streams: Stream[], index: number) => Promise<unknown>>({
  appends: ([stream], index) => stream!.append('a', index === 3 ? { headers: [['h', 'v']] } : {}),
  'appends to several streams': (streams, index) => streams[index >> 2]!.append('a'),
  groups: ([stream]) => stream!.appendMany(['a', 'b']),
  publishers: ([stream], index) => stream!.publisher('p').append(index + 1, 'a'),
})) {
  test(`a tick's ${name} are stored alike whether or not it shares its block`, async (t) => {
    const stored = async (shares: boolean) => {
      const { store, streams } = await simulatedStore(t, SMALL_WAL);
      const feeds = [await store.feed('all', { prefix: '' }), await store.feed('one', { prefix: streams[0]!.name })];
      const calls: Promise<unknown>[] = [];
      const other = () => calls.push(streams.at(-1)!.append('other'));
      const ticks = [other, other, () => calls.push(...numbered(10).map((_, index) => call(streams, index)))];
      if (shares) await inOneTurn(...ticks);
      else for (const tick of ticks) await inOneTurn(tick);
      const answers = await Promise.all(calls);
      const unflushed = await Promise.all(feeds.map((feed) => texts(feed.read())));
      await store.flush();
      const { storedBytes } = await streams[0]!.info();
      return [answers, unflushed, storedBytes, store.stats().objects, store.stats().appends!.userBytes];
    };
    assert.deepEqual(await stored(true), await stored(false));
  });
}

test('process.exit() writes what earlier callbacks of its turn have appended', async (t) => {
  const folder = new StoreFolder(t);
  const program = `
    import { open } from ${JSON.stringify(new URL('../../src/index.ts', import.meta.url))};
    // However slow the disk is.
    const { wait } = Atomics;
    Atomics.wait = (words, index, value) => wait(words, index, value);
    const stream = await (await open(${JSON.stringify({ dir: folder.dir, wal: SMALL_WAL })})).stream('s');
    for (let index = 0; index < 5; index += 1) setImmediate(() => stream.append('record ' + index));
    setImmediate(() => {
      for (let index = 5; index < 50; index += 1) stream.append('record ' + index);
      process.exit();
    });`;
  const { status, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', program], { encoding: 'utf8' });
  assert.equal(status, 0, stderr);
  assert.deepEqual(await texts((await (await folder.open()).stream('s')).read()), numbered(50));
});
