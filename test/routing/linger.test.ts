import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Linger } from '../../src/routing/linger.ts';
import { SimulatedTime } from '../../src/testing/simulated-time.ts';

/** The milliseconds for which each gathering lingers, if so many calls join it in each of its first `busy` ones. */
async function lingerTimes(gatherings: number, busy: number, calls: number): Promise<number[]> {
  const time = new SimulatedTime();
  const linger = new Linger(time);
  const times: number[] = [];
  while (times.length < gatherings) {
    const gathering = { calls: 1, isPlaced: false };
    const state = { isOver: false };
    void linger.over(gathering).then(() => (state.isOver = true));
    let waited = 0;
    for (await new Promise(setImmediate); !state.isOver; await new Promise(setImmediate)) {
      if (waited++ < busy) gathering.calls += calls;
      time.advance(1);
    }
    times.push(waited);
  }
  return times;
}

test('gathered calls linger while others come, but for 8 ms at most', async () => {
  assert.deepEqual(await lingerTimes(3, 1, 10), [4, 4, 4]);
  assert.deepEqual(await lingerTimes(3, Infinity, 10), [8, 8, 8]);
});

test('a few callers that wait for their answers seldom linger', async () => {
  assert.equal((await lingerTimes(500, 1, 2)).filter((waited) => waited > 0).length, 10);
});
