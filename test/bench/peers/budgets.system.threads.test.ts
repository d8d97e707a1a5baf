import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { budgetCells, judgeBudgets, type JudgedBudget } from '../../../bench/peers/budgets.ts';
import { peerResultsText } from '../../../bench/peers/output.ts';
import { AGAINST } from '../../../bench/peers/peer.ts';
import { PEER_RESULTS_VERSION, type PeerResults } from '../../../bench/peers/results.ts';
import { JUDGED_WORKLOADS, PEER_WORKLOADS } from '../../../bench/peers/workloads.ts';
import { resultsOf } from '../fixture.ts';

const NAME = 'ingest-1k-4096';

/** Results of one workload; each engine's rates, a round each. */
function ratesOf(rates: Readonly<Record<string, readonly number[]>>, more: Partial<PeerResults> = {}): PeerResults {
  const { what, figures } = PEER_WORKLOADS.find(({ name }) => name === NAME)!;
  return {
    ...resultsOf([]),
    version: PEER_RESULTS_VERSION,
    kind: 'peers',
    seconds: 1,
    minutes: 2,
    peers: Object.keys(rates).map((name) => ({ name, versions: '', guarantee: '', durable: !name.endsWith('*') })),
    absent: [],
    workloads: [
      {
        name: NAME,
        what,
        figures,
        rows: Object.entries(rates).map(([peer, rate]) => ({ peer, samples: { rate } })),
      },
    ],
    ...more,
  };
}

function judgedRate(rates: Readonly<Record<string, readonly number[]>>): JudgedBudget {
  return judgeBudgets(ratesOf(rates)).find(({ figure }) => figure === 'rate')!;
}

/** The budget of one figure, with one sample for each engine. */
function judgedFigure(name: string, figure: string, values: Readonly<Record<string, number>>): JudgedBudget {
  const { what, figures } = PEER_WORKLOADS.find((workload) => workload.name === name)!;
  const rows = Object.entries(values).map(([peer, value]) => ({ peer, samples: { [figure]: [value] } }));
  const engines = Object.fromEntries(rows.map(({ peer }) => [peer, []]));
  const results = ratesOf(engines, { workloads: [{ name, what, figures, rows }] });
  return judgeBudgets(results).find((budget) => budget.figure === figure)!;
}

