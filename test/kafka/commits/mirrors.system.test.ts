import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attachProducer, type ConsumerOffset } from '../../../src/index.ts';
import { consume } from '../../../src/products/consume/index.ts';
import { serve } from '../../../src/products/server/server.ts';
import { MillraceError } from '../../../src/errors/millrace-error.ts';
import { atEnd } from '../../support/at-end.ts';
import { sharedStores } from '../../support/shared-stores.ts';
import { useThreads } from '../../support/single-thread.ts';
import { numbered } from '../../support/test-store.ts';
import { DAY, Subject } from './subject.ts';

function lagsIn(metrics: string): Record<string, number> {
  const samples = [...metrics.matchAll(/lag_records\{stream="t",consumer="(.*)"\} (\d+)/g)];
  return Object.fromEntries(samples.map(([, group = '', lag]) => [group, Number(lag)]));
}

for (const mode of ['local', 'shared']) {
  test(`lag shows in the metrics and over HTTP in a ${mode} store`, async (t) => {
    const subject = await Subject.open(t, mode === 'shared' ? (await sharedStores()).options : {});
    const stream = await subject.store.stream('t');
    const server = await serve(subject.store, { port: 0 });
    atEnd(t, () => server.close());
    const expect = async (lags: Record<string, number>): Promise<void> => {
      assert.deepEqual(lagsIn(await subject.store.freshMetrics()), lags);
      const { consumers } = (await (await fetch(`${server.url}/v1/streams/t/consumers`)).json()) as {
        consumers?: ConsumerOffset[];
      };
      assert.deepEqual(Object.fromEntries((consumers ?? []).map(({ reference, lag }) => [reference, lag])), lags);
    };
    await subject.commit('zero', 5);
    await subject.commit('zero', 0);
    assert.deepEqual(await stream.offsets(), []);
    await expect({ zero: 10 });
    await stream.trim(3);
    await Promise.all([subject.commit('start', 3), subject.commit('beyond', 12), subject.commit('none', -1)]);
    await stream.appendMany(numbered(3));
    await subject.restart();
    await expect({ zero: 10, start: 10, beyond: 1 });
    for (const group of ['start', 'beyond']) await subject.parts.commits.deleteGroup(group);
    await expect({ zero: 10 });
    await subject.commit('overtaken', 5);
    await stream.trim(9);
    await expect({ zero: 4, overtaken: 4 });
    await stream.trim(13);
    await expect({ zero: 0, overtaken: 0 });
    await stream.append('new');
    await expect({ zero: 1, overtaken: 1 });
    await stream.configure({ cleanup: 'compact' });
    await stream.appendMany(numbered(100).map((value, index) => ({ key: `${index % 2}`, value })));
    await subject.commit('midway', 50);
    await subject.store.flush();
    await subject.store.compact({ force: true });
    await expect({ zero: 3, overtaken: 3, midway: 2 });
    await subject.store.deleteStream('t');
    await expect({});
  });
}

test('an offset that the application has stored outlives the group of the same name', async (t) => {
  const subject = await Subject.open(t);
  const stream = await subject.store.stream('t');
  for (const group of ['before', 'zero']) await stream.storeOffset(group, 4);
  for (const group of ['before', 'between', 'after', 'never']) await subject.commit(group, 5);
  for (const group of ['between', 'after']) await stream.storeOffset(group, 6);
  await subject.commit('between', 9);
  await subject.commit('zero', 0);
  assert.equal(lagsIn(subject.store.metrics())['after'], 3);
  await subject.restart();
  await subject.parts.commits.deleteGroup('after');
  await subject.pass(7 * DAY);
  const left = (await stream.offsets()).map(({ reference, offset }) => `${reference} ${offset}`);
  assert.deepEqual(left, ['after 6', 'before 4', 'between 8', 'zero 4']);
});

test('a mirror that cannot be stored fails neither its commit nor other mirrors', async (t) => {
  const subject = await Subject.open(t, { wal: { slots: 2, slotBytes: 8 * 1024 * 1024 } });
  const stream = await subject.store.stream('t');
  await subject.commit('known', 1);
  const crowd = subject.store.batch();
  for (const reference of numbered(65_535)) crowd.storeOffset(stream, reference, 9);
  await crowd.commit();
  const groups = ['', 'x'.repeat(256), 'surplus', 'known'];
  assert.deepEqual(await Promise.all(groups.map((group) => subject.commit(group, 4))), [0, 0, 0, 0]);
  assert.deepEqual([await stream.queryOffset('known'), await stream.queryOffset('surplus')], [3, undefined]);
  assert.equal(await subject.fetch('surplus'), 4);
});

test('a commit that steps back survives a crash, and so does its mirror', async (t) => {
  const subject = await Subject.open(t);
  assert.deepEqual([await subject.commit('g', 9), await subject.commit('g', 3)], [0, 0]);
  subject.store = await subject.folder.open({ dir: subject.folder.kill() });
  await subject.restart();
  assert.deepEqual([await subject.fetch('g'), await (await subject.store.stream('t')).queryOffset('g')], [3, 2]);
});

test('a commit succeeds beside a running consumer of the same name, and does not move it', async (t) => {
  const subject = await Subject.open(t);
  const stream = await subject.store.stream('t');
  const [stop, done] = [new AbortController(), Promise.withResolvers<void>()];
  const handle = ({ offset }: { offset: number }): void => {
    if (offset === 9) done.resolve();
  };
  const running = consume(stream, 'g', handle, { signal: stop.signal });
  await done.promise;
  assert.deepEqual([await subject.commit('g', 3), await subject.fetch('g')], [0, 3]);
  stop.abort();
  await running;
  assert.equal(await stream.queryOffset('g'), 9);
});

test('a group commits on a stream that a producer thread holds', async (t) => {
  useThreads(t);
  const subject = await Subject.open(t);
  await subject.commit('g', 1);
  const producer = await attachProducer(await subject.store.producer());
  atEnd(t, () => producer.close());
  await (await producer.stream('t')).append('held');
  assert.equal(await subject.commit('g', 4), 0);
  assert.deepEqual(lagsIn(await subject.store.freshMetrics()), { g: 7 });
  await subject.parts.commits.deleteGroup('g');
  assert.deepEqual(lagsIn(await subject.store.freshMetrics()), {});
});

const REMOVALS: Record<string, (subject: Subject) => Promise<unknown>> = {
  deletion: (subject) => subject.parts.commits.deleteGroup('g'),
  'commit of 0': (subject) => subject.commit('g', 0),
  expiry: (subject) => subject.pass(7 * DAY),
};

for (const [name, remove] of Object.entries(REMOVALS)) {
  test(`a crash as soon as the ${name} is durable leaves no mirror`, async (t) => {
    const subject = await Subject.open(t);
    const stream = await subject.store.stream('t');
    await subject.commit('g', 4);
    let left: unknown;
    subject.around = async (commit) => {
      left = await stream.offsets();
      return commit();
    };
    await remove(subject);
    assert.deepEqual(left, []);
  });

  test(`the ${name} is put off while an outage keeps its mirror`, async (t) => {
    const subject = await Subject.open(t);
    const stream = await subject.store.stream('t');
    await subject.commit('g', 4);
    const outage = new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'an outage');
    const { mock } = t.mock.method(stream, 'deleteOffset', () => Promise.reject(outage));
    await remove(subject).catch(() => undefined);
    assert.deepEqual([await subject.fetch('g'), subject.errors], [4, [outage]]);
    mock.restore();
    await remove(subject);
    assert.deepEqual(await stream.offsets(), []);
  });
}
