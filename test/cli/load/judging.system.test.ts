/** Thresholds, outcomes and the search, on the figures of a store that is only a formula. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkComparable, compare, readBaseline } from '../../../src/products/load/baseline.ts';
import { findingsOf, outcomeText } from '../../../src/products/load/findings.ts';
import { settingsOf } from '../../../src/products/load/option-checks.ts';
import { outcomeOf } from '../../../src/products/load/outcome.ts';
import type { LoadResult, LoadVerification } from '../../../src/products/load/result.ts';
import { findMax } from '../../../src/products/load/search.ts';
import { judge, parseThreshold } from '../../../src/products/load/thresholds.ts';
import { verdictOf } from '../../../src/products/load/verdict.ts';
import { MillraceError } from '../../../src/errors/millrace-error.ts';

function times(p99: number, count = 1) {
  return { count, mean: p99 / 2, p50: p99 / 2, p90: p99, p99, p999: 2 * p99, p9999: 3 * p99, max: 4 * p99 };
}

function resultOf(rate: number, limits: readonly string[], changed: Partial<LoadResult> = {}): LoadResult {
  const figures = {
    ...{ version: 1, startedAt: '2026-01-01T00:00:00Z', seconds: 10, samples: [], latencyCurve: [] },
    settings: settingsOf({ target: 'http://127.0.0.1:6455', rate }),
    ...{ sent: 10 * rate, acknowledged: 10 * rate, unsent: 0, unanswered: 0, failed: {}, followersCaughtUp: 1 },
    ...{ latency: times(10), endToEnd: times(100), lateness: times(0.1), heldSeconds: 0, senderUtilization: 0.2 },
    ...changed,
  } as LoadResult;
  const thresholds = limits.map((text) => judge(parseThreshold(text, 1), figures));
  const judged = { ...figures, verdict: verdictOf(figures), thresholds };
  return { ...judged, outcome: outcomeOf(judged) };
}

test('each metric is compared in its unit, exactly at its limit', () => {
  const changed = { sent: 9_998, unsent: 2, unanswered: 3, failed: { a: 1, b: 4 } };
  const exact = [
    'p50 5',
    'p99 10ms',
    'p999 0.02s',
    'p99.9 20000us',
    'max 40ms',
    'rate 1k/s',
    'errors 10',
    'errors 0.1%',
  ];
  for (const pair of [...exact, 'follower.p50 50ms', 'follower.p99 0.1s', 'follower.max 400']) {
    const limits = ['<', ' <= ', '==', '>=', '>'].map((operator) => pair.replace(' ', operator));
    const met = resultOf(1_000, limits, changed).thresholds.map((threshold) => threshold.met);
    assert.deepEqual(met, [false, true, true, true, false], pair);
  }
});

test('a limit with x is a multiple of the baseline, which must have that figure', () => {
  const baseline = resultOf(1_000, []);
  const slower = resultOf(900, [], { latency: times(13) });
  const limits = ['p99<1.2x', 'p99<1.5x', 'p50 <= 1.3 x', 'rate>=0.95x', 'follower.p99==1x', 'errors<=2x'];
  assert.deepEqual(
    limits.map((text) => judge(parseThreshold(text, 1, baseline), slower)).map(({ limit, met }) => [limit, met]),
    [
      [12, false],
      [15, true],
      [6.5, true],
      [950, false],
      [100, true],
      [0, true],
    ],
  );
  assert.throws(() => parseThreshold('p99<1.2x', 1), /requires --baseline/);
  assert.throws(() => parseThreshold('p95<1.2x', 1, baseline), /a baseline that has measured p95/);
  assert.throws(() => parseThreshold('errors<2x', 1, baseline), /must use <=/);
});

test('a baseline that failed is no measure, but one that only missed a threshold is', () => {
  const check = (baseline: LoadResult): unknown => checkComparable(baseline, baseline.settings, false);
  const slow = { latency: times(3_000) };
  for (const baseline of [
    resultOf(100, [], slow),
    resultOf(100, ['p99<1s'], slow),
    resultOf(100, ['p99<1ms'], { unsent: 5 }),
    resultOf(100, [], { interrupted: 'SIGINT' }),
  ]) {
    assert.throws(() => check(baseline), /requires a baseline that did not fail/);
  }
  for (const baseline of [resultOf(100, []), resultOf(100, ['p99<1ms']), resultOf(100, ['p99<5s'], slow)]) {
    assert.doesNotThrow(() => check(baseline));
  }
});

test('a baseline must have the same load, but may have other settings of the store', () => {
  const baseline = resultOf(150, []);
  const settingsWith = (changed: object): LoadResult['settings'] => ({ ...baseline.settings, ...changed });
  for (const changed of [{ rate: 600 }, { recordBytes: 1_000 }, { batch: 1 }, { seconds: 1 }, { records: 'file' }]) {
    const expected = new RegExp(`same load, but ${Object.keys(changed).join()} was`);
    assert.throws(() => checkComparable(baseline, settingsWith(changed), false), expected);
  }
  const beside = { url: 'http://127.0.0.1:1', verify: true, warmUpSeconds: 3, preallocate: true, period: 9 };
  assert.doesNotThrow(() => checkComparable(baseline, settingsWith(beside), false));

  const searched = { ...baseline, search: { maxRate: 150, limitedBy: null, trials: [] } };
  assert.doesNotThrow(() => checkComparable(searched, settingsWith({ rate: 10 }), true));
  assert.throws(() => checkComparable(baseline, baseline.settings, true), /without --find-max/);

  const ofFile = (recordBytes: number) => ({ ...baseline, settings: settingsWith({ records: 'file', recordBytes }) });
  const checkResult = checkComparable(ofFile(100), ofFile(1_024).settings, false);
  assert.equal(checkResult(ofFile(110)), undefined);
  assert.match(checkResult(ofFile(20)) ?? '', /was 100 bytes and is 20/);
});

test('a malformed threshold is named', () => {
  const texts = ['', 'p99', 'p99<', 'p98<1', 'p99<-1', 'p99<1,5s', 'p99<5%', 'rate>1ms', 'rate=>1', 'errors<0.01'];
  for (const text of [...texts, 'p99<1 max<2', 'p99<1constructor', 'follower.p99<1s']) {
    assert.throws(() => parseThreshold(text, 0), { message: new RegExp(`the threshold .${text}. (must|requires)`) });
  }
});

test('the outcome follows the thresholds, and never passes on what was not measured', () => {
  const cases: [string[], Partial<LoadResult>, string][] = [
    [[], {}, 'passed'],
    [[], { seconds: 30 }, 'failed'],
    [[], { endToEnd: times(2_000) }, 'failed'],
    [['errors==0'], { latency: times(2_000) }, 'failed'],
    [['errors<2'], { unsent: 1, seconds: 30 }, 'failed'],
    [['p99<5s'], { latency: times(2_000) }, 'passed'],
    [['rate>=100'], { seconds: 30 }, 'passed'],
    [['errors==0', 'rate>=0'], { sent: 0, acknowledged: 0 }, 'failed'],
    [['errors<=100%'], { sent: 0, acknowledged: 0, unsent: 10_000 }, 'failed'],
    [['rate>=950'], { seconds: 30 }, 'missed'],
    [['p99<1s'], { unsent: 1 }, 'failed'],
    [['errors<2'], { unsent: 1 }, 'passed'],
    [['errors<1'], { unsent: 1 }, 'missed'],
    [['errors<2'], { unsent: 1, interrupted: 'SIGINT' }, 'failed'],
    [['p99<1s'], { latency: times(0, 0) }, 'missed'],
    [['follower.p99<1s'], { followersCaughtUp: 0 }, 'missed'],
  ];
  for (const [limits, changed, outcome] of cases) assert.equal(resultOf(1_000, limits, changed).outcome, outcome);
});

test('the last line says when a test passed without keeping up, or was cut short', () => {
  assert.equal(outcomeText(resultOf(1_000, ['errors==0'])), 'The test passed.');
  assert.match(outcomeText(resultOf(1_000, ['p99<1s'], { seconds: 30 })), /passed, although it did not keep up/);
  assert.equal(outcomeText(resultOf(1_000, [], { seconds: 30 })), 'The test failed: see the verdict.');
  assert.match(outcomeText(resultOf(1_000, ['errors==0'], { interrupted: 'SIGINT' })), /SIGINT cut it short/);
});

function consumed(lag: number, drain: number | null, failures: number | null = 0, waited = drain ?? 6_000) {
  const list = [{ reference: 'c', lag, left: drain === null ? lag : 0, failures }];
  return { consumers: { lag, drain, failures, waited, uncoveredStreams: 0, list } };
}

test('thresholds on consumers never pass on what was not measured, and leave the rules on speed in force', () => {
  const cases: [string, Partial<LoadResult>, string][] = [
    ['consumer.lag<=1.5k', consumed(1_500, 10), 'passed'],
    ['consumer.lag<1.5k', consumed(1_500, 10), 'missed'],
    ['consumer.lag<500', consumed(99, null), 'passed'],
    ['consumer.lag<500', {}, 'missed'],
    ['consumer.drain<1s', consumed(0, 999), 'passed'],
    ['consumer.drain<1s', consumed(1, null), 'missed'],
    ['consumer.failures<3', consumed(1, 10, 2), 'passed'],
    ['consumer.failures<3', consumed(1, null, 2), 'missed'],
    ['consumer.failures<3', consumed(1, 10, null), 'missed'],
    ['consumer.drain<1s', { ...consumed(0, 10), seconds: 30 }, 'failed'],
  ];
  for (const [limit, changed, outcome] of cases) assert.equal(resultOf(100, [limit], changed).outcome, outcome, limit);
  assert.equal(resultOf(100, ['consumer.failures==0'], consumed(1, null, 2)).thresholds[0]!.actual, 2);
  for (const text of ['consumer.lag<1s', 'consumer.lag<1%', 'consumer.failures<0.5'])
    assert.throws(() => parseThreshold(text, 0), /must have a limit such as/);
});

test('a multiple for consumers needs a baseline whose consumers were measured and caught up', () => {
  const limitOf = (text: string, changed: Partial<LoadResult>) =>
    parseThreshold(text, 0, readBaseline(resultOf(100, [], changed))).limit;
  const limits = ['consumer.lag<2x', 'consumer.drain<1.5x', 'consumer.failures<=2x'];
  assert.deepEqual(
    limits.map((text) => limitOf(text, consumed(40, 100))),
    [80, 150, 0],
  );
  assert.throws(() => limitOf('consumer.failures<2x', consumed(40, 100)), /must use <=/);
  assert.throws(() => limitOf('consumer.lag<2x', consumed(1_000, null)), /whose consumers caught up/);
  // A result of 0.9.0 has no consumers.
  assert.throws(() => limitOf('consumer.lag<2x', {}), /has measured consumer.lag: .* with a threshold on consumers/);
  assert.deepEqual([limitOf('consumer.lag<5', {}), limitOf('p99<2x', {})], [5, 20]);
  const { figures } = compare(resultOf(100, []), resultOf(100, [], consumed(40, 100)));
  assert.deepEqual(figures.at(-3), { metric: 'consumer.lag', baseline: null, current: 40 });
});

test('the search finds the rate that the consumers keep up with, and ends at a backlog that outlasts it', async () => {
  const trial = async (rate: number) => {
    const lag = Math.max(0, 10 * (rate - 500));
    return resultOf(
      rate,
      ['consumer.drain<1s'],
      lag > 150_000 ? consumed(lag, null, 0, 300_000) : consumed(lag, 2 * lag),
    );
  };
  const found = await findMax(100, trial, {});
  assert.deepEqual([found.search!.maxRate, found.search!.limitedBy], [525, 'consumers']);
  const { outcome, search: cut } = await findMax(100_000, trial, {});
  assert.deepEqual([outcome, cut!.trials.length], ['failed', 1]);
  assert.match(cut!.error!, /start at a lower rate/);
});

function search(capacity: number, limits: readonly string[], beyond: Partial<LoadResult>) {
  return findMax(10_000, async (rate) => resultOf(rate, limits, rate > capacity ? beyond : {}), {});
}

test('the search comes within 5% of the limit from either side', async () => {
  for (const capacity of [1, 7, 333, 9_999, 10_000, 1_234_567]) {
    const { search: found, settings, outcome } = await search(capacity, ['p99<50ms'], { latency: times(60) });
    assert.ok(found!.maxRate! <= capacity && found!.maxRate! >= capacity / 1.05, `${found!.maxRate} of ${capacity}`);
    assert.deepEqual([settings.rate, outcome, found!.limitedBy], [found!.maxRate, 'passed', 'store']);
    assert.ok(found!.trials.length <= 14);
  }
  const none = await search(0, [], { seconds: 12 });
  assert.deepEqual([none.search!.maxRate, none.outcome], [null, 'missed']);
});

test('a pause in any one trial does not decide the search, whose limit has failed twice', async () => {
  for (let paused = 0; paused < 10; paused += 1) {
    let count = 0;
    const trial = async (rate: number) => resultOf(rate, [], count++ === paused || rate > 700 ? { seconds: 12 } : {});
    const { maxRate, trials } = (await findMax(100, trial, {})).search!;
    assert.ok(maxRate! <= 700 && maxRate! >= 700 / 1.05, `${maxRate} after a pause in trial ${paused}`);
    assert.equal(trials.filter(({ rate, passed }) => !passed && rate === trials.at(-1)!.rate).length, 2);
  }
});

test('a lower bound on the rate judges the result of a search, not its trials', async () => {
  assert.equal((await search(50_000, ['rate>=40k'], { seconds: 12 })).outcome, 'passed');
  assert.equal((await search(30_000, ['rate>=40k'], { seconds: 12 })).outcome, 'missed');
});

test('the search names what was the limit', async () => {
  const late = { seconds: 12, unsent: 9, latency: times(2_000), lateness: times(1_990) };
  const cases: [Partial<LoadResult>, RegExp][] = [
    [late, /the generator, not the store, was the limit/],
    [{ ...late, heldSeconds: 9 }, /the store was/],
    [{ ...late, heldSeconds: 9, senderUtilization: 0.99 }, /the generator, not/],
    [{ ...late, failed: { ERR_MILLRACE_QUEUE_FULL: 1 } }, /the store was/],
    [{ endToEnd: times(2_000) }, /the followers were/],
  ];
  for (const [beyond, text] of cases) assert.match(findingsOf(await search(20_000, [], beyond))[0]!.summary, text);
});

test('a failed verification or a signal ends the search, and fails it', async () => {
  const faulty = await search(20_000, [], { verification: { ok: false } as LoadVerification });
  assert.deepEqual([faulty.outcome, faulty.settings.rate, faulty.search!.trials.length], ['failed', 40_000, 3]);
  const stop = new AbortController();
  const options = { signal: stop.signal, onTrial: () => stop.abort('enough') };
  const stopped = await findMax(5, async (rate) => resultOf(rate, []), options);
  assert.deepEqual([stopped.outcome, stopped.interrupted, stopped.search!.maxRate], ['failed', 'enough', 5]);
});

test('a search keeps its trials when the store goes away', async () => {
  const gone = new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'gone');
  const result = await findMax(5, async (rate) => (rate > 10 ? Promise.reject(gone) : resultOf(rate, [])), {});
  assert.equal(result.outcome, 'failed');
  assert.match(findingsOf(result)[0]!.summary, /cut short \(ERR_MILLRACE_UNAVAILABLE: gone\) is 10 records/);
});

test('a threshold on errors alone leaves the limits on latency in force for trials', async () => {
  assert.equal((await search(20_000, ['errors==0'], { latency: times(2_000) })).search!.maxRate, 20_000);
});

test('a trial must reach its rate, whatever errors it may have', async () => {
  assert.equal((await search(0, ['errors<=100%'], { acknowledged: 0 })).search!.maxRate, null);
});

test('a constant latency is no overload, and the wait for a lost answer does not lower the rate', async () => {
  const samples = [{ seconds: 10, latency: times(600) }, { seconds: 40 }] as unknown as LoadResult['samples'];
  const distant = async (rate: number) => resultOf(rate, [], { samples, seconds: rate > 400 ? 12 : 10.6 });
  assert.equal((await findMax(100, distant, {})).search!.maxRate, 400);
  assert.equal(resultOf(100, [], { samples, seconds: 40, unanswered: 1 }).verdict.achievedRate, 100);
});

test('a baseline needs no verdict, and its other settings are named', () => {
  const { verdict: _verdict, ...old } = resultOf(500, [], { latency: times(20) });
  const current = resultOf(1_000, []);
  const [finding] = findingsOf({ ...current, baseline: compare(readBaseline(old as LoadResult), current) });
  assert.match(finding!.summary, /Z; rate was 500 and is 1000$/);
  assert.deepEqual(finding!.rows[0], ['rate (records/s)', '500', '1,000', '+100.0 %']);
  assert.deepEqual(finding!.rows[3], ['p99 (ms)', '20.0', '10.0', '-50.0 %']);
  assert.throws(() => readBaseline({ ...old, latency: {} } as LoadResult), /lacks figures/);
});

test('p90 and p95 are judged, and compared with a baseline that has no p95', () => {
  const changed = { latency: { ...times(10), p90: 7, p95: 8 }, endToEnd: { ...times(100), p90: 70, p95: 80 } };
  const current = resultOf(1_000, ['p90==7', 'p95==8ms', 'follower.p90==70', 'follower.p95==0.08s'], changed);
  assert.equal(current.outcome, 'passed');
  assert.deepEqual(compare(readBaseline(resultOf(1_000, [])), current).figures.slice(3, 5), [
    { metric: 'p90', baseline: 10, current: 7 },
    { metric: 'p95', baseline: null, current: 8 },
  ]);
});
