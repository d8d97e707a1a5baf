/** Simulated processes of a shared store that stand by, take over and stop. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { consume } from '../../src/products/consume/index.ts';
import { SEED } from '../support/seed.ts';
import { coded, numbered, texts } from '../support/test-store.ts';
import { Machine } from './machine.ts';
import { fail, HOUR, keyed, start } from './running.ts';

test('a standby that starts in an outage waits for its end', async (t) => {
  const machine = new Machine(t, 'shared', SEED);
  const { store, service } = await machine.boot();
  const [stream, seen] = [await machine.finish(store.stream('s')), [] as string[]];
  await machine.finish(stream.append('x'));
  service.setRates({ unavailable: 1 });
  machine.time.after(90_000, () => service.setRates({}));
  await machine.finish(
    consume(stream, 'c', ({ value }) => seen.push(String(value)), { standby: true, untilIdle: true }),
  );
  assert.deepEqual(seen, ['x']);
});

test('a stop in an outage ends 15 s after the last handler, and the consumer can start again', async (t) => {
  const machine = new Machine(t, 'shared', SEED);
  const [{ store, service }, { time }, stop] = [await machine.boot(), machine, new AbortController()];
  const stream = await machine.finish(store.stream('s'));
  await machine.finish(stream.append('x'));
  let endedAt = Infinity;
  const handler = async () => {
    service.setRates({ unavailable: 1 });
    stop.abort();
    await time.sleep(20_000);
    endedAt = time.now();
  };
  await assert.rejects(
    machine.finish(consume(stream, 'c', handler, { signal: stop.signal })),
    coded('ERR_MILLRACE_UNAVAILABLE'),
  );
  assert.equal(Math.round((time.now() - endedAt) / 1_000), 15);
  service.setRates({});
  await machine.finish(consume(stream, 'c', String, { standby: true, untilIdle: true }));
  assert.equal((await machine.finish(stream.offsets()))[0]?.lag, 0);
});

test('dead letters go to a new stream when another process has deleted theirs', async (t) => {
  const machine = new Machine(t, 'shared', SEED);
  const [{ store }, operator] = [await machine.boot(), await machine.boot()];
  const stream = await machine.finish(store.stream('s'));
  await machine.finish(stream.append('x'));
  const batch = store.batch.bind(store);
  const deleteAtNextSave = () => {
    t.mock.method(
      store,
      'batch',
      () => {
        void operator.store.deleteStream('dead.s.c');
        return batch();
      },
      { times: 1 },
    );
    fail();
  };
  await machine.finish(start(t, stream, deleteAtNextSave, { attempts: 1, untilIdle: true }).ended);
  assert.deepEqual(await machine.finish(store.stream('dead.s.c').then((dead) => texts(dead.read()))), ['x']);
});

test('an idle consumer that stops in an outage leaves no append for closing to wait for', async (t) => {
  const machine = new Machine(t, 'shared', SEED);
  const { store, service } = await machine.boot();
  const consumer = start(t, await machine.finish(store.stream('s')), fail);
  await machine.finish(machine.time.sleep(1_000));
  service.setRates({ unavailable: 1 });
  await machine.finish(machine.time.sleep(5_000));
  await assert.rejects(machine.finish(consumer.stop()), coded('ERR_MILLRACE_UNAVAILABLE'));
  await machine.finish(store.close());
});

test('after a stall, no job begins until a save has shown that nobody took over', async (t) => {
  const machine = new Machine(t, 'shared', SEED);
  const { store } = await machine.boot();
  const [stream, saved] = [await machine.finish(store.stream('s')), [] as unknown[]];
  await machine.finish(stream.appendMany(keyed('a0', 'a1', 'a2')));
  const monotonic = machine.time.monotonic.bind(machine.time);
  t.mock.method(machine.time, 'monotonic', () => monotonic() + 15_000 * saved.length);
  await machine.finish(
    consume(stream, 'c', async () => saved.push(await stream.queryOffset('c')), { untilIdle: true }),
  );
  assert.deepEqual(saved, [undefined, 0, 1]);
});

test("a feed's waiting records take few lookups, however slow those are", async (t) => {
  const machine = new Machine(t, 'shared', SEED);
  const { store } = await machine.boot();
  const [feed, stream] = await machine.finish(Promise.all([store.feed('f', { prefix: 's' }), store.stream('s')]));
  await machine.finish(stream.appendMany(numbered(300)));
  const first = start(t, feed, fail, { backoff: () => HOUR });
  await machine.finish(machine.time.sleep(2_000).then(first.stop));
  assert.equal((await machine.finish(feed.offsets()))[0]?.waiting, 300);
  const { coordinator } = stream.readParts().context;
  const findRuns = coordinator.findRuns.bind(coordinator);
  const { mock } = t.mock.method(coordinator, 'findRuns', (...given: Parameters<typeof findRuns>) =>
    machine.time.sleep(1_100).then(() => findRuns(...given)),
  );
  await machine.finish(consume(feed, 'c', String, { retryWaiting: true, untilIdle: true }));
  assert.ok(mock.callCount() < 150, `${mock.callCount()} lookups`);
});

for (const [what, interval, commitTakes] of [
  ['a long interval', 20_000, 0],
  ['slow commits', 5, 9_000],
] as const) {
  test(`a stop succeeds with ${what}`, async (t) => {
    const [machine, stop] = [new Machine(t, 'shared', SEED), new AbortController()];
    const stream = await machine.finish((await machine.boot(interval)).store.stream('s'));
    await machine.finish(stream.append('x'));
    const { coordinator } = stream.readParts().context;
    const commit = coordinator.commitBatches.bind(coordinator);
    t.mock.method(coordinator, 'commitBatches', (...given: Parameters<typeof commit>) =>
      machine.time.sleep(commitTakes).then(() => commit(...given)),
    );
    await machine.finish(consume(stream, 'c', () => stop.abort(), { signal: stop.signal }));
    assert.equal(await machine.finish(stream.queryOffset('c')), 0);
  });
}

for (const other of ['nothing', 'an append', 'a batch'] as const) {
  test(`beside saves that stops have given up, closing waits for ${other}`, async (t) => {
    const machine = new Machine(t, 'shared', SEED);
    const [{ store, service }, { time }, stop] = [await machine.boot(), machine, new AbortController()];
    const stream = await machine.finish(store.stream('s'));
    await machine.finish(stream.appendMany(numbered(1_000)));
    // Four are more than the ring has slots.
    const ended = (other === 'nothing' ? [20, 70, 110, 170] : [20]).map((takes) =>
      consume(stream, `c${takes}`, () => time.sleep(takes), { signal: stop.signal }),
    );
    time.after(1_100, () => service.setRates({ unavailable: 1 }));
    time.after(4_000, () => stop.abort());
    await machine.finish(Promise.all(ended.map((each) => assert.rejects(each, coded('ERR_MILLRACE_UNAVAILABLE')))));
    const stored = {
      nothing: () => undefined,
      'an append': () => stream.append('x'),
      'a batch': () => store.batch().append(stream, ['x']).commit(),
    }[other]();
    if (stored !== undefined) time.after(30_000, () => service.setRates({}));
    await machine.finish(Promise.all([stored, store.close()]));
    const reopened = await machine.finish((await machine.boot()).store.stream('s'));
    assert.equal((await machine.finish(reopened.info())).records, stored === undefined ? 1_000 : 1_001);
  });
}

test('a stream of dead letters that another process has made before its source stays', async (t) => {
  const machine = new Machine(t, 'shared', SEED);
  const [{ store }, monitor] = [await machine.boot(), await machine.boot()];
  await machine.finish(monitor.store.stream('dead.s.c'));
  await machine.finish(store.stream('s').then((stream) => consume(stream, 'c', fail, { untilIdle: true })));
  await machine.finish(store.deleteStream('s'));
  assert.equal((await machine.finish(store.streams()))[0]?.name, 'dead.s.c');
});
