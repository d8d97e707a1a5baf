import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TrackingTotals } from '../../src/tracking/tracking-totals.ts';

const STATS = { references: 2, publishers: 1, deltas: 3, snapshots: 1, bytes: 10, interval: 100, share: 0.5 };

function totalsOf(count: number): { totals: TrackingTotals; asked: () => number } {
  let asked = 0;
  const stats = (): typeof STATS => {
    asked += 1;
    return STATS;
  };
  const streamOf = (streamId: number) => ({ streamId, name: `s${streamId}`, tracker: { stats } });
  const totals = new TrackingTotals(streamOf);
  for (let streamId = 1; streamId <= count; streamId += 1) totals.changed(streamOf(streamId));
  return { totals, asked: () => asked };
}

test('the sums cover all streams, and asking again visits only those that changed last', () => {
  const { totals, asked } = totalsOf(5_000);
  totals.stats();
  const before = asked();
  const stats = totals.stats();
  const { references, deltas } = stats;
  assert.deepEqual([references, deltas, asked() - before], [10_000, 15_000, 1_024]);
  const { streams } = stats;
  assert.deepEqual([Object.keys(streams).length, streams['s5000'], streams['s1']], [5_000, STATS, STATS]);
});

test('a stream that is no longer open leaves the gauges, and stays in the counters', () => {
  const { totals } = totalsOf(2);
  totals.remove(1);
  assert.deepEqual(totals.stats(), {
    ...STATS,
    deltas: 6,
    snapshots: 2,
    bytes: 20,
    streamCount: 1,
    streams: { s2: STATS },
  });
});
