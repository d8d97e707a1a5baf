import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test, type TestContext } from 'node:test';
import { Signal } from '../../src/base/signal.ts';
import { type Coordinator, ONE_RUN } from '../../src/coordinator/coordinator.ts';
import { MillraceError } from '../../src/errors/millrace-error.ts';
import type { Stream } from '../../src/index.ts';
import { DirectoryObjectStore } from '../../src/object/directory-object-store.ts';
import { isDense } from '../../src/read/run-counts.ts';
import { streamInfo } from '../../src/read/stream-info.ts';
import { lagsIn } from '../../src/offsets/lag/consumer-lag.ts';
import { sharedStores } from '../support/shared-stores.ts';
import { collect, numbered, openStore } from '../support/test-store.ts';
import { until } from '../support/child-processes.ts';

function keyed(count: number, from: number) {
  return numbered(count).map((text, index) => ({ key: `${(from + index) ** 2 % 997}`, value: text.padEnd(500) }));
}

async function checkLags(stream: Stream) {
  const readable = (await collect(stream.read())).map(({ offset }) => offset);
  const { records, firstOffset } = await stream.info();
  assert.equal(records, readable.length);
  const consumers = await stream.offsets();
  assert.ok(consumers.length > 5);
  for (const { offset, lag } of consumers)
    assert.equal(lag, Math.max(0, readable.at(-1)! - Math.max(offset, firstOffset - 1)));
  assert.deepEqual(
    await stream.lags(),
    consumers.map((consumer) => ({ ...consumer, lag: readable.filter((offset) => offset > consumer.offset).length })),
  );
}

for (const mode of ['local', 'shared']) {
  test(`lags counts the records that a read returns, and offsets the offsets, in a ${mode} store`, async (t) => {
    const store = await openStore(t, mode === 'shared' ? (await sharedStores()).options : {});
    const stream = await store.stream('table', { cleanup: 'compact' });
    await stream.appendMany(keyed(1_200, 0));
    const batch = store.batch();
    for (let offset = 1_199; offset >= 0; offset -= 37) batch.storeOffset(stream, `at ${offset}`, offset);
    await batch.commit();
    await store.flush();
    assert.ok((await store.compact({ force: true })).recordsDropped > 500);
    for (const change of [
      () => undefined,
      () => stream.appendMany(keyed(50, 300)),
      () => store.flush(),
      () => store.compact({ force: true }),
      () => stream.trim(600),
      () => mode === 'local' && stream.truncate({ after: 1_100 }),
      () => stream.appendMany(keyed(200, 0)),
      () => store.flush(),
      () => stream.configure({ cleanup: 'delete' }),
    ]) {
      await change();
      await checkLags(stream);
    }
  });
}

/** Two records for each key, compacted, and one in memory. The consumer is in the middle of the run. */
async function halved(t: TestContext, keys: number) {
  const store = await openStore(t);
  const stream = await store.stream('table', { cleanup: 'compact' });
  for (let from = 0; from < keys; from += 100) {
    await stream.appendMany(
      numbered(100, 'key', from).flatMap((key) => [
        { key, value: 'old' },
        { key, value: randomBytes(1_000) },
      ]),
    );
  }
  await store.flush();
  await store.compact({ force: true });
  await stream.append('newest');
  await stream.storeOffset('reader', keys - 1);
  return { store, stream, context: stream.readParts().context };
}

test('a trim at any point of a count does not turn gaps into lag', async (t) => {
  for (const [cleanup, trimAt] of [
    ['compact', 1],
    ['delete', 1],
    ['delete', 2],
  ] as const) {
    const { stream, context } = await halved(t, 100);
    await stream.configure({ cleanup });
    let calls = 0;
    const findRuns: Coordinator['findRuns'] = async (...given) => {
      if (++calls === trimAt) await stream.trim(200);
      return context.coordinator.findRuns(...given);
    };
    const racing = { ...context, coordinator: { ...context.coordinator, findRuns } };
    assert.equal((await lagsIn('records', racing, stream, await stream.offsets()))[0]?.lag, 1);
  }
});

test('a small step of a consumer in a large run takes a small read', async (t) => {
  const { stream } = await halved(t, 4_000);
  assert.equal((await stream.lags())[0]?.lag, 2_001);
  await stream.storeOffset('reader', 4_009);
  const { mock } = t.mock.method(DirectoryObjectStore.prototype, 'read');
  assert.equal((await stream.lags())[0]?.lag, 1_996);
  const bytes = mock.calls.reduce((sum, call) => sum + call.arguments[2], 0);
  assert.ok(bytes > 0 && bytes <= 400_000, `${bytes} bytes`);
});

