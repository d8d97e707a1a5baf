import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { mergesKeptUp, packingKeptUp, type Sample, searchRate } from '../../bench/upkeep/figures.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { bench } from './command.ts';

function sample(appended: number, merged: number, packed: number): Sample {
  return { seconds: 1, cpuSeconds: 1, appended, merged, packed, mergeRecords: 50 };
}

/** The rates that a search offers to a store that packs `packedAt(rate)` records a second. */
async function offered(firstRate: number, packedAt: (rate: number) => number): Promise<number[]> {
  const samples = await searchRate(firstRate, 3, (rate) => Promise.resolve(sample(rate, rate, packedAt(rate))));
  return samples.map(({ appended }) => appended);
}

suite('the benchmark of upkeep', () => {
  test('merges keep up if they run, and lag by at most one merge and a tenth', () => {
    const samples = [sample(1_000, 850, 0), sample(1_000, 849, 0), sample(10, 0, 0)];
    assert.deepEqual(samples.map(mergesKeptUp), [true, false, false]);
  });

  test('packing keeps up if merges do, and the unpacked records do not grow', () => {
    const samples = [sample(1_000, 1_000, 1_000), sample(1_000, 1_000, 999), sample(1_000, 500, 2_000)];
    assert.deepEqual(samples.map(packingKeptUp), [true, false, false]);
  });

  test('the search ends just below the rate of packing, from either side', async () => {
    assert.deepEqual(await offered(90, () => 100), [90]);
    assert.deepEqual(await offered(10, () => 100), [10, 95]);
    assert.deepEqual(await offered(400, (rate) => (rate > 300 ? 0 : 100)), [400, 200, 95]);
    assert.deepEqual(await offered(400, () => 0), [400, 200, 100]);
  });

  test('a quick run finds merged and packed records in the store', (t) => {
    const directory = temporaryDirectory();
    t.after(() => directory.remove());
    const args = ['upkeep', '--quick', '--only', 'packing', '--dir', directory.path, '--json', '-'];
    const { code, stdout, stderr } = bench(args);
    if (/is memory/.test(stderr)) {
      t.skip('the directory for temporary files is kept in memory');
      return;
    }
    assert.equal(code, 0, stderr);
    const [trial] = (JSON.parse(stdout) as { samples: { trials: [Sample] } }).samples.trials;
    assert.ok(trial.appended > 0 && trial.merged > 0 && trial.packed > 0, JSON.stringify(trial));
  });
});
