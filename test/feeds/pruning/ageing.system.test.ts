/** Whole stores with a feed, mostly in simulated time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { COORDINATOR_TIMES_DEFAULT, type StreamTotals } from '../../../src/coordinator/coordinator.ts';
import { type Feed, open, type OpenOptions, type Store } from '../../../src/index.ts';
import { Machine } from '../../deletion/machine.ts';
import { atEnd } from '../../support/at-end.ts';
import { openForContract } from '../../support/postgres-coordinators.ts';
import { findPostgres, PostgresServer } from '../../support/postgres-server.ts';
import { useThreads } from '../../support/single-thread.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { DAY, HOUR, MINUTE } from '../../compaction/world.ts';

const RING = { slots: 2, slotBytes: 256 * 1024 };
const DISKLESS = { wal: false, diskless: RING } as const;
const MODES: Record<string, Partial<OpenOptions>> = { 'with a WAL': { wal: RING }, 'without a WAL': DISKLESS };
const SHIFTS_A_DAY = 2;
const ORDERS = 40;

/** Appends to streams of every kind, and deletes the orders of the day before. Only `audit` keeps its records. */
async function work(store: Store, shift: number): Promise<void> {
  const orders = (of: number): string[] => Array.from({ length: ORDERS }, (_, at) => `order-${of}-${at}`);
  const streams = await Promise.all([
    store.stream('expiring', { ifNew: { retention: { maxAge: DAY } } }),
    store.stream('erased', { ifNew: { retention: { maxAge: DAY }, deletionDeadline: HOUR } }),
    store.stream('keyed', { cleanup: 'compact' }),
  ]);
  const fresh = await Promise.all(orders(shift).map((name) => store.stream(name)));
  for (let round = 0; round < 3; round += 1) {
    await Promise.all(fresh.flatMap((order, at) => [order, ...streams].map((to) => to.append('v', { key: `${at}` }))));
  }
  if (shift % SHIFTS_A_DAY === 0) await (await store.stream('audit')).append('kept');
  await Promise.all(orders(shift - SHIFTS_A_DAY).map((name) => store.deleteStream(name)));
  const feed = await store.feed('all');
  if (shift === 0) await feed.storeOffset('stalled', 1, { durable: true });
  await feed.storeOffset('current', (await feed.info()).nextPosition - 1, { durable: true });
}

function totalsOf({ target }: Feed): Promise<StreamTotals> {
  return target.readParts().context.coordinator.streamTotals(target.streamId);
}

/** The feed has the records of the streams, each at the position where it was first seen. */
async function checkFeed(store: Store, positions: Map<string, number>): Promise<void> {
  const [expected, found] = [[] as string[], [] as string[]];
  for (const { name } of await store.streams()) {
    for await (const { offset } of (await store.stream(name)).read()) expected.push(`${name} ${offset}`);
  }
  for await (const { stream, offset, position } of (await store.feed('all')).read()) {
    const record = `${stream} ${offset}`;
    assert.equal(position, positions.get(record) ?? position);
    positions.set(record, position);
    found.push(record);
  }
  assert.deepEqual(found.sort(), expected.sort());
}

