/** Whole load tests that judge the target's own consumers. They mostly wait, so they run side by side. */
import assert from 'node:assert/strict';
import { suite, test, type TestContext } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { ConsumerWatch, type DrainLimits } from '../../../src/products/load/consumer-watch.ts';
import { load, type LoadResult } from '../../../src/products/load/index.ts';
import { loadPage } from '../../../src/products/load/page.ts';
import type { Target } from '../../../src/products/load/targets.ts';
import { loadText } from '../../../src/products/load/text.ts';
import { fail, start } from '../../consume/running.ts';
import { served } from '../../server/server-fixture.ts';
import { StoreFolder } from '../../support/test-store.ts';

const SHORT = { rate: 50, seconds: 1, warmUp: 0, prefix: 'device-' };
const ALL = ['consumer.lag<=50', 'consumer.drain<60s', 'consumer.failures==0'];

async function service(t: TestContext) {
  const { store, server } = await served(t);
  const options = { ...SHORT, target: server.url, connections: 2 };
  // With a threshold on speed, the outcome does not depend on how busy the machine is.
  const run = (thresholds: string[], more = {}) => load({ ...options, thresholds: ['rate>0', ...thresholds], ...more });
  return { store, run };
}

const actualsOf = ({ thresholds }: LoadResult) => thresholds.slice(1).map(({ actual }) => actual);

/** Ends a load as soon as it has started. `streamsAt` answers each survey by its number. */
async function drained(streamsAt: (survey: number) => unknown, given: Partial<DrainLimits>) {
  let surveys = 0;
  const target = { ownStreams: async () => streamsAt(surveys++), feeds: async () => [] } as unknown as Target;
  const limits = { least: 0, still: Infinity, most: 30_000, expectsConsumers: true, ...given };
  const { signal } = new AbortController();
  const warnings: string[] = [];
  const watch = new ConsumerWatch({ target, prefix: '', limits, signal, warn: (text) => void warnings.push(text) });
  await watch.start();
  return { figures: await watch.drain(signal), warnings };
}

