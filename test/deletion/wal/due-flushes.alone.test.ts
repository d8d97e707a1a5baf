/** `wal.flushInterval: 'auto'`: a slot of many streams waits, but not while anything needs its records. */
import assert from 'node:assert/strict';
import { suite, test, type TestContext } from 'node:test';
import { attachProducer, type OpenOptions, type Store, type Stream, type StreamOptions } from '../../../src/index.ts';
import { systemTimers } from '../../../src/base/timers.ts';
import { Memtable } from '../../../src/memtable/memtable.ts';
import { systemEnvironment } from '../../../src/store/config/environment.ts';
import { SimulatedTime } from '../../../src/testing/simulated-time.ts';
import { until } from '../../support/child-processes.ts';
import { SimulatedHost } from '../../support/simulated-host.ts';
import { useThreads } from '../../support/single-thread.ts';
import { StoreFolder } from '../../support/test-store.ts';

/** They wait for 40 s. */
const NAMES = Array.from({ length: 4_000 }, (_, index) => `device-${index}`);
const DAY = 86_400_000;
const WAL = { slots: 4, slotBytes: 1 << 20 };

interface Fleet {
  readonly host: SimulatedHost;
  readonly store: Store;
  readonly streams: Stream[];
  /** Appends a record to each stream. */
  readonly round: () => Promise<unknown>;
  /** Lets the seconds pass, and returns how many records were flushed in them. */
  readonly pass: (seconds: number) => Promise<number>;
}

async function fleet(t: TestContext, config: StreamOptions = {}, options: OpenOptions = {}): Promise<Fleet> {
  const host = new SimulatedHost(t);
  const store = await host.open({ wal: WAL, ...options });
  const streams = await Promise.all(NAMES.map((name) => store.stream(name, { ifNew: config })));
  const pass = async (seconds: number): Promise<number> => {
    const before = store.stats().flush!.records;
    await host.pass(seconds * 1_000, seconds);
    await host.pass(0, 5);
    return store.stats().flush!.records - before;
  };
  // The slot's timer and those of the tasks are out of step.
  await pass(3);
  return { host, store, streams, pass, round: () => Promise.all(streams.map((stream) => stream.append('reading'))) };
}

suite('the automatic flush interval', () => {
  test('ends when half of the streams are new, at 2,048 or more', async (t) => {
    const flushedAfter = async (old: number, created: number, flushInterval: number | 'auto') => {
      const { store, streams, round, pass } = await fleet(t, {}, { wal: { ...WAL, flushInterval } });
      await round();
      await store.flush();
      await Promise.all(streams.slice(0, old).map((stream) => stream.append('old')));
      await Promise.all(NAMES.slice(0, created).map(async (name) => (await store.stream(`new-${name}`)).append('new')));
      await store.stream('one more');
      await pass(1);
      return store.stats().flush!.records - NAMES.length;
    };
    assert.equal(await flushedAfter(0, 2_048, 'auto'), 2_048);
    assert.equal(await flushedAfter(0, 2_047, 'auto'), 0);
    assert.equal(await flushedAfter(4_000, 2_048, 'auto'), 0);
    assert.equal(await flushedAfter(0, 2_048, 60_000), 0);
  });

  test('is the default, also under distant limits, and info() is current meanwhile', async (t) => {
    const config = { retention: { maxAge: DAY, maxBytes: 1 << 20 }, deletionDeadline: DAY };
    const { host, store, streams, round, pass } = await fleet(t, config);
    await store.stream('idle', { ifNew: { retention: { maxAge: 1_000 } } });
    const start = host.time.now();
    await round();
    assert.equal(await pass(39), 0);
    await round();
    const { records, userBytes, firstTimestamp, lastTimestamp, runs } = await streams[0]!.info();
    assert.deepEqual([records, userBytes, firstTimestamp, lastTimestamp, runs], [2, 14, start, start + 39_000, 0]);
    assert.equal(await pass(1), 2 * NAMES.length);

    await Promise.all(streams.slice(0, 1_100).map((stream) => stream.append('reading')));
    const visit = t.mock.method(Memtable.prototype, 'visit');
    await pass(9);
    assert.equal(new Set(visit.mock.calls.map((call) => call.arguments[0])).size, 1_100, 'idle streams cost nothing');
  });

  test('gives way to a short maxLag', async (t) => {
    const { round, pass } = await fleet(t, { cleanup: 'compact', keyCompaction: { maxLag: 60_000 } });
    await round();
    assert.equal(await pass(10), NAMES.length);
  });

  test('gives way to a number, whatever the streams and their retention', async (t) => {
    const { round, pass } = await fleet(
      t,
      { retention: { maxAge: 1_000 } },
      { wal: { ...WAL, flushInterval: 25_000 } },
    );
    await round();
    assert.deepEqual([await pass(24), await pass(1)], [0, NAMES.length]);
  });

  test('holds in the lane of a producer, until retention needs a record', async (t) => {
    useThreads(t);
    const time = new SimulatedTime();
    const timers = time.process();
    const hold = (): (() => void) => systemTimers.hold();
    const store = await new StoreFolder(t, { ...systemEnvironment, timers: Object.assign(timers, { hold }) }).open({
      wal: WAL,
    });
    const after = t.mock.method(systemTimers, 'after', timers.after.bind(timers));
    const producer = await attachProducer(await store.producer());
    const held = await Promise.all(NAMES.map((name) => producer.stream(name)));
    await Promise.all(held.map((stream) => stream.append('reading', { timestamp: 1e11 })));
    time.passAtOnce(10_000);
    assert.equal(after.mock.calls.at(-1)?.arguments[0], 30_000);
    await until('the slot is checked', async () => store.stats().background['flushes']?.lastSuccessAt !== undefined);
    const stream = await store.stream('device-0');
    await stream.configure({ retention: { maxAge: DAY } });
    const { lastTimestamp, runs } = await stream.info();
    assert.deepEqual([lastTimestamp, runs], [1e11, 0]);
    time.passAtOnce(10_000);
    await until('the record expires', async () => (await stream.info()).firstOffset === 1, 30_000);
    await producer.close();
  });
});