for (const [mode, options] of Object.entries(MODES)) {
  test(`an index levels off over a month ${mode}, and goes with its feed`, async (t) => {
    const machine = new Machine();
    atEnd(t, () => machine.kill());
    let store = await machine.open(options);
    await machine.finish(store.feed('all', { prefix: '' }));
    const positions = new Map<string, number>();
    const sizes: (StreamTotals & { objectBytes: number })[] = [];
    const objectBytes = async (): Promise<number> => (await store.objects()).reduce((sum, { bytes }) => sum + bytes, 0);
    for (let shift = 0; shift < 30 * SHIFTS_A_DAY; shift += 1) {
      await machine.finish(work(store, shift));
      // So small a journal would take weeks to move into the index.
      if (options.wal === false && shift % SHIFTS_A_DAY === 0) await machine.finish(store.compact());
      await machine.pass(DAY / SHIFTS_A_DAY, 2 * MINUTE);
      sizes.push({ ...(await machine.finish(store.feed('all').then(totalsOf))), objectBytes: await objectBytes() });
      if (shift % 11 > 0) continue;
      await machine.finish(checkFeed(store, positions));
      assert.equal(store.stats().compaction?.failures, 0);
      machine.kill(shift);
      store = await machine.open(options);
    }
    for (const measure of ['storedBytes', 'runs', 'trackingBytes', 'objectBytes'] as const) {
      const peak = (day: number): number =>
        Math.max(...sizes.slice(day * SHIFTS_A_DAY, (day + 10) * SHIFTS_A_DAY).map((size) => size[measure]));
      const peaks = `${measure} peak at ${peak(0)}, ${peak(10)} and ${peak(20)}`;
      t.diagnostic(peaks);
      assert.ok(peak(20) <= 1.5 * peak(0), peaks);
    }
    assert.equal(await machine.finish(store.feed('all').then((feed) => feed.queryOffset('stalled'))), 1);
    assert.deepEqual((await machine.finish(store.verify())).problems, []);
    for (const { name } of await store.streams()) await machine.finish(store.deleteStream(name));
    assert.ok((await objectBytes()) > 0);
    await machine.finish(store.deleteFeed('all'));
    await machine.pass(HOUR);
    assert.deepEqual([await store.objects(), await store.objects({ state: 'deleting' })], [[], []]);
  });
}

test('processes too short for a background round still reclaim an index', async (t) => {
  const machine = new Machine();
  atEnd(t, () => machine.kill());
  const bytes: number[] = [];
  for (let shift = 0; shift < 36; shift += 1) {
    const store = await machine.open({ wal: RING });
    const feed = await machine.finish(store.feed('all', { prefix: '' }));
    await machine.finish(work(store, shift));
    bytes.push((await totalsOf(feed)).storedBytes);
    await machine.finish(store.close());
    machine.time.passAtOnce(DAY / SHIFTS_A_DAY);
  }
  assert.ok(Math.max(...bytes.slice(24)) <= 1.5 * Math.max(...bytes.slice(0, 12)), bytes.join());
});

/** Ends with one record, whose entry lies between dead ones. */
async function forceDown(store: Store): Promise<void> {
  const feed = await store.feed('all', { prefix: '' });
  const positions = new Map<string, number>();
  for (const shift of [0, 1]) await work(store, shift);
  await checkFeed(store, positions);
  for (const { name } of await store.streams()) if (name !== 'audit') await store.deleteStream(name);
  await store.flush();
  assert.equal((await store.compact({ force: true })).recordsDropped, 0);
  await checkFeed(store, positions);
  const { records, runs, userBytes } = await totalsOf(feed);
  assert.deepEqual({ records, runs }, { records: 1, runs: 1 });
  assert.ok(userBytes <= 12, `a page of ${userBytes} bytes`);
  assert.equal(await feed.queryOffset('stalled'), 1);
  assert.equal((await store.compact({ force: true })).jobs, 0);
  assert.deepEqual((await store.verify()).problems, []);
}

test('force leaves only live entries, with real threads and after a truncation', async (t) => {
  useThreads(t);
  const directory = temporaryDirectory();
  atEnd(t, () => directory.remove());
  const store = await open({ dir: directory.path, compaction: false });
  atEnd(t, () => store.close());
  await store.feed('all', { prefix: '' });
  const audit = await store.stream('audit');
  await audit.append('truncated');
  await audit.truncate({ after: -1 });
  await forceDown(store);
});

test('force leaves only live entries on PostgreSQL', async (t) => {
  const postgres = findPostgres();
  if ('missing' in postgres) {
    t.skip(postgres.missing);
    return;
  }
  const server = await PostgresServer.start(postgres.bin);
  atEnd(t, () => server.stop());
  const machine: Machine = new Machine(() => Promise.resolve(coordinator));
  const { coordinator } = await openForContract(server, machine.time, COORDINATOR_TIMES_DEFAULT);
  atEnd(t, () => {
    machine.kill();
    return coordinator.close();
  });
  await machine.finish(forceDown(await machine.open({ ...DISKLESS, compaction: false })));
});
