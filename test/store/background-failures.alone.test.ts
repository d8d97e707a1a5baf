/** Whatever fails in the background is counted and announced, and stops nothing else. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { test, type TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { MillraceError, type Store } from '../../src/index.ts';
import { openIn, SimulatedDisk, SimulatedEnvironment, SimulatedTime } from '../../src/testing/index.ts';
import { DAY, plain, World } from '../compaction/world.ts';
import { StoreFolder } from '../support/test-store.ts';

function failedTasks(store: Store): string[] {
  const tasks: string[] = [];
  store.on('backgroundFailed', (_, task) => tasks.push(task));
  return tasks;
}

for (const options of [{ wal: {} }, { wal: false }] as const) {
  test(`retention reports a corrupt chunk, and goes on with other streams, with ${JSON.stringify(options)}`, async (t) => {
    const folder = new StoreFolder(t);
    const writer = await folder.open(options);
    for (const name of ['bad', 'good']) {
      const records = Array.from({ length: 3_000 }, (_, at) => ({
        value: `${name} ${at};`.padEnd(100),
        timestamp: Date.now() - (at < 1_000 ? 3 * DAY : 0),
      }));
      await (await writer.stream(name, { compression: 'none' })).appendMany(records);
      await writer.flush();
    }
    const files = (await writer.objects()).map(({ key }) => folder.path('objects', key));
    await writer.close();
    for (const file of files)
      writeFileSync(file, readFileSync(file, 'latin1').replace('bad 999;', 'bad 998;'), 'latin1');

    const store = await folder.open({ ...options, compaction: false });
    store.on('failed', () => assert.fail('appends go on'));
    const warned = t.mock.method(process, 'emitWarning', () => undefined);
    const [bad, good] = [await store.stream('bad'), await store.stream('good')];
    await bad.configure({ retention: { maxAge: DAY }, deletionDeadline: DAY });
    await good.configure({ retention: { maxAge: DAY } });
    await store.compact();
    await store.compact();
    assert.deepEqual(
      warned.mock.calls.map((call) => call.arguments[1]),
      [{ code: 'MILLRACE_BACKGROUND_FAILED' }],
    );
    const tasks = failedTasks(store);
    await store.compact();
    await nextTurn();
    assert.deepEqual(new Set(tasks), new Set(['expiry']));
    assert.equal((await good.info()).firstOffset, 1_000);
    assert.match(store.metrics(), /^millrace_background_failures_total\{loop="expiry"\} [1-9]/m);
    assert.match(store.metrics(), /^millrace_housekeeping_failures_total [1-9]/m);
    assert.doesNotMatch(store.metrics(), /last_success_timestamp_seconds\{loop="expiry"/);
    await bad.trim(3_000);
    await store.compact();
    assert.match(store.metrics(), /last_success_timestamp_seconds\{loop="expiry"/);
  });
}

/** A shared store on simulated time, whose coordinator counts its calls and can be down. */
async function sharedStore(t: TestContext, streams: number) {
  const world = await World.open();
  for (let at = 0; at < streams; at += 1) await world.stream(`s${at}`);
  await world.append({ streamId: await world.stream('s0'), records: plain(1) });
  const service = { isDown: false, calls: 0 };
  const coordinator = new Proxy(world.coordinator, {
    get: (target, name): unknown => {
      const member: unknown = Reflect.get(target, name);
      if (typeof member !== 'function' || name === 'close') return member;
      return (...given: unknown[]): unknown => {
        service.calls += 1;
        if (service.isDown) return Promise.reject(new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'down'));
        return member.apply(target, given);
      };
    },
  });
  const time = new SimulatedTime(world.clock.now());
  const environment = new SimulatedEnvironment({ fileSystem: new SimulatedDisk(), time });
  const component = { open: () => Promise.resolve(coordinator) };
  const store = await openIn(environment, { dir: '/store', wal: false, coordinator: component });
  t.after(() => store.close());
  const pass = async (seconds: number) => {
    for (let tick = 0; tick < 10 * seconds; tick += 1) {
      time.advance(100);
      await nextTurn();
    }
  };
  return { store, service, time, pass };
}

test('in an outage each task counts what it announces, and afterwards each succeeds again', async (t) => {
  const { store, service, time, pass } = await sharedStore(t, 1);
  const tasks = failedTasks(store);
  const stream = await store.stream('s0');
  await stream.storeOffset('reader', 0);
  service.isDown = true;
  await pass(15);
  service.isDown = false;
  const endedAt = time.now();
  await pass(25);
  const expected = ['compaction', 'expiry', 'housekeeping', 'journals', 'offsets', 'refresh', 'settings', 'statistics'];
  assert.deepEqual([...new Set(tasks)].sort(), expected);
  for (const [name, { failures, lastSuccessAt = 0 }] of Object.entries(store.stats().background ?? {})) {
    assert.equal(failures, tasks.filter((task) => task === name).length, name);
    assert.equal(lastSuccessAt > endedAt, name !== 'offsets', name);
  }
});

test('idle tasks make no more calls beside ten times as many streams', async (t) => {
  const calls: number[] = [];
  for (const streams of [50, 500]) {
    const { service, pass } = await sharedStore(t, streams);
    await pass(15);
    service.calls = 0;
    await pass(60);
    calls.push(service.calls);
  }
  t.diagnostic(`calls in a minute: ${calls.join(', ')}`);
  assert.equal(calls[0], calls[1]);
});

test('a job that cannot be divided into steps is a failure of compaction', async () => {
  const world = await World.open();
  const streamId = await world.stream('s');
  for (let flush = 0; flush < 3; flush += 1) await world.append({ streamId, records: plain(1) });
  const refusal = new MillraceError('ERR_MILLRACE_REFUSED', 'denied');
  let isRefused = false;
  const coordinator = new Proxy(world.coordinator, {
    get: (target, name): unknown =>
      isRefused && name === 'objectRunsFrom' ? () => assert.fail(refusal) : Reflect.get(target, name),
  });
  const agent = world.agent({}, { coordinator, limits: { stepRuns: 2 } });
  await agent.compact();
  const { lastSuccessAt } = agent.counters;
  isRefused = true;
  world.clock.advance(DAY);
  await assert.rejects(agent.compact(), refusal);
  assert.deepEqual([agent.counters.failures, agent.counters.lastSuccessAt], [1, lastSuccessAt]);
});
