import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { OpenLoop } from '../../../bench/peers/open-loop.ts';
import { parsePeerOptions } from '../command.ts';
import { paceOf } from '../../../bench/peers/pace.ts';
import { workloadsFor } from '../../../bench/peers/workloads.ts';

/** On a clock that moves a millisecond a tick. */
function simulated(): { loop: OpenLoop; clock: { time: number } } {
  const clock = { time: 0 };
  const tick = async (): Promise<void> => {
    await turn();
    clock.time += 1;
  };
  return { loop: new OpenLoop([Buffer.alloc(1)], { now: () => clock.time, tick }), clock };
}

suite('the open loop', () => {
  test('charges a stall to every record that fell due during it', async () => {
    const { loop, clock } = simulated();
    const append = (values: readonly Buffer[]): void => {
      if (clock.time === 10) clock.time += 30;
      loop.answers.acknowledged(values.length);
    };
    assert.deepEqual(await loop.run({ append }, 1_000, 0.1), { records: 100, seconds: 0.1, p50: 0, p99: 30 });
    assert.equal((await loop.run({ append }, 1_000, 0.1)).p99, 0);
  });

  test('keeps its schedule while nothing is acknowledged', async () => {
    const { loop } = simulated();
    let appended = 0;
    const append = (values: readonly Buffer[]): void => {
      appended += values.length;
      if (appended === 100) loop.answers.acknowledged(100);
    };
    assert.deepEqual(await loop.run({ append }, 1_000, 0.1), { records: 100, seconds: 0.1, p50: 49, p99: 98 });
  });

  test('ends when an append fails', async () => {
    const { loop } = simulated();
    await assert.rejects(loop.run({ append: () => loop.answers.failed(new Error('no room')) }, 1_000, 1), /no room/);
  });

  test('runs at half the median of the fastest durable peer', () => {
    const rates = {
      millrace: [900],
      floor: [900],
      early: [900],
      failed: [],
      slow: [10, 20, 500],
      fast: [90, 100, 120],
    };
    const rows = Object.entries(rates).map(([peer, rate]) => ({ peer, samples: { rate } }));
    const peers = rows.map(({ peer }) => ({ name: peer, durable: peer !== 'early' }));
    assert.deepEqual(paceOf(rows, peers), { peer: 'fast', rate: 50 });
    assert.equal(paceOf(rows.slice(0, 4), peers), undefined);
  });

  test('brings the workload that sets its rate', () => {
    const names = workloadsFor(parsePeerOptions(['--only', 'open-loop'])).map(({ name }) => name);
    assert.deepEqual(names, ['ingest-1k-4096', 'open-loop']);
  });
});