test('retention takes no more than 10 s in a slot of many streams', async (t) => {
  const { host, store, round, pass } = await fleet(t, {}, { wal: { ...WAL, flushInterval: 'auto' } });
  const startOf = async (
    retention: NonNullable<StreamOptions['retention']>,
    write: (stream: Stream) => Promise<unknown>,
  ): Promise<number> => {
    await store.deleteStream('limited');
    const stream = await store.stream('limited', { ifNew: { retention } });
    await write(stream);
    await round();
    await pass(10);
    return (await stream.info()).firstOffset;
  };
  const old = { timestamp: host.time.now() - 2 * DAY };
  assert.equal(await startOf({ maxAge: 1_000 }, (stream) => stream.append('a')), 1);
  assert.equal(await startOf({ maxAge: DAY }, (stream) => stream.append('a', old)), 1);
  const exceed = async (stream: Stream): Promise<void> => {
    for (const bytes of [5, 95]) await stream.append('x'.repeat(bytes)).then(() => store.flush());
    await stream.append('12345');
  };
  assert.equal(await startOf({ maxBytes: 100 }, exceed), 1);
  const truncate = async (stream: Stream): Promise<void> => {
    await stream.appendMany(['a', 'b']);
    await store.flush();
    await stream.truncate({ after: 0 });
  };
  assert.equal(await startOf({ maxAge: 1_000 }, truncate), 1);
  await (await store.stream('fast', { ifNew: { retention: { maxBytes: 100 } } })).append('x'.repeat(30));
  await round();
  assert.equal(await pass(10), NAMES.length + 1, 'a run stays small beside its limit');
});

test('compact() applies retention to the records of a waiting slot', async (t) => {
  const { store, streams, round, pass } = await fleet(t);
  await round();
  await pass(13);
  await streams[0]!.configure({ retention: { maxAge: 1_000 } });
  await store.compact();
  assert.equal((await streams[0]!.info()).firstOffset, 1);
});

suite('a replaced record in a slot of many streams', () => {
  async function replaced(
    t: TestContext,
    config: StreamOptions,
    options?: OpenOptions,
  ): Promise<Fleet & { compacted: Stream }> {
    const made = await fleet(t, {}, options);
    const compacted = await made.store.stream('table', {
      ifNew: { cleanup: 'compact', compression: 'none', ...config },
    });
    for (const value of ['the secret', 'the successor']) await compacted.append(value, { key: 'k' });
    await made.round();
    return { ...made, compacted };
  }

  test('is erased well within its deadline', async (t) => {
    const { host, compacted, pass } = await replaced(t, { deletionDeadline: 200_000 });
    assert.equal(await pass(10), NAMES.length + 2);
    await pass(29);
    assert.equal((await compacted.info()).records, 1);
    await pass(100);
    assert.deepEqual([host.holds('the secret'), host.holds('the successor')], [false, true]);
  });

  test('is flushed soon if a backdated successor brings its deadline near', async (t) => {
    const { host, compacted, pass } = await replaced(t, { deletionDeadline: DAY });
    await compacted.append('late', { key: 'k', timestamp: host.time.now() - DAY });
    assert.equal(await pass(10), NAMES.length + 3);
  });

  test('goes as soon as short compaction settings say', async (t) => {
    const { compacted, pass } = await replaced(
      t,
      {},
      { compaction: { minFirstGenerationAge: 0, maxFirstGenerationAge: 0, tombstoneRetention: 0 } },
    );
    await pass(30);
    assert.equal((await compacted.info()).records, 1);
  });

  test('otherwise waits, but not for a forced compaction', async (t) => {
    const { store, compacted, pass } = await replaced(t, {});
    assert.equal(await pass(20), 0);
    await store.compact();
    assert.equal((await compacted.info()).runs, 0);
    await store.compact({ force: true });
    assert.equal((await compacted.info()).records, 1);
  });

  test('leaves the WAL within the deadline of its deleted stream', async (t) => {
    const { host, store, pass } = await replaced(t, { deletionDeadline: 60_000 });
    const wal = '/data/store/wal';
    const isLogged = (): boolean =>
      host.disk.listSync(wal).some((name) => Buffer.from(host.disk.contentOf(`${wal}/${name}`)).includes('the secret'));
    await store.deleteStream('table');
    assert.equal(isLogged(), true);
    await pass(32);
    assert.deepEqual([isLogged(), host.holds('the secret')], [false, false]);
  });
});

test('the time range of info() follows unflushed appends and truncations', async (t) => {
  const store = await new SimulatedHost(t).open();
  const stream = await store.stream('a');
  const range = (): Promise<unknown[]> => stream.info().then((info) => [info.firstTimestamp, info.lastTimestamp]);
  assert.deepEqual(await range(), [undefined, undefined]);
  await stream.append('a', { timestamp: 500 });
  await store.flush();
  await stream.appendMany(
    Array.from({ length: 100 }, (_, index) => ({ value: 'b', timestamp: 500 + (index % 2 === 0 ? index : -index) })),
  );
  assert.deepEqual(await range(), [401, 598]);
  await stream.truncate({ after: 50 });
  assert.deepEqual(await range(), [451, 548]);
  await store.flush();
  assert.deepEqual(await range(), [451, 548]);
});
