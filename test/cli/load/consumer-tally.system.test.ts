/** What surveys of the target's consumers add up to. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ConsumerTally } from '../../../src/products/load/consumer-tally.ts';

function source(name: string, end: number, ...consumers: object[]) {
  const whole = consumers.map((one: { offset?: number; waiting?: number }) => {
    const { offset = -1, waiting = 0 } = one;
    return { reference: 'c', offset, lag: end - 1 - offset + waiting, ...one };
  });
  return { name, end, storedBytes: 0, consumers: whole };
}

/** One stream of the test with so many records, and a feed that covers it. */
function fed(records: number, end: number, ...consumers: object[]) {
  return { streams: [source('s', records)], feeds: [source('f', end, ...consumers)] };
}

test('a name on several streams is one consumer, and a stream without any is not caught up', () => {
  const tally = new ConsumerTally();
  const survey = (...streams: ReturnType<typeof source>[]) => ({ streams, feeds: [] });
  tally.add(survey(source('a', 0), source('b', 0), source('c', 0), source('empty', 0)), 'start');
  const some = [source('a', 10, { offset: 2 }), source('b', 10, { offset: 4 }), source('c', 10), source('empty', 0)];
  assert.deepEqual([tally.add(survey(...some), 'drain'), tally.left], [12, 22]);
  assert.partialDeepStrictEqual(tally.figures(null, 0), { lag: 12, failures: null, uncoveredStreams: 1 });
  const parted = ['a', 'b', 'c'].map((name) => source(name, 10, { reference: name, offset: 9 }));
  tally.add(survey(...parted), 'drain');
  assert.equal(tally.left, 0);
});

test('a consumer that appears late had every record as its lag, also beside another', () => {
  for (const others of [[], [{ reference: 'other', offset: 49 }]]) {
    const tally = new ConsumerTally();
    tally.add(fed(0, 0), 'start');
    tally.add(fed(50, 50, ...others), 'load');
    tally.add(fed(50, 50, ...others, { offset: 49 }), 'drain');
    assert.deepEqual([tally.figures(1, 1).lag, tally.left], [50, 0]);
  }
});

test('backlog, failures and waiting records from before the measurement do not count', () => {
  const tally = new ConsumerTally();
  const old = { waiting: 2, deadLetters: 3, failures: 7 };
  tally.add(fed(0, 1_000, { offset: 9, ...old }), 'before');
  tally.add(fed(5, 1_005, { offset: 99, ...old, failures: 8 }), 'start');
  assert.equal(tally.add(fed(25, 1_025, { offset: 499, ...old, failures: 8 }), 'load'), 20);
  tally.add(fed(25, 1_025, { offset: 1_024, ...old, failures: 9 }), 'drain');
  assert.deepEqual([tally.left, tally.figures(1, 1).failures], [0, 1]);
  // The old ones have ended, so the next that waits is the test's.
  tally.add(fed(25, 1_025, { offset: 1_024, ...old, waiting: 0 }), 'drain');
  tally.add(fed(25, 1_025, { offset: 1_024, ...old, waiting: 1 }), 'drain');
  assert.equal(tally.left, 1);
});

test("other writers do not prolong the drain, and records that were removed unread don't end it", () => {
  const tally = new ConsumerTally();
  tally.add(fed(0, 0), 'start');
  tally.add(fed(10, 30, { offset: 24, lag: 0, overtaken: true }), 'drain');
  assert.equal(tally.left, 5);
  tally.add(fed(10, 90, { offset: 29 }), 'drain');
  assert.equal(tally.left, 0);
});

test('the lag is not known if no survey has seen the end of the load', () => {
  const tally = new ConsumerTally();
  for (const phase of ['start', 'load'] as const) tally.add(fed(0, 1, { offset: 0 }), phase);
  assert.equal(tally.figures(null, 0).lag, null);
});
