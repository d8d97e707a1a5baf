/** Random histories of a consumer on a simulated machine. A seed replays exactly. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import { type Attempt, consume } from '../../src/products/consume/index.ts';
import { shortOrLong } from '../support/length.ts';
import { SEED } from '../support/seed.ts';
import { Machine, type Mode, MODES, type SimulatedProcess } from './machine.ts';
import { count, type Counts, Model } from './model.ts';
import { countsOf, hang, keyed } from './running.ts';
import { type Event, type Plan, sourceOf, Workload } from './workload.ts';

const ENDINGS = ['stop', 'close', 'kill', 'power cut', 'power cut', 'kill in a stop'] as const;
const INTERRUPTIONS_MAX = 16;
/** Simulated milliseconds after which progress is durable, without outages. */
const SAVED_WITHIN = 400;
const FAULT_RATES = { unavailable: 0.02, timeoutAfterSuccess: 0.02, late: 0.01, duplicated: 0.01 };

/** One call of `consume`. Resolves with whether all is done. */
async function live(machine: Machine, host: SimulatedProcess, plan: Plan, model: Model, ending?: string) {
  const { random, time, disk } = machine;
  const hasOutages = (ending === 'kill' || ending === 'power cut') && random.below(4) === 0;
  const cancels: (() => void)[] = [];
  let attemptsLeft = 1 + random.below(30);
  const kill = (): void => {
    if (!hasOutages) tell({ type: 'saved', time: time.now() - SAVED_WITHIN });
    tell({ type: 'crashed', time: time.now() });
    host.kill(ending === 'power cut');
  };
  const killAtWrite = (left: number): void => void (disk.onStep = () => (left -= 1) < 0 && kill());
  const interrupt = (): void => {
    if (ending !== 'kill' && ending !== 'power cut') workload.stop();
    if (ending === 'stop' || ending === 'close') return;
    if (random.below(4) === 0) kill();
    else killAtWrite(random.below(6));
  };
  const tell = (event: Event): void => {
    if (host.isDead) return;
    model.events.push(event);
    if (event.type !== 'begun' || ending === undefined) return;
    // An outage at the start or the stop would end the consumer.
    if (hasOutages) host.service.setRates(FAULT_RATES);
    if ((attemptsLeft -= 1) !== 0) return;
    // In a turn of its own: a handler cannot tell whether a stop in the same one has come before its failure.
    cancels.push(time.after(random.below(100), () => setImmediate(() => cancels.length > 0 && interrupt())));
  };
  const workload = new Workload(plan, host.environment, tell);
  workload.stopping.addEventListener('abort', () => host.service.setRates({}));
  if (ending === 'power cut' && random.below(4) === 0) killAtWrite(random.below(12));
  const isDone = await machine.race(workload.run(host.store), host);
  for (const cancel of cancels.splice(0)) cancel();
  disk.onStep = undefined;
  return isDone === true;
}

async function playHistory(t: TestContext, mode: Mode, plan: Plan, counts: Counts): Promise<void> {
  const [machine, model] = [new Machine(t, mode, plan.seed), new Model(plan, counts)];
  let host = await machine.boot();
  for (let life = 0; ; life += 1) {
    const ending = life < INTERRUPTIONS_MAX ? ENDINGS[machine.random.below(ENDINGS.length)] : undefined;
    if (await live(machine, host, plan, model, ending)) break;
    count(counts, String(ending));
    if (ending === 'close') {
      await machine.finish(host.store.compact({ force: true }));
      await machine.finish(host.store.close());
      model.events.push({ type: 'closed', time: machine.time.now() });
      host.kill(true);
    }
    if (host.isDead) host = await machine.boot();
  }
  await machine.finish(model.check(host.store));
  await machine.finish(host.store.close());
}

async function servesOthers(machine: Machine, kind: Plan['kind']): Promise<void> {
  const plan = {
    seed: SEED,
    kind,
    jobs: 30,
    keys: 2,
    concurrency: 2,
    attempts: 2,
    unit: 10,
    readAhead: 10,
    imported: 29,
  };
  const [host, model] = [await machine.boot(), new Model(plan, {})];
  assert.ok(await live(machine, host, plan, model));
  await machine.finish(model.check(host.store));
  const begun = model.events.flatMap((event) => (event.type === 'begun' ? event.id : []));
  assert.ok(begun.indexOf(29) < 15, String(begun));
}

async function withJobs({ store }: SimulatedProcess, kind: Plan['kind'], ...values: string[]) {
  const source = await sourceOf(store, kind);
  await (await store.stream('s')).appendMany(keyed(...values));
  return source;
}