suite("the target's consumers", { concurrency: true }, () => {
  test('a sound service passes whatever failed before, and is a baseline without a threshold', async (t) => {
    const { store, run } = await service(t);
    const feed = await store.feed('devices', { prefix: 'device-' });
    const other = await store.feed('other', { prefix: 'device-old' });
    await (await store.stream('device-old')).appendMany(['dead', 'waiting']);
    await other.storeOffset('elsewhere', 0);
    const backoff = (_attempt: number, _error: unknown, { offset }: { offset: number }) => offset > 0 && 3_600_000;
    const old = (record: object) => 'stream' in record && record.stream === 'device-old' && fail();
    await start(t, feed, old, { backoff }).shows(feed, { waiting: 1, deadLetters: 1 });
    const baseline = await run([], { remove: true });
    const result = await run([...ALL, 'consumer.failures<=1x', 'consumer.drain<100000x'], { baseline });
    assert.equal(result.outcome, 'passed', loadText(result));
    assert.partialDeepStrictEqual(result.consumers!.list, [{ reference: 'c', feed: 'devices', left: 0, failures: 0 }]);
    assert.equal(result.consumers!.list.length, 1);
  });

  test('retries and dead letters count, of a service that starts late', async (t) => {
    const { store, run } = await service(t);
    const begun = Promise.withResolvers<unknown>();
    const testing = run(ALL, { progress: begun.resolve });
    await begun.promise;
    const feed = await store.feed('devices', { prefix: 'device-' });
    start(t, feed, ({ offset }, { attempt }) => (offset === 7 || (offset < 3 && attempt === 1)) && fail(), {
      attempts: 2,
      backoff: () => 0,
    });
    const result = await testing;
    assert.deepEqual([result.outcome, result.consumers!.failures], ['missed', 5]);
    assert.match(loadText(result), /Thresholds: missed consumer.failures==0\n/);
  });

  test('a consumer of only some streams never catches up, and the report plots its lag', async (t) => {
    const { store, run } = await service(t);
    const begun = Promise.withResolvers<unknown>();
    const testing = run(['consumer.lag<25', 'consumer.drain<1s'], { streams: 2, batch: 1, progress: begun.resolve });
    await begun.promise;
    const stream = await store.stream((await store.streams())[0]!.name);
    await (await store.stream(`${stream.name}-output`)).append('of the service');
    for await (const { offset } of stream.read({ follow: true, to: 25 })) await stream.storeOffset('<b>', offset);
    const result = await testing;
    // On a busy machine, both streams may have been without a consumer for most of the load.
    const [lag, drain] = actualsOf(result);
    assert.deepEqual([result.outcome, lag! >= 25, drain], ['missed', true, null]);
    assert.match(loadText(result), /Consumers: they had not caught up .*; 1 stream had none\n/);
    assert.match(loadPage(result), /<h2>Consumers[^]*&lt;b&gt;[^]*<figcaption>Consumer lag/);
    assert.doesNotMatch(loadPage(result), /<b>|NaN|undefined|Infinity/);
  });

  test('followers are no consumers, so every threshold is missed', async (t) => {
    const { run } = await service(t);
    const thresholds = ['consumer.lag<1M', 'consumer.drain<1s', 'consumer.failures==0'];
    const results = await Promise.all([
      // The server lists these streams in two pages.
      run(thresholds, { streams: 101, rate: 101, batch: 1 }),
      load({ ...SHORT, target: new StoreFolder(t).dir, thresholds: ['rate>0', ...thresholds] }),
    ]);
    for (const result of results) {
      assert.deepEqual([result.outcome, result.received > 0, ...actualsOf(result)], ['missed', true, null, null, null]);
      assert.match(loadText(result), /Consumers: none was seen/);
    }
    assert.equal(results[0].consumers!.uncoveredStreams, 101);
    assert.match(loadText(results[1]), /none can run while the test holds the directory/);
  });

  test('a search starts low, and each trial begins without the backlog of the one before', async (t) => {
    const { store, run } = await service(t);
    const feed = await store.feed('devices', { prefix: 'device-' });
    let handled = 0;
    start(t, feed, () => (handled++ === 0 ? sleep(1_500) : undefined));
    const stop = new AbortController();
    const seen: number[][] = [];
    const onTrial = ({ rate }: { rate: number }) => seen.push([rate, handled]) === 2 && stop.abort();
    const options = { rate: undefined, findMax: true, onTrial, signal: stop.signal };
    const result = await run(['p99<60s', 'consumer.drain<1us'], options);
    assert.deepEqual(seen.flat(), [100, 100, 25, 125]);
    assert.match(loadPage(result), /<figcaption>Consumer lag against rate/);
  });

  test('the wait ends although the target has stopped answering surveys', async () => {
    const { figures } = await drained((survey) => (survey === 0 ? [] : new Promise(() => undefined)), { most: 20 });
    assert.partialDeepStrictEqual(figures, { lag: null, drain: null });
  });

  test('the wait ends with a failed survey if no consumer has advanced', async () => {
    const { figures, warnings } = await drained((survey) => (survey === 0 ? [] : fail()), { still: 0 });
    assert.partialDeepStrictEqual(figures, { lag: null, drain: null });
    // One survey belongs to the load, and one to the drain.
    assert.equal(warnings.length, 2);
  });

  test('the wait goes on while a consumer works off the backlog before the measurement', async () => {
    const streamsAt = (survey: number) => {
      const end = survey === 0 ? 10 : 12;
      return [{ name: 's', end, consumers: [{ reference: 'c', offset: survey, lag: end - 1 - survey }] }];
    };
    const { figures } = await drained(streamsAt, { still: 1 });
    assert.partialDeepStrictEqual(figures, { lag: 2, list: [{ left: 0 }] });
    assert.notEqual(figures.drain, null);
  });
});
