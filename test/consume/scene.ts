/** A source and its consumer on a simulated machine, for tests that play one sequence of events. */
import { test, type TestContext } from 'node:test';
import type { Store, StreamRecord } from '../../src/index.ts';
import { ConsumerSource } from '../../src/internal.ts';
import { type Attempt, type ConsumeOptions, settingsOf } from '../../src/products/consume/options.ts';
import { runConsumer } from '../../src/products/consume/run.ts';
import { SEED } from '../support/seed.ts';
import { Machine, type Mode } from './machine.ts';
import { hang, HOUR } from './running.ts';
import { type Plan, sourceOf } from './workload.ts';

type Handle = (value: string, attempt: Attempt) => unknown;

export const series = (key: string, length: number) => Array.from({ length }, (_, index) => `${key}${index}`);
export const inTurns = (keys: string, length: number) =>
  series('', length).flatMap((n) => keys.split('').map((k) => k + n));

/** A value's first letter is its key, or in a feed its stream. */
export async function sceneOf(store: Store, kind: Plan['kind'], machine: Machine) {
  const { time } = machine;
  const source = await sourceOf(store, kind);
  const target = new ConsumerSource(source);
  const streamOf = (key: string) => store.stream(kind === 'feed' ? `s${key}` : 's');
  const append = async (values: string[]) => {
    for (let at = 0; at < values.length; at += 100) {
      const batch = store.batch();
      for (const value of values.slice(at, at + 100))
        batch.append(await streamOf(value[0]!), [{ key: value[0]!, value }]);
      await batch.commit();
    }
  };
  /** Until nothing is left, or for so long from the first attempt. Returns the values that were handled. */
  const run = async (handle: Handle, lasts?: number, options: ConsumeOptions = {}, readAhead = 10_000) => {
    const [stop, handled] = [new AbortController(), [] as string[]];
    let timer: unknown;
    const handler = async ({ value }: StreamRecord, attempt: Attempt) => {
      if (lasts !== undefined) timer ??= time.after(lasts, () => stop.abort());
      await handle(String(value), attempt);
      handled.push(String(value));
    };
    const given = { concurrency: 16, untilIdle: true, retryWaiting: true, backoff: () => HOUR, failed: String };
    const settings = settingsOf(target, 'c', handler, { ...given, ...options, signal: stop.signal });
    await runConsumer(target, { ...settings, readAhead });
    return handled;
  };
  /** Only the records of `b` finish. */
  const overtake = async () => {
    for (const value of ['b', ...inTurns('ab', 3)]) await append([value]);
    await run((value, attempt) => value.startsWith('b') || hang(value, attempt), 500);
  };
  return { machine, store, source, target, time, streamOf, append, run, overtake };
}

export function scenario(
  mode: Mode,
  kind: Plan['kind'],
  name: string,
  play: (scene: Scene, t: TestContext) => Promise<void>,
) {
  test(`${mode} ${kind}: ${name}`, async (t) => {
    const machine = new Machine(t, mode, SEED);
    await machine.finish(sceneOf((await machine.boot()).store, kind, machine).then((scene) => play(scene, t)));
  });
}

export type Scene = Awaited<ReturnType<typeof sceneOf>>;
