import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Background } from '../../src/base/background.ts';
import { MillraceError } from '../../src/errors/millrace-error.ts';
import { SimulatedTime } from '../../src/testing/simulated-time.ts';

const OUTAGE = new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'down');

function runner() {
  const time = new SimulatedTime(0);
  const background = new Background(time, time);
  const pass = async (milliseconds: number) => {
    for (let step = 0; step < milliseconds; step += 1) {
      await nextTurn();
      time.advance(1);
    }
    await nextTurn();
  };
  return { time, background, task: background.task('expiry'), pass };
}

test('a busy task leaves out its ticks, holds up no other task, and runs once for any number of wakes', async () => {
  const { time, background, task, pass } = runner();
  const starts: number[] = [];
  task.every(10, () => time.sleep(starts.push(time.now()) === 1 ? 35 : 1));
  background.task('space').every(10, () => Promise.resolve());
  await pass(30);
  assert.equal(background.stats()['space']?.lastSuccessAt, 30);
  task.wake();
  task.wake();
  await pass(25);
  assert.deepEqual(starts, [10, 45, 50]);
});

test('each failure counts once, and only a pass without any is a success', async () => {
  const { task, pass } = runner();
  await assert.rejects(
    task.run(() => Promise.reject(OUTAGE)),
    OUTAGE,
  );
  await task.attempt(() => Promise.reject(OUTAGE));
  await task.run(async () => task.failed(OUTAGE));
  await task.attempt(() => {
    task.failed(OUTAGE);
    throw OUTAGE;
  });
  await task.attempt(() => Promise.reject(new MillraceError('ERR_MILLRACE_CLOSED', 'closed')));
  await task.run(() => Promise.resolve('skipped'));
  assert.deepEqual({ ...task.stats }, { failures: 4, lastError: OUTAGE.code, lastSuccessAt: undefined });
  await pass(3);
  await task.run(() => Promise.resolve());
  assert.equal(task.stats.lastSuccessAt, 3);
});

test('the pauses of a repeated pass double up to their limit while it rejects', async () => {
  const { time, task, pass } = runner();
  const starts: number[] = [];
  task.repeat(2, 8, () => (starts.push(time.now()) < 4 ? Promise.reject(OUTAGE) : Promise.resolve()));
  await pass(26);
  assert.deepEqual(starts, [2, 6, 14, 22, 24, 26]);
});

test('a stopped task signals its pass and leaves no timer, and its last pass has a time limit', async () => {
  const { time, background, task, pass } = runner();
  let passes = 0;
  task.repeat(1, 1, (signal) => time.sleep(1_000 * (passes += 1), signal));
  await pass(2);
  task.wake();
  task.stop();
  let late: AbortSignal | undefined;
  const finished = background.finish((signal) => task.attempt(() => new Promise(() => (late = signal))), 5, 2);
  await pass(4);
  assert.equal(late?.aborted, false);
  await pass(3);
  await finished;
  assert.deepEqual([late.aborted, passes, time.next()], [true, 1, false]);
});
