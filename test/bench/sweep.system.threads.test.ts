import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { suite, test, type TestContext } from 'node:test';
import { entryIn } from '../../bench/paths.ts';
import { type Outcome, rowOf, WAYS } from '../../bench/sweep/cells.ts';
import { type Measured, measureRow, problemsOf, StallWatch } from '../../bench/sweep/judge.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { bench } from './command.ts';

/** The problems of a row of three cells whose measurements have these outcomes in turn. All must be used. */
async function problemsWith(...outcomes: (number | Outcome)[]): Promise<string[]> {
  const row = await measureRow(rowOf('json', 60, 4), () => {
    const next = outcomes.shift() ?? assert.fail('one measurement too many');
    return Promise.resolve(typeof next === 'number' ? { rate: next } : next);
  });
  assert.deepEqual(outcomes, []);
  return problemsOf(row, true);
}

function directoryFor(t: TestContext): string {
  const directory = temporaryDirectory();
  t.after(() => directory.remove());
  return directory.path;
}

suite('the sweep', () => {
  test('passes a larger call with half the rate, and a smaller one with any', async () => {
    assert.deepEqual(await problemsWith(1, 100, 50), []);
  });

  test('measures a slow pair again, and judges the second rates', async () => {
    assert.deepEqual(await problemsWith(1, 100, 49, 100, 60), []);
    assert.deepEqual(await problemsWith(100, 60, 40, 100, 45), [
      'json, 60 B x 400000, 4 at once: 0.45x the rate of calls of 10',
    ]);
  });

  test('does not measure a fault again, and keeps one of a repeat', async () => {
    const stall = { rate: 0, fault: 'stalled' };
    assert.deepEqual(await problemsWith(1, 100, stall), ['json, 60 B x 400000, 4 at once: stalled']);
    assert.deepEqual(await problemsWith(1, 100, 10, stall, 100), ['json, 60 B x 5000, 4 at once: stalled']);
  });

  test('sees a stall after 20 looks without progress or a flush', () => {
    const watch = new StallWatch();
    const looks = (count: number, progress: number, isFlushing: boolean): boolean =>
      Array.from({ length: count }, () => watch.hasStalled(progress, isFlushing)).includes(true);
    assert.deepEqual(
      [looks(19, 0, false), looks(20, 1, false), looks(50, 1, true), looks(19, 1, false), looks(1, 1, false)],
      [false, false, false, false, true],
    );
  });

  test('keeps the calls of a way within its limits', () => {
    assert.deepEqual(
      rowOf('append', 1_000, 4).map(({ records }) => records),
      [1, 300, 8_000],
    );
    assert.deepEqual(rowOf('ingest', 1_000, 4), []);
  });

  test('a quick run stores records in every way', (t) => {
    const { code, stdout, stderr } = bench(['sweep', '--quick', '--dir', directoryFor(t), '--json', '-']);
    if (/is memory/.test(stderr)) {
      t.skip('the directory for temporary files is kept in memory');
      return;
    }
    assert.equal(code, 0, stderr);
    const { cells } = JSON.parse(stdout) as { cells: Measured[] };
    assert.deepEqual(
      cells.filter(({ rate }) => rate > 0).map(({ way }) => way),
      WAYS.flatMap((way) => [way, way]),
    );
  });

  test('exits with 1 for a checkout whose appends never end', (t) => {
    const dir = directoryFor(t);
    const stream = '{ appendMany: () => new Promise(() => {}) }';
    mkdirSync(dirname(entryIn(dir)), { recursive: true });
    writeFileSync(entryIn(dir), `export const open = () => ({ stats: () => ({}), stream: () => (${stream}) });`);
    const args = ['--quick', '--only', 'appendMany', '--callers', '32', '--checkout', dir, '--dir', dir];
    const { code, stdout, stderr } = bench(['sweep', ...args]);
    if (/is memory/.test(stderr)) {
      t.skip('the directory for temporary files is kept in memory');
      return;
    }
    assert.equal(code, 1, stderr);
    assert.match(stdout, /^appendMany, 1000 B x 6000, 32 at once: stalled for 2 s, after 0 calls$/m);
  });
});