test('the consumers for HTTP are listed while the object store does not answer', { timeout: 30_000 }, async (t) => {
  const { store, stream, context } = await halved(t, 100);
  const answered = new Signal();
  const scan = context.segments.scan.bind(context.segments);
  const { mock } = t.mock.method(context.segments, 'scan', async function* (...given: Parameters<typeof scan>) {
    await answered.wait();
    yield* scan(...given);
  });
  t.after(context.timers.hold());
  assert.equal((await store.externalConsumers.listWithStored(stream))[0]?.lag, 101);
  answered.notify();
  assert.equal((await stream.lags())[0]?.lag, 51);
  assert.equal(mock.callCount(), 1);
});

test('the metric counts again after a failed read, although no stream has changed', async (t) => {
  const { store, context } = await halved(t, 100);
  Object.assign(context.coordinator, { changeRevisions: () => Promise.resolve({ streams: 'same' }) });
  const { mock } = t.mock.method(context.segments, 'scan', () => {
    throw new MillraceError('ERR_MILLRACE_SEGMENT_CORRUPT', 'a read returned wrong bytes');
  });
  await until(
    'two surveys',
    async () => (await store.freshMetrics()).includes('"reader"} 101') && mock.callCount() > 1,
  );
  mock.restore();
  await until('the count', async () => (await store.freshMetrics()).includes('"reader"} 51'));
});

test('the metric leaves out the gaps of a stream that is no longer compacted', async (t) => {
  const { store, stream } = await halved(t, 100);
  await stream.configure({ cleanup: 'delete' });
  await until('a survey', async () => /^millrace_consumer_lag_timestamp/m.test(await store.freshMetrics()));
  assert.match(store.metrics(), /"reader"\} 51$/m);
});

test('gaps behind a run without any are left out when the stream is no longer compacted', async (t) => {
  const store = await openStore(t, { compaction: { targetBytes: 65_536 } });
  const stream = await store.stream('table', { cleanup: 'compact' });
  const { context } = stream.readParts();
  for (const records of [
    numbered(500, 'unique').map((key) => ({ key, value: randomBytes(1_000) })),
    numbered(200).map((value, index) => ({ key: `${index >> 1}`, value })),
  ]) {
    await stream.appendMany(records);
    await store.flush();
    await store.compact({ force: true });
  }
  await stream.configure({ cleanup: 'delete' });
  await stream.storeOffset('reader', 0);
  // As if the gaps lay many runs ahead.
  const findRuns: Coordinator['findRuns'] = (id, from) => context.coordinator.findRuns(id, from, ONE_RUN);
  const streamTotals = (id: number) => context.coordinator.streamTotals(id);
  const distant = {
    ...context,
    coordinator: { ...context.coordinator, findRuns, streamTotals, streams: async () => [] },
  };
  assert.ok((await findRuns(stream.streamId, 0, ONE_RUN)).runs.every(isDense));
  const check = async (lag: number) => {
    await store.flush();
    assert.equal((await stream.info()).records, lag + 1);
    assert.equal((await stream.lags())[0]?.lag, lag);
    assert.equal((await lagsIn('records', distant, stream, await stream.offsets()))[0]?.lag, lag);
  };
  await check(599);
  // The totals now have as many records as offsets.
  await stream.truncate({ after: 599 });
  await check(549);
  await stream.truncate({ after: 549 });
  await check(524);
});

test('info() walks the runs of a stream without gaps once for each truncation', async (t) => {
  const store = await openStore(t, { compaction: false });
  const stream = await store.stream('log');
  await stream.appendMany(numbered(10));
  await store.flush();
  const { coordinator } = stream.readParts().context;
  const { mock } = t.mock.method(coordinator, 'findRuns', coordinator.findRuns.bind(coordinator));
  for (const after of [7, 4]) {
    await stream.truncate({ after });
    await store.flush();
    mock.resetCalls();
    for (let call = 0; call < 3; call += 1) assert.equal((await stream.info()).records, after + 1);
    assert.equal(mock.calls.filter((call) => call.arguments[2] !== ONE_RUN).length, 1);
  }
});

