/** Records that end their process, power cuts in a save, and a consumer at rest, on a simulated machine. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import type { ConsumerOffset, StreamRecord } from '../../src/index.ts';
import { consume, type ConsumeOptions, type Handler } from '../../src/products/consume/index.ts';
import { randomSurvival, SimulatedDisk } from '../../src/testing/index.ts';
import { shortOrLong } from '../support/length.ts';
import { SEED } from '../support/seed.ts';
import { collect } from '../support/test-store.ts';
import { Machine, type Mode, MODES, type SimulatedProcess } from './machine.ts';
import { fail, HOUR, keyed, originOf } from './running.ts';

const RECORDS = 60;
/** Caution falls again after 16 first attempts, which can cost a crash each time. Only long runs meet that. */
const UNCOUNTED_CRASHES = 4 + shortOrLong(0, Math.floor(RECORDS / 16));

async function consumeUntil(
  { store, environment }: SimulatedProcess,
  handler: Handler<StreamRecord>,
  options: ConsumeOptions,
  isDone: (listed: ConsumerOffset | undefined) => boolean | Promise<boolean>,
): Promise<true> {
  const [stream, stop] = [await store.stream('s'), new AbortController()];
  const watch = async (): Promise<void> => {
    do await environment.timers.sleep(1_000);
    while (!(await isDone((await stream.offsets())[0])));
    stop.abort();
  };
  await Promise.all([consume(stream, 'c', handler, { ...options, signal: stop.signal }), watch()]);
  return true;
}

/** Returns how many crashes it took. */
async function isolate(t: TestContext, mode: Mode, seed: number, attempts: number, fuse: number): Promise<number> {
  const machine = new Machine(t, mode, seed);
  const { random } = machine;
  const [fatal, handled] = [random.below(RECORDS), new Set<number>()];
  // Some neighbours run for longer than the fatal record, and so through each crash.
  const durations = Array.from({ length: RECORDS }, () => [0, 0, 20, 200, 2_000][random.below(5)]!);
  const records = durations.map((duration) => ({ key: String(random.below(12)), value: String(duration) }));
  for (let crashes = 0; crashes <= attempts + UNCOUNTED_CRASHES; crashes += 1) {
    const host = await machine.boot();
    if (crashes === 0) await machine.finish(host.store.stream('s').then((stream) => stream.appendMany(records)));
    const handler = async ({ offset }: StreamRecord): Promise<void> => {
      const duration = offset === fatal ? fuse : durations[offset]!;
      if (duration > 0) await host.environment.timers.sleep(duration);
      if (offset === fatal) host.kill(random.below(2) === 0);
      if (!host.isDead) handled.add(offset);
    };
    // A backoff may fail on the error of a crash.
    const options = {
      concurrency: 8,
      attempts,
      backoff: (attempt: number) => (attempt === 1 ? 100 : fail()),
      deadLetter: 'dead',
    };
    const consumed = consumeUntil(host, handler, options, (listed) => listed?.lag === 0);
    if (!(await machine.race(consumed, host))) continue;
    const letters = await machine.finish(host.store.stream('dead').then((dead) => collect(dead.read())));
    const origins = letters.map(originOf).map((origin) => [origin['offset'], origin['attempts']]);
    assert.deepEqual(origins, [[fatal, attempts]], `seed ${seed}`);
    assert.match(String(letters[0]?.headers.at(-1)?.[1]), /the process ended/);
    assert.equal(handled.size, RECORDS - 1);
    await machine.finish(host.store.close());
    return crashes;
  }
  return assert.fail(`the record still ends the process after ${attempts + UNCOUNTED_CRASHES} crashes: seed ${seed}`);
}

for (const mode of MODES) {
  for (const fuse of [0, 1_500]) {
    test(`${mode}: a record that ends the process after ${fuse} ms is the only dead letter`, async (t) => {
      for (const attempts of shortOrLong(mode === 'local' ? [1, 3] : [1], [1, 3])) {
        const crashes = new Set<number>();
        for (let round = 0; round < shortOrLong(1, 10); round += 1)
          crashes.add(await isolate(t, mode, SEED + 4 * round + attempts, attempts, fuse));
        t.diagnostic(`crashes with ${attempts} attempts: ${[...crashes].join(', ')}`);
      }
    });
  }
}

test('an idle consumer of a local store writes nothing, also while records wait', async (t) => {
  const machine = new Machine(t, 'local', SEED);
  const host = await machine.boot();
  host.store.pauseCompaction();
  await machine.finish(host.store.stream('s').then((stream) => stream.appendMany(keyed('a0', 'a1', 'b0'))));
  const hasRested = async (listed: ConsumerOffset | undefined): Promise<boolean> => {
    if (listed?.waiting !== 2) return false;
    await host.store.flush();
    await machine.time.sleep(1_000);
    const writes: unknown[] = [];
    machine.disk.onStep = (call) => writes.push(call);
    await machine.time.sleep(60_000);
    assert.deepEqual(writes, []);
    return true;
  };
  await machine.finish(consumeUntil(host, ({ offset }) => offset > 0 || fail(), { backoff: () => HOUR }, hasRested));
  await machine.finish(host.store.close());
});

test('a power cut at any write of a save in several batches leaves one dead letter for each record', async (t) => {
  const machine = new Machine(t, 'local', SEED);
  const records = Array.from({ length: 8 }, (_, index) => ({
    key: String(index % 2),
    value: Buffer.alloc(9_000, index),
  }));
  const options = { attempts: 2, backoff: () => 60, concurrency: 2, deadLetter: 'dead' };
  const drain = async (host: SimulatedProcess): Promise<void> => {
    await consumeUntil(host, fail, options, (listed) => listed?.lag === 0);
    const letters = await collect((await host.store.stream('dead')).read());
    assert.deepEqual(letters.map(({ value }) => value?.[0]).sort(), [...records.keys()]);
  };
  const first = await machine.boot();
  await machine.finish(first.store.stream('s').then((stream) => stream.appendMany(records)));
  const remains: SimulatedDisk[] = [];
  machine.disk.onStep = ({ path }) => {
    if (path.endsWith('.wal'))
      remains.push(SimulatedDisk.afterPowerLoss(machine.disk.snapshot(), randomSurvival(machine.random)));
  };
  await machine.finish(drain(first));
  first.kill();
  assert.ok(remains.length > records.length);
  for (const disk of remains) {
    machine.disk = disk;
    const host = await machine.boot();
    await machine.finish(drain(host));
    host.kill();
  }
  t.diagnostic(`${remains.length} power cuts`);
});