suite('budgets beside other engines', () => {
  test('are judged by the best of those that acknowledge what is on disk', () => {
    const judged = judgedRate({ floor: [900], millrace: [510], 'millrace appendMany': [800], slow: [50], fast: [100] });
    assert.deepEqual(judged.best, { peer: 'fast', value: 100 });
    assert.equal(judged.verdict, 'met');
    assert.equal(judgedRate({ millrace: [510], 'early*': [300], fast: [100] }).verdict, 'met');
    assert.equal(judgedRate({ millrace: [490], 'early*': [10], fast: [100] }).verdict, 'missed');
  });

  test('hold the p99 to a share of the lowest of any durable engine', () => {
    assert.equal(judgedFigure(NAME, 'ack p99', { millrace: 5, floor: 1, a: 10, b: 18 }).verdict, 'met');
    assert.equal(judgedFigure(NAME, 'ack p99', { millrace: 6, floor: 1, a: 10, b: 18 }).verdict, 'missed');
  });

  test('compare a get with lmdb, whichever engine is best', () => {
    assert.equal(judgedFigure('read-1k', 'get p50', { millrace: 30, lmdb: 5, fast: 1 }).verdict, 'met');
    assert.equal(judgedFigure('read-1k', 'get p50', { millrace: 31, lmdb: 5 }).verdict, 'missed');
    assert.equal(judgedFigure('read-1k', 'get p50', { millrace: 1, fast: 1 }).verdict, 'not measured');
  });

  test('compare with another build only where they name it', () => {
    assert.equal(judgedRate({ millrace: [510], [AGAINST]: [300], fast: [100] }).best?.peer, 'fast');
    assert.equal(judgedFigure(NAME, 'peak memory', { millrace: 7, [AGAINST]: 9, lean: 1 }).verdict, 'met');
    assert.equal(judgedFigure('reopen', 'time', { millrace: 10, [AGAINST]: 9, slow: 99 }).verdict, 'missed');
    assert.equal(judgedFigure('reopen', 'time', { millrace: 10, slow: 99 }).verdict, 'not measured');
  });

  test('allow a tenth less than the reference', () => {
    assert.equal(judgedFigure('ingest-real-4096', 'rate', { millrace: 90, [AGAINST]: 100 }).verdict, 'met');
    assert.equal(judgedFigure('ingest-real-4096', 'rate', { millrace: 89, [AGAINST]: 100 }).verdict, 'missed');
  });

  test('compare with the reference round by round', () => {
    const results = ratesOf({ millrace: [70, 100, 140], [AGAINST]: [100, 100, 200] });
    const judged = judgeBudgets(results).find(({ figure, rival }) => figure === 'rate' && rival === AGAINST)!;
    assert.deepEqual([judged.verdict, budgetCells(judged)[4]], ['missed', '0.79x (0.47-1.31, 3 rounds, in doubt)']);
    const unpaired = judgeBudgets(ratesOf({ millrace: [100], [AGAINST]: [100, 100] }));
    assert.equal(unpaired.find(({ rival }) => rival === AGAINST)?.verdict, 'not measured');
  });

  test('hold what a request writes to a size, whatever other engines write', () => {
    const [name, figure] = ['http-inbox-128', 'written per operation'];
    const met = judgedFigure(name, figure, { millrace: 699, lean: 1 });
    assert.deepEqual(budgetCells(met), [`${name} ${figure} <= 700 B`, 'met', '699 B', '-', '-']);
    assert.equal(judgedFigure(name, figure, { millrace: 701 }).verdict, 'missed');
  });

  test('compare a short read with a get of the same build', () => {
    const rows = [
      { peer: 'millrace', samples: { 'eight unflushed': [20], 'eight flushed': [21], get: [5] } },
      { peer: AGAINST, samples: { get: [1] } },
    ];
    const workloads = [{ ...PEER_WORKLOADS.find(({ name }) => name === 'short-reads')!, rows }];
    const text = peerResultsText(ratesOf({}, { workloads }));
    assert.match(text, /eight unflushed <= 4 x get +met/);
    assert.match(text, /eight flushed <= 4 x get +missed/);
  });

  test('are judged by medians', () => {
    assert.equal(judgedRate({ millrace: [1, 510, 900], fast: [90, 100, 400] }).verdict, 'met');
    assert.equal(judgedRate({ millrace: [499, 499, 900], fast: [100, 100, 100] }).verdict, 'missed');
  });

  test('are not measured without millrace, or without an engine to compare with', () => {
    assert.equal(judgedRate({ millrace: [510] }).verdict, 'not measured');
    assert.equal(judgedRate({ fast: [510] }).verdict, 'not measured');
    assert.equal(judgedRate({ millrace: [510], 'early*': [1] }).verdict, 'not measured');
    assert.deepEqual(judgeBudgets(ratesOf({}, { workloads: [] })), []);
  });

  test('stand in the output with what was measured, and so does what could not take part', () => {
    const results = ratesOf(
      { millrace: [510], fast: [100] },
      { absent: [{ name: 'remote', reason: 'remote-server is not installed' }] },
    );
    const text = peerResultsText(results);
    assert.match(text, /ingest-1k-4096 rate >= 5 x the best +met +510\/s +fast 100\/s +5\.10x \(one round\)/);
    assert.match(text, /1 of 6 targets met/);
    assert.match(text, /skipped remote: remote-server is not installed/);
  });

  test('name workloads and figures that there are', () => {
    const everything = ratesOf(
      {},
      { workloads: PEER_WORKLOADS.map(({ name, what, figures }) => ({ name, what, figures, rows: [] })) },
    );
    const judged = judgeBudgets(everything);
    assert.equal(judged.length, 116);
    for (const budget of judged) assert.equal(budgetCells(budget)[1], 'not measured');
    for (const { workload, rival } of judged) {
      const peers = JUDGED_WORKLOADS.get(workload)!;
      assert.ok(rival === undefined ? peers.length > 0 : ['millrace', AGAINST, ...peers].includes(rival));
    }
    const watched = judged.filter(({ rival }) => rival === AGAINST).map(({ workload }) => workload);
    assert.deepEqual(new Set(watched), new Set(JUDGED_WORKLOADS.keys()));
  });
});