test('a distant consumer of a truncated stream without gaps costs one walk', async (t) => {
  const store = await openStore(t, { compaction: false });
  const stream = await store.stream('log');
  for (const value of numbered(40)) await stream.append(value).then(() => store.flush());
  await stream.truncate({ after: 38 });
  await stream.storeOffset('reader', 0);
  await store.flush();
  const { coordinator } = stream.readParts().context;
  const { mock } = t.mock.method(coordinator, 'findRuns', coordinator.findRuns.bind(coordinator));
  for (let call = 0; call < 3; call += 1) assert.equal((await stream.lags())[0]?.lag, 38);
  const answers = await Promise.all(mock.calls.map(async (call) => call.result));
  assert.equal(answers.filter((found) => found?.runs.length === 39 || found?.runs.length === 38).length, 1);
});

test('info() does not start again when a truncated stream with gaps only grows', async (t) => {
  const { store, stream, context } = await halved(t, 100);
  await stream.truncate({ after: 149 });
  await store.flush();
  let appended = 0;
  const findRuns: Coordinator['findRuns'] = async (...given) => {
    if (++appended < 10) await stream.append('more').then(() => store.flush());
    return context.coordinator.findRuns(...given);
  };
  const streamTotals = (id: number) => context.coordinator.streamTotals(id);
  const coordinator = { ...context.coordinator, streams: async () => [], findRuns, streamTotals };
  const { records, durableOffset } = await streamInfo({ ...context, coordinator }, stream, {
    nextOffset: 150,
    epoch: 1,
  });
  assert.deepEqual([records, durableOffset], [75, 150]);
});

test('info() counts a truncated run in full while it is unreadable', async (t) => {
  const { store, stream, context } = await halved(t, 100);
  await stream.truncate({ after: 149 });
  await store.flush();
  const { mock } = t.mock.method(context.segments, 'scan', () => {
    throw new MillraceError('ERR_MILLRACE_SEGMENT_CORRUPT', 'a read returned wrong bytes');
  });
  assert.equal((await stream.info()).records, 100);
  mock.restore();
  assert.equal((await stream.info()).records, 75);
});

test('info() answers while the read of a truncated run hangs, and is exact after it', async (t) => {
  const { store, stream, context } = await halved(t, 100);
  await stream.truncate({ after: 149 });
  await store.flush();
  const answer = new Signal();
  const scan = context.segments.scan.bind(context.segments);
  const { mock } = t.mock.method(context.segments, 'scan', async function* (...given: Parameters<typeof scan>) {
    await answer.wait();
    yield* scan(...given);
  });
  assert.equal((await stream.info()).records, 100);
  answer.notify();
  assert.deepEqual([(await stream.info()).records, mock.callCount()], [75, 1]);
});

/** A store whose streams do not change, and a scrape that waits for its survey. */
async function idle(t: TestContext) {
  const { store, context } = await halved(t, 100);
  Object.assign(context.coordinator, { changeRevisions: () => Promise.resolve({ streams: 'same' }) });
  const scrape = async () => {
    const now = Date.now();
    await until('a survey', () => store.freshMetrics().then(() => (store.lagGauge.surveyedAt ?? 0) >= now));
    return store.lagGauge.largest()[0]?.lag;
  };
  return { store, context, scrape };
}

test('the metric counts again after the coordinator has failed during a count', async (t) => {
  const { context, scrape } = await idle(t);
  const findRuns = context.coordinator.findRuns.bind(context.coordinator);
  const { mock } = t.mock.method(context.coordinator, 'findRuns', (...given: Parameters<typeof findRuns>) => {
    if (given[1] === 100) throw new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'the connection was lost');
    return findRuns(...given);
  });
  assert.deepEqual([await scrape(), await scrape()], [101, 101]);
  mock.restore();
  assert.equal(await scrape(), 51);
});

test('a segment that stays unreadable does not make each scrape survey the other streams', async (t) => {
  const { store, context, scrape } = await idle(t);
  const other = await store.stream('other');
  t.mock.method(context.segments, 'scan', () => {
    throw new MillraceError('ERR_MILLRACE_SEGMENT_CORRUPT', 'a read returned wrong bytes');
  });
  assert.deepEqual([await scrape(), await scrape()], [101, 101]);
  const { mock } = t.mock.method(context.coordinator, 'findRuns');
  await scrape();
  assert.equal(mock.calls.filter((call) => call.arguments[0] === other.streamId).length, 0);
});
