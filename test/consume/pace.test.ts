/** What a backlog costs, and when retries run. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import type { Store, StreamRecord } from '../../src/index.ts';
import { ConsumerSource } from '../../src/internal.ts';
import { consume } from '../../src/products/consume/index.ts';
import { numbered, openStore } from '../support/test-store.ts';
import { Machine } from './machine.ts';
import { copiesMade, drain, fail, hang, HOUR, keyed, leaveWaiting, start } from './running.ts';
import { sourceOf } from './workload.ts';

type Sleep = (milliseconds: number) => Promise<void>;

async function inSimulatedTime(t: TestContext, scenario: (store: Store, sleep: Sleep) => Promise<void>): Promise<void> {
  const machine = new Machine(t, 'local', 1);
  const { store, environment } = await machine.boot();
  await machine.finish(scenario(store, (milliseconds) => environment.timers.sleep(milliseconds)));
}

for (const kind of ['stream', 'feed'] as const) {
  for (const options of [{}, { deletionDeadline: HOUR }]) {
    test(`${kind}: waiting records are read in ranges: ${JSON.stringify(options)}`, async (t) => {
      const store = await openStore(t, { wal: {} });
      const [stream, source] = [await store.stream('s', { ifNew: options }), await sourceOf(store, kind)];
      await stream.appendMany(keyed(...numbered(2_000)));
      await leaveWaiting(t, source, 2_000);
      await store.flush();
      const [lookups, seen] = [t.mock.method(stream.readParts().context.coordinator, 'findRuns'), [] as string[]];
      await consume(source, 'c', ({ value }) => seen.push(String(value)), { untilIdle: true });
      assert.deepEqual(seen, numbered(2_000));
      assert.ok(lookups.mock.callCount() < 200, `${lookups.mock.callCount()} lookups`);
    });
  }

  test(`${kind}: a restart with a waiting record does not copy the backlog behind it`, (t) =>
    inSimulatedTime(t, async (store, sleep) => {
      const source = await sourceOf(store, kind);
      await (await store.stream('s')).appendMany(keyed(...numbered(15_000)));
      const stop = new AbortController();
      const first = consume(source, 'c', hang, { signal: stop.signal });
      while ((await source.offsets())[0]?.waiting !== 1) await sleep(10);
      stop.abort();
      await first;
      await consume(source, 'c', ({ offset }) => offset > 3 || sleep(600), { concurrency: 8, untilIdle: true });
      assert.equal((await source.offsets())[0]?.lag, 0);
      assert.equal(await copiesMade(source), 1);
    }));
}

test('a key that recovers alone reads few of the copies of other keys', async (t) => {
  // Each save writes a group of copies. In real time, a slow machine saves more often, and so has more ranges to read.
  const machine = new Machine(t, 'local', 1);
  const { store } = await machine.boot(5, { slots: 2, slotBytes: 4 * 1024 * 1024 });
  const stream = await machine.finish(store.stream('s'));
  await machine.finish(stream.appendMany(numbered(8_000).map((value, at) => ({ key: String(at % 100), value }))));
  await machine.finish(leaveWaiting(t, stream, 8_000));
  const reads = t.mock.method(await machine.finish(new ConsumerSource(stream).openPart('c', 'copies')), 'readBatches');
  const consumer = start(t, stream, ({ key }) => String(key) === '7' || fail(), {
    attempts: Infinity,
    backoff: () => HOUR,
  });
  await machine.finish(consumer.shows(stream, { waiting: 7_920 }).then(consumer.stop));
  const read = reads.mock.calls.reduce(
    (sum, { arguments: [range] }) => sum + Number(range?.to) - Number(range?.from),
    0,
  );
  assert.ok(read > 80 && read < 4_000, `${read} copies were read`);
});

test('a key that becomes free is served from behind the backlog of a busy one', (t) =>
  inSimulatedTime(t, async (store, sleep) => {
    const stream = await store.stream('s');
    await stream.appendMany(keyed('a0', ...numbered(25_000), 'a1'));
    const [seen, stop] = [[] as string[], new AbortController()];
    const handler = async ({ offset, value }: StreamRecord) => {
      await sleep(offset === 0 ? 2_000 : 100);
      seen.push(String(value));
      if (String(value) === 'a1') stop.abort();
    };
    await consume(stream, 'c', handler, { concurrency: 3, signal: stop.signal });
    const busy = seen.filter((value) => !value.startsWith('a'));
    assert.ok(busy.length < 100, `${busy.length} records of the busy key came first`);
    await consume(stream, 'c', ({ value }) => busy.push(String(value)), { untilIdle: true });
    assert.deepEqual(busy, numbered(25_000));
  }));

test('the backlog of a key that keeps failing outlasts a trim, also behind a slow key', async (t) => {
  const stream = await (await openStore(t, { wal: {} })).stream('s');
  await stream.appendMany(keyed('rough', 'slow', 'second', ...numbered(12_000)));
  const consumer = start(
    t,
    stream,
    (record, call) => (record.offset + call.attempt === 1 ? fail() : hang(record, call)),
    { concurrency: 3 },
  );
  await consumer.shows(stream, { waiting: 12_003 });
  await consumer.stop();
  await stream.trim(12_003);
  assert.equal((await drain(t, stream)).values.length, 12_003);
});

test('retries that keep failing take turns with new keys', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  await stream.appendMany(numbered(200));
  const seen: number[] = [];
  const consumer = start(t, stream, ({ offset }) => seen.push(offset) && fail(), { attempts: Infinity });
  await consumer.when(() => seen.includes(199));
  await consumer.stop();
  assert.equal(Math.round(seen.indexOf(199) / 200), 2);
});

for (const isCorrected of [false, true]) {
  test(`a clock that is behind at the start parks no key, if it is ${isCorrected ? '' : 'never '}corrected`, async (t) => {
    const stream = await (await openStore(t)).stream('s');
    await stream.append('x');
    const first = start(t, stream, fail, { attempts: Infinity, backoff: () => (isCorrected ? HOUR : 500) });
    await first.shows(stream, { waiting: 1 });
    await first.stop();
    let shift = -24 * HOUR;
    t.mock.method(stream.readParts().context.clock, 'now', () => Date.now() + shift);
    const seen: string[] = [];
    const second = start(t, stream, ({ value }) => seen.push(String(value)));
    await second.shows(stream, { offset: await stream.append('y') });
    if (isCorrected) shift = 2 * HOUR;
    await second.shows(stream, { lag: 0 });
    assert.deepEqual(seen.sort(), ['x', 'y']);
  });
}
