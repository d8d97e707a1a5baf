import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { Background } from '../../src/base/background.ts';
import { ManualClock } from '../../src/base/clock.ts';
import { systemTimers } from '../../src/base/timers.ts';
import type { Store } from '../../src/index.ts';
import { LAG_SERIES_MAX, LagGauge, type StreamLags } from '../../src/offsets/lag/lag-gauge.ts';
import { until } from '../support/child-processes.ts';
import { numbered, StoreFolder } from '../support/test-store.ts';

/** `stream/consumer lag` of each series. */
function lagsIn(text: string): string[] {
  const series = text.matchAll(/^millrace_consumer_lag_records\{stream="(.*)",consumer="(.*)"\} (\d+)$/gm);
  return [...series].map(([, stream, consumer, lag]) => `${stream}/${consumer} ${lag}`);
}

/** The lags of a store's first survey. */
async function surveyed(store: Store): Promise<string[]> {
  let text = '';
  await until('the survey', async () => (text = await store.freshMetrics()).includes('lag_timestamp'));
  return lagsIn(text);
}

async function fill(store: Store, name: string, offsets: Record<string, number>): Promise<void> {
  const stream = await store.stream(name);
  await stream.appendMany(numbered(10));
  for (const [consumer, offset] of Object.entries(offsets))
    await stream.storeOffset(consumer, offset, { durable: true });
}

suite('the lag metric of a store', () => {
  test('is current for streams in use, from the first call on', async (t) => {
    const store = await new StoreFolder(t).open();
    await fill(store, 's', { slow: 2, quick: 9 });
    assert.deepEqual(lagsIn(store.metrics()), ['s/slow 7', 's/quick 0']);
    const stream = await store.stream('s');
    await stream.append('more');
    await stream.deleteOffset('quick');
    assert.deepEqual(lagsIn(store.metrics()), ['s/slow 8']);
  });

  test('counts no record before it is durable', async (t) => {
    const store = await new StoreFolder(t).open();
    await fill(store, 's', { reader: 2 });
    await store.flush();
    const appended = (await store.stream('s')).appendMany(numbered(5));
    assert.deepEqual(lagsIn(store.metrics()), ['s/reader 7']);
    await appended;
    assert.deepEqual(lagsIn(store.metrics()), ['s/reader 12']);
  });

  for (const [kind, options, reopening] of [
    ['with a WAL', {}, {}],
    ['without a WAL', { wal: false }, { wal: false }],
    ['read-only', {}, { readOnly: true }],
  ] as const) {
    test(`covers streams that nobody has opened, and overtaken consumers: ${kind}`, async (t) => {
      const folder = new StoreFolder(t);
      const first = await folder.open(options);
      await fill(first, 'a', { reader: 6 });
      await fill(first, 'b', { overtaken: 1 });
      await fill(first, 'c', {});
      await fill(first, 'emptied', { overtaken: 4, done: 9 });
      await (await first.stream('b')).trim(5);
      await (await first.stream('emptied')).trim(10);
      await first.close();
      assert.deepEqual(await surveyed(await folder.open(reopening)), [
        'b/overtaken 5',
        'a/reader 3',
        'emptied/done 0',
        'emptied/overtaken 0',
      ]);
    });
  }

  test('counts offsets and records that were recovered from the WAL', async (t) => {
    const folder = new StoreFolder(t);
    const store = await folder.open();
    await fill(store, 'flushed', { reader: 8 });
    await store.flush();
    await fill(store, 'flushed', {});
    await fill(store, 'unflushed', { reader: 4 });
    assert.deepEqual(await surveyed(await folder.openKilled()), ['flushed/reader 11', 'unflushed/reader 5']);
  });
});

/** A gauge over `streams`, whose surveys take `duration` each and fail while `isDown`. */
function gaugeOver(streams: StreamLags[]) {
  const clock = new ManualClock();
  const world = { duration: 0, isDown: false, surveys: 0 };
  async function* all() {
    world.surveys += 1;
    clock.advance(world.duration);
    await Promise.resolve();
    if (world.isDown) throw new Error('down');
    yield* streams;
  }
  const gauge = new LagGauge({ all, atHand: () => [] }, new Background(clock, systemTimers));
  const values = () => gauge.metrics().map(({ samples }) => samples.map(({ value }) => value));
  return { gauge, clock, world, values };
}

const streamWith = (lag: number): StreamLags => [`s${lag}`, [{ reference: 'c', offset: 0, lag }]];

suite('LagGauge', () => {
  test('keeps the largest lags only', async () => {
    const lags = Array.from({ length: 5_000 }, (_, index) => (index * 37) % 5_000);
    const { gauge, values } = gaugeOver(lags.map(streamWith));
    await gauge.refresh();
    assert.deepEqual(values()[0], lags.sort((left, right) => right - left).slice(0, LAG_SERIES_MAX));
  });

  test('runs one survey at a time, and rests after long ones', async () => {
    const { gauge, clock, world } = gaugeOver([]);
    await Promise.all([gauge.refresh(), gauge.refresh()]);
    world.duration = 1_250;
    await gauge.refresh();
    await gauge.refresh();
    clock.advance(19_999);
    await gauge.refresh();
    assert.equal(world.surveys, 3);
    clock.advance(1);
    await gauge.refresh();
    assert.equal(world.surveys, 4);
  });

  test('does not rest after surveys that an outage has made long', async () => {
    const { gauge, world } = gaugeOver([]);
    await gauge.refresh();
    world.duration = 600_000;
    for (const isDown of [true, true, false, false]) {
      world.isDown = isDown;
      await gauge.refresh();
    }
    assert.equal(world.surveys, 5);
  });

  test('keeps lags and timestamp through an outage, and drops a deleted stream after it', async () => {
    const streams = [streamWith(2), streamWith(1)];
    const { gauge, clock, world, values } = gaugeOver(streams);
    await gauge.refresh();
    const before = values();
    streams.pop();
    clock.advance(5_000);
    world.isDown = true;
    await gauge.refresh();
    assert.deepEqual(values(), before);
    world.isDown = false;
    await gauge.refresh();
    assert.deepEqual(values(), [[2], [], [], [], [0], [clock.now() / 1_000]]);
  });

  test('does not keep a scrape waiting for a survey that hangs', async () => {
    const all = () => ({ [Symbol.asyncIterator]: () => ({ next: () => new Promise<never>(() => undefined) }) });
    const timers = { ...systemTimers, after: (_: number, action: () => void) => (action(), () => undefined) };
    const gauge = new LagGauge({ all, atHand: () => [streamWith(4)] }, new Background(new ManualClock(), timers));
    await gauge.refresh();
    assert.deepEqual(
      gauge.metrics().map(({ samples }) => samples.length),
      [1, 0, 0, 0, 0, 0],
    );
  });
});
