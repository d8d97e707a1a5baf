import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import type { Percentiles } from '../../../src/products/load/histogram.ts';
import { isComplete, type LoadFigures, type LoadSample } from '../../../src/products/load/result.ts';
import { verdictText } from '../../../src/products/load/text.ts';
import { verdictOf } from '../../../src/products/load/verdict.ts';

const KEPT_UP = 'kept up: every record was sent and acknowledged';

function times(all: number): Percentiles {
  return { count: 1, mean: all, p50: all, p90: all, p99: all, p999: all, p9999: all, max: all };
}

const samplesOf = (...medians: number[]): LoadSample[] => medians.map((p50) => ({ latency: times(p50) }) as LoadSample);

/** Ten seconds at 1,000 records a second that went well. */
const GOOD = {
  settings: { profile: 'steady', rate: 1_000, lowRate: 100, seconds: 10, period: 4, threads: 0, followers: 1 },
  seconds: 10.002,
  acknowledged: 10_000,
  unsent: 0,
  unanswered: 0,
  failed: {},
  followersCaughtUp: 1,
  latency: times(2),
  endToEnd: times(3),
  lateness: times(1),
  heldSeconds: 0,
  samples: samplesOf(2, 2, 2, 2),
} as LoadFigures;

const CASES: readonly (readonly [name: string, changed: Partial<LoadFigures>, text: string])[] = [
  ['a test on schedule', {}, KEPT_UP],
  ['a slow disk with a steady latency', { latency: times(400), samples: samplesOf(400, 410, 400) }, KEPT_UP],
  ['one slow sample at the end', { samples: samplesOf(2, 2, 2, 400) }, KEPT_UP],
  [
    'a short test with a slow last sync',
    { settings: { ...GOOD.settings, seconds: 1 }, seconds: 1.08, acknowledged: 1_000 },
    KEPT_UP,
  ],
  [
    'a store that answers late',
    { seconds: 12, latency: times(3_000) },
    'did not keep up: 833 of 1.00k records/s (83 %), p99 latency 3,000 ms; the store was behind',
  ],
  [
    'a rate that falls short at a low latency',
    { seconds: 10.8, latency: times(800) },
    'did not keep up: 926 of 1.00k records/s (92 %); the store was behind',
  ],
  [
    'a sender that was paused and caught up',
    { latency: times(3_000), lateness: times(2_990) },
    'did not keep up: p99 latency 3,000 ms, records sent up to 2,990 ms late by a busy or paused thread; ' +
      'the sender was behind',
  ],
  [
    'a sender that had to wait for answers',
    { latency: times(3_000), lateness: times(2_990), heldSeconds: 8 },
    'did not keep up: p99 latency 3,000 ms, 8.00 s spent waiting at --max-in-flight; the store was behind',
  ],
  [
    'a backlog that grows slowly',
    { seconds: 10.4, latency: times(400), samples: samplesOf(10, 150, 300, 400) },
    'did not keep up: median latency grew from 10.0 to 300 ms; the store was behind',
  ],
  [
    'refused records',
    { failed: { ERR_MILLRACE_DISK_FULL: 7 }, unsent: 2 },
    'did not keep up: 7 refused with ERR_MILLRACE_DISK_FULL, 2 never sent; the store was behind',
  ],
  [
    'slow followers',
    { followersCaughtUp: 0, endToEnd: times(5_000) },
    'did not keep up: 1 follower did not reach the end, p99 from due to read 5,000 ms; the followers were behind',
  ],
  ['an interrupted test', { interrupted: 'SIGINT', seconds: 4 }, 'none: SIGINT ended it after 4.0 of 10 s'],
];

suite('the verdict of a load test', () => {
  for (const [name, changed, text] of CASES) {
    test(`on ${name}`, () => {
      const verdict = verdictOf({ ...GOOD, ...changed });
      assert.equal(verdictText({ verdict }), text);
      assert.equal(verdict.keptUp, 'interrupted' in changed ? null : text === KEPT_UP);
    });
  }

  test('compares a ramp with its mean rate', () => {
    const ramp = {
      ...GOOD,
      settings: { ...GOOD.settings, profile: 'ramp' },
      seconds: 10,
      acknowledged: 5_500,
    } as const;
    assert.deepEqual(verdictOf(ramp), { keptUp: true, askedRate: 550, achievedRate: 550, behind: null, reasons: [] });
  });

  test('leaves the exit code to whether records were lost', () => {
    assert.equal(isComplete({ ...GOOD, seconds: 20 }), true);
    assert.equal(isComplete({ ...GOOD, unanswered: 1 }), false);
  });
});
