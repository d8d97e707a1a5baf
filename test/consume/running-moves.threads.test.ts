/** A move is refused or applied, whichever process makes it. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { changeOffsets } from '../../src/internal.ts';
import { consume } from '../../src/products/consume/index.ts';
import { SEED } from '../support/seed.ts';
import { coded, collect, numbered, openStore } from '../support/test-store.ts';
import { Machine } from './machine.ts';
import { hang, start } from './running.ts';
import { sourceOf } from './workload.ts';

const REFUSED = coded('ERR_MILLRACE_CONFLICT', 'stop it first');

for (const kind of ['stream', 'feed'] as const) {
  test(`${kind}: a running consumer refuses a move, and its handler may store its own offset`, async (t) => {
    const store = await openStore(t);
    const [source, results] = [await sourceOf(store, kind), await store.stream('results')];
    await (await store.stream('s')).appendMany(numbered(4));
    const early = store.batch().append(results, ['early']).storeOffset(source, 'c', 0);
    const consumer = start(t, source, async ({ offset }) => {
      await source.storeOffset('c', offset);
      await store.batch().append(results, ['done']).storeOffset(source, 'c', offset).commit();
    });
    await consumer.shows(source, { offset: 3, lag: 0, deadLetters: 0 });
    await assert.rejects(source.storeOffset('c', 1), REFUSED);
    await assert.rejects(source.json().storeOffset('c', 1, { durable: true }), REFUSED);
    await assert.rejects(store.batch().append(results, ['late']).storeOffset(source, 'c', 1).commit(), REFUSED);
    await assert.rejects(early.commit(), REFUSED);
    assert.deepEqual([await source.queryOffset('c'), (await results.info()).records], [3, 4]);
  });
}

/** Two processes of a shared store with a stream of ten records. */
async function twoProcesses(t: TestContext) {
  const machine = new Machine(t, 'shared', SEED);
  const [worker, operator] = [await machine.boot(), await machine.boot()];
  const [jobs, seen] = await machine.finish(Promise.all([worker.store.stream('s'), operator.store.stream('s')]));
  await machine.finish(jobs.appendMany(numbered(10)));
  const drain = async (): Promise<number[]> => {
    const offsets: number[] = [];
    await consume(jobs, 'c', ({ offset }) => offsets.push(offset), { untilIdle: true });
    return offsets;
  };
  return { machine, worker, operator, jobs, seen, drain };
}

test('a move of a stopped consumer reaches the next start in another process', async (t) => {
  const { machine, seen, drain } = await twoProcesses(t);
  await machine.finish(drain());
  for (const [offset, replayed] of [
    [6, [7, 8, 9]],
    [7, [8, 9]],
  ] as const) {
    // Offsets that are buffered from now on wait for the whole interval.
    await machine.finish(seen.storeOffset('dashboard', 9, { durable: true }));
    await machine.finish(seen.storeOffset('c', offset));
    assert.deepEqual(await machine.finish(drain()), replayed);
  }
});

test('of a read loop that runs elsewhere, a step back is written at once, and a step forward later', async (t) => {
  const { machine, jobs, seen } = await twoProcesses(t);
  await machine.finish(seen.storeOffset('loop', 1, { durable: true }));
  await machine.finish(jobs.storeOffset('loop', 8, { durable: true }));
  await machine.finish(machine.time.sleep(60_000));
  for (const offset of [5, 6]) {
    await machine.finish(seen.storeOffset('loop', offset));
    assert.equal(await machine.finish(jobs.queryOffset('loop')), 5);
  }
});

test('a read loop stores its first offset in an outage', async (t) => {
  const { machine, operator, jobs, seen } = await twoProcesses(t);
  await machine.finish(collect(seen.read()));
  operator.service.setRates({ unavailable: 1 });
  await machine.finish(seen.storeOffset('loop', 9));
  operator.service.setRates({});
  await machine.finish(machine.time.sleep(60_000));
  assert.equal(await machine.finish(jobs.queryOffset('loop')), 9);
});

test('a consumer that runs in another process refuses a move, until that process has crashed', async (t) => {
  const { machine, worker, jobs, seen } = await twoProcesses(t);
  void consume(jobs, 'c', (record, attempt) => record.offset < 5 || hang(record, attempt)).catch(String);
  await machine.finish(machine.time.sleep(500));
  await machine.finish(assert.rejects(seen.storeOffset('c', 8), REFUSED));
  await machine.finish(assert.rejects(changeOffsets(seen, { set: { other: 1, c: 1 }, delete: [] }), REFUSED));
  assert.equal(await machine.finish(seen.queryOffset('other')), undefined);
  worker.kill();
  await machine.finish(seen.storeOffset('c', 8));
  assert.equal(await machine.finish(seen.queryOffset('c')), 8);
});

test('a consumer that runs in another process refuses a batch with its offset, and nothing is stored', async (t) => {
  const { machine, worker, operator, jobs, seen } = await twoProcesses(t);
  const results = await machine.finish(operator.store.stream('results'));
  const move = (name: string) => operator.store.batch().append(results, [name]).storeOffset(seen, name, 8).commit();
  void consume(jobs, 'c', (record, attempt) => record.offset < 5 || hang(record, attempt)).catch(String);
  await machine.finish(machine.time.sleep(500));
  const [, other, later] = await machine.finish(
    Promise.all([assert.rejects(move('c'), REFUSED), move('other'), results.append('later')]),
  );
  assert.deepEqual([other, later], [[0], 1]);
  worker.kill();
  assert.deepEqual(await machine.finish(move('c')), [2]);
  assert.equal(await machine.finish(seen.queryOffset('c')), 8);
});

test('timeout and backoff take durations with units', async (t) => {
  const machine = new Machine(t, 'local', SEED);
  const stream = await machine.finish((await machine.boot()).store.stream('s'));
  await machine.finish(stream.append('x'));
  const times: number[] = [];
  const failed = (): number => times.push(machine.time.now());
  const backoff = (): Temporal.Duration => Temporal.Duration.from({ minutes: 2 });
  await machine.finish(consume(stream, 'c', hang, { timeout: '30s', backoff, attempts: 2, failed, untilIdle: true }));
  assert.equal(Math.round((times[1]! - times[0]!) / 1_000), 150);
  await assert.rejects(consume(stream, 'c', hang, { timeout: '30' }), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'unit'));
});
