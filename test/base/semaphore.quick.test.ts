import assert from 'node:assert/strict';
import { getEventListeners } from 'node:events';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import * as fc from 'fast-check';
import { Semaphore } from '../../src/base/semaphore.ts';

/** `after` returns the calls of `take` that a step has settled. */
function observe(semaphore: Semaphore) {
  const log: string[] = [];
  return {
    take: (weight: number, signal?: AbortSignal) =>
      semaphore.acquire(weight, signal).then((isTaken) => log.push(`${weight} ${isTaken}`)),
    after: async (step: () => unknown) => {
      step();
      await setImmediate();
      return log.splice(0);
    },
  };
}

test('a semaphore admits in order, and an oversized weight alone', async () => {
  const semaphore = new Semaphore(10);
  const { take, after } = observe(semaphore);
  const leaving = new AbortController();
  assert.deepEqual(await after(() => [take(6), take(5, leaving.signal), take(4), take(99), take(2)]), ['6 true']);
  assert.deepEqual(await after(() => leaving.abort()), ['5 false', '4 true']);
  assert.deepEqual(await after(() => semaphore.release(6)), []);
  assert.deepEqual(await after(() => semaphore.release(4)), ['99 true']);
  assert.deepEqual(await after(() => semaphore.release(99)), ['2 true']);
});

test('an overdrawing semaphore admits any weight while something is free, and counts charges', async () => {
  const semaphore = new Semaphore(10, 'overdraw');
  const { take, after } = observe(semaphore);
  assert.deepEqual(await after(() => [take(9), take(99), take(5), take(1)]), ['9 true', '99 true']);
  semaphore.charge(1);
  assert.deepEqual(await after(() => semaphore.release(99)), []);
  assert.deepEqual(await after(() => semaphore.release(1)), ['5 true']);
});

test('an aborted signal refuses every enter, but only an acquire that would wait', async () => {
  const semaphore = new Semaphore(1);
  const reason = new Error('withdrawn');
  const signal = AbortSignal.abort(reason);
  await assert.rejects(semaphore.enter(signal), reason);
  assert.deepEqual([await semaphore.acquire(1, signal), await semaphore.acquire(1, signal)], [true, false]);
});

test('an abort rejects those that wait, and not one that was just admitted', async () => {
  const semaphore = new Semaphore(1);
  const leaving = new AbortController();
  const calls = [0, 1, 2].map(() => semaphore.enter(leaving.signal));
  semaphore.release();
  leaving.abort();
  const outcomes = (await Promise.allSettled(calls)).map(({ status }) => status);
  assert.deepEqual(outcomes, ['fulfilled', 'fulfilled', 'rejected']);
});

test('under any aborts, a semaphore keeps its bound and leaks neither weight nor listeners', async () => {
  const call = fc.record({ weight: fc.integer({ min: 1, max: 12 }), own: fc.nat(3), aborts: fc.nat(12) });
  const property = fc.property(fc.array(call, { maxLength: 30, size: 'max' }), async (calls) => {
    const semaphore = new Semaphore(10);
    const controllers = Array.from({ length: 4 }, () => new AbortController());
    let held = 0;
    const runs = calls.map(async ({ weight, own, aborts }) => {
      if (!(await semaphore.acquire(weight, controllers[own]?.signal))) return;
      held += weight;
      assert.ok(held <= Math.max(10, weight));
      await setImmediate();
      controllers[aborts]?.abort();
      held -= weight;
      semaphore.release(weight);
    });
    await Promise.all(runs);
    for (const { signal } of controllers) assert.deepEqual(getEventListeners(signal, 'abort'), []);
    const noWait = AbortSignal.abort();
    assert.deepEqual([await semaphore.acquire(10, noWait), await semaphore.acquire(1, noWait)], [true, false]);
  });
  await fc.assert(property);
});
