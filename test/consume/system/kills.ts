/** Consumers in processes that get SIGKILL. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import type { TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { SeededRandom } from '../../../src/base/random.ts';
import { atEnd } from '../../support/at-end.ts';
import { shortOrLong } from '../../support/length.ts';
import { SEED } from '../../support/seed.ts';
import { inheritedPreloads } from '../../support/single-thread.ts';
import { type Counts, Model } from '../model.ts';
import type { Plan } from '../workload.ts';
import type { Task } from './child.ts';
import { openAt, type Place } from './place.ts';

const PROGRAM = fileURLToPath(new URL('child.ts', import.meta.url));

/** Adds what the process told to `told`, and resolves with whether it was killed. */
export async function runChild(t: TestContext, task: Omit<Task, 'log'>, told: unknown[]): Promise<boolean> {
  const log = `${task.place.dir}.log`;
  writeFileSync(log, '');
  const args = [...inheritedPreloads(), PROGRAM, JSON.stringify({ ...task, log })];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'inherit'] });
  atEnd(t, () => child.kill('SIGKILL'));
  await once(child, 'exit');
  assert.ok(child.exitCode === 0 || child.signalCode === 'SIGKILL', 'the child has failed');
  for (const line of readFileSync(log, 'utf8').split('\n').slice(0, -1)) told.push(JSON.parse(line));
  return child.exitCode !== 0;
}

export async function checkKills(t: TestContext, place: Place, kind: Plan['kind']): Promise<void> {
  const [random, kills, counts] = [new SeededRandom(SEED + kind.length), shortOrLong(1, 8), {} as Counts];
  const plan = { seed: random.uint32(), kind, jobs: 45 * kills, keys: 8, concurrency: 8, attempts: 3, unit: 3 };
  const model = new Model(plan, counts);
  for (let life = 0; ; life += 1) {
    const task = { place, plan, killAt: life < kills ? 20 + random.below(25) : 0, fuse: random.below(60) };
    if (!(await runChild(t, task, model.events))) break;
    model.events.push({ type: 'crashed', time: Date.now() });
  }
  const store = await openAt(place);
  await model.check(store).finally(() => store.close());
  assert.ok(counts['crashed']);
  t.diagnostic(JSON.stringify(counts));
}
