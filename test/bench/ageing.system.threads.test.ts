import assert from 'node:assert/strict';
import { test } from 'node:test';
import { measure } from '../../bench/ageing/measure.ts';
import { command } from '../../bench/ageing/main.ts';
import { parseFlags } from '../../bench/options.ts';
import { CHECKOUT } from '../../bench/paths.ts';
import { ageingText } from '../../bench/ageing/output.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

test('the ageing benchmark lets time pass, counts runs, and judges the oldest store', async (t) => {
  const directory = temporaryDirectory();
  t.after(() => directory.remove());
  const options = { shape: 'even', streams: 20, perRound: 20, checkout: CHECKOUT, dir: directory.path } as const;
  const result = await measure({ ...options, engine: 'millrace', readings: 3 });
  // A round that begins as the flush timer ends may share the previous one's slot.
  assert.ok([40, 60].includes(result.peakRuns!), `${result.peakRuns} runs`);
  assert.deepEqual([result.restRuns, result.restBound], [20, 100_120]);
  assert.ok(result.writeAmplification! > 1);
  const older = { ...result, readings: 30, restRuns: 100_121, firstRead: 3 * result.firstRead };
  const text = ageingText([[result], [older], [{ ...older, engine: 'sqlite', diskBytes: 1 }]]);
  for (const row of ['runs at rest', 'open and', 'disk']) assert.match(text, new RegExp(`${row}.* missed`));
  for (const row of ['runs at the peak', 'memory', 'read one']) assert.match(text, new RegExp(`${row}.* met`));
  assert.doesNotMatch(ageingText([[result]]), /SQLite|2x/);
  const stalls = [90, 10, 20].map((longestStall) => ({ ...result, longestStall }));
  assert.match(ageingText([stalls]), /longest stall.* 20\.0 ms \(10\.0 ms to 90\.0 ms\).* missed/);
});

test('the ageing benchmark names a wrong option', () => {
  for (const option of ['--shape', '--engines', '--readings', '--streams', '--per-round', '--rounds']) {
    assert.throws(() => parseFlags(command.flags, [option, 'x']), new RegExp(`${option} must be`));
  }
});