async function findsUncaught(machine: Machine, kind: Plan['kind']): Promise<void> {
  const source = await machine.finish(withJobs(await machine.boot(), kind, 'a0', 'a1'));
  const failures: unknown[] = [];
  for (let starts = 0; starts < 5; starts += 1) {
    const stop = new AbortController();
    const handler = ({ offset }: { offset: number }, attempt: Attempt) => {
      if (offset > 0) return undefined;
      machine.time.after(machine.random.below(200), () => {
        process.emit('uncaughtExceptionMonitor', new Error('no listener'));
        stop.abort();
      });
      return hang(offset, attempt);
    };
    const failed = (...told: unknown[]) => failures.push(told[2]);
    await machine.finish(consume(source, 'c', handler, { attempts: 2, untilIdle: true, failed, signal: stop.signal }));
  }
  assert.deepEqual(
    failures,
    [1, 2].map((attempt) => ({ attempt, isDeadLetter: attempt === 2 })),
  );
  assert.deepEqual(await machine.finish(countsOf(source)), [
    { reference: 'c', offset: 1, lag: 0, waiting: 0, deadLetters: 1 },
  ]);
}

for (const [kind, processes, seconds] of [
  ['stream', 2, 15],
  ['feed', 2, 40],
  ['stream', 4, 15],
] as const) {
  test(`jobs of a ${kind} that stall ${processes} processes for ${seconds} s end, and soon run only once`, async (t) => {
    const [machine, hosts, runs] = [new Machine(t, 'shared', SEED), [] as SimulatedProcess[], [0, 0, 0, 0]];
    while (hosts.length < processes) hosts.push(await machine.boot());
    const source = await machine.finish(withJobs(hosts[0]!, kind, 'a0', 'a1', 'a2', 'a3'));
    const serve = async (host: SimulatedProcess) => {
      const handler = async ({ offset }: { offset: number }, { signal }: Attempt) => {
        await machine.time.sleep(600);
        signal.throwIfAborted();
        await host.stall(seconds * 1_000);
        runs[offset]! += 1;
      };
      await consume(await sourceOf(host.store, kind), 'c', handler, { attempts: 1, standby: true, untilIdle: true });
    };
    await machine.finish(Promise.all(hosts.map(serve)));
    assert.deepEqual(await machine.finish(countsOf(source)), [
      { reference: 'c', offset: 3, lag: 0, waiting: 0, deadLetters: 0 },
    ]);
    assert.ok(runs[0]! > 1 && Math.max(...runs) <= processes && runs[3] === 1, String(runs));
  });
}

for (const mode of MODES) {
  for (const kind of ['stream', 'feed'] as const) {
    test(`${mode} ${kind}: a busy key holds up no other`, (t) => servesOthers(new Machine(t, mode, SEED), kind));
    test(`${mode} ${kind}: a record with an uncaught error becomes a dead letter through orderly stops`, (t) =>
      findsUncaught(new Machine(t, mode, SEED), kind));
    test(`${mode} ${kind}: what has finished beyond the offset outlasts crashes`, async (t) => {
      const counts: Counts = {};
      for (let history = 0; history < shortOrLong(2, 12); history += 1) {
        const plan = { seed: SEED + history, kind, jobs: 90, keys: 5, concurrency: 8, attempts: 2, unit: 30 };
        await playHistory(t, mode, { ...plan, imported: 8, failsOneIn: 30 * (history % 2) }, counts);
      }
      assert.ok(counts['crashed']! > 0);
    });
    test(`a ${kind} of a ${mode} store is consumed whole and in order through failures and crashes`, async (t) => {
      const [random, counts] = [new SeededRandom(SEED + mode.length + 8 * kind.length), {} as Counts];
      const goals = ['stop', 'close', 'kill', 'power cut', 'dead', 'repeated', 'resumed'];
      const missing = () => goals.filter((goal) => !counts[goal]);
      for (let history = 0; history < shortOrLong(2, 24) || missing().length > 0; history += 1) {
        assert.ok(history < 50, `no history has reached: ${missing().join(', ')}`);
        const [concurrency, attempts] = [[8, 32, 1][history % 3]!, [3, 2, 4, 1][history % 4]!];
        const plan = {
          seed: random.uint32(),
          kind,
          jobs: 150,
          keys: 2 + random.below(8),
          concurrency,
          attempts,
          unit: 10,
          readAhead: history % 2 === 0 ? 6 : 10_000,
          imported: history % 2 === 0 ? 25 : 0,
        };
        await playHistory(t, mode, plan, counts).catch((error: unknown) => {
          t.diagnostic(JSON.stringify(plan));
          throw error;
        });
      }
      t.diagnostic(JSON.stringify(counts));
    });
  }
}
