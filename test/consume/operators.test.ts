/** The model of what operators do to a consumer: moves, deletions, trims, truncations, restores and rollbacks. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { shortOrLong } from '../support/length.ts';
import { SEED } from '../support/seed.ts';
import { MODES } from './machine.ts';
import type { Counts } from './model.ts';
import { playOperator } from './operator.ts';
import { importRelease, lacksCommit } from './release.ts';

/** 0.7.0. */
const RELEASE = '872545a4';
const skip = lacksCommit(RELEASE);
const GOALS = ['move', 'ignored move', 'trim', 'truncate', 'delete offset', 'delete source', 'restore', 'power cut'];
const SEEDS = shortOrLong(16, 256);

const seedOf = (history: number) => (SEED * 1_000 + history) >>> 0;

for (const mode of MODES) {
  for (const kind of ['stream', 'feed'] as const) {
    test(`${mode} ${kind}: whatever an operator does, each record is handled, a dead letter or reported`, async (t) => {
      const counts: Counts = {};
      const missing = () => GOALS.filter((goal) => !counts[goal]);
      for (let history = 0; history < SEEDS || missing().length > 0; history += 1) {
        assert.ok(history < SEEDS + 100, `no history has reached: ${missing().join(', ')}`);
        await playOperator(t, { mode, kind, seed: seedOf(history) }, counts);
      }
      t.diagnostic(JSON.stringify(counts));
    });

    test(`${mode} ${kind}: the same holds if the last release runs some of the rounds`, { skip }, async (t) => {
      const counts: Counts = {};
      const release = await importRelease(t, RELEASE);
      for (let history = 0; history < SEEDS; history += 1)
        await playOperator(t, { mode, kind, seed: seedOf(500 + history), release }, counts);
      assert.ok(counts['round of the release']! > 0);
    });
  }
}

test('the model finds the faults of 0.7.0', { skip }, async (t) => {
  const subject = await importRelease(t, RELEASE);
  const faults = new Set(['lost in a move back', 'OFFSET_OUT_OF_RANGE', 'is not replayed', 'had stayed overtaken']);
  for (let seed = 0; faults.size > 0; seed += 1) {
    assert.ok(seed < 2_000, `no history has found: ${[...faults].join(', ')}`);
    await playOperator(t, { mode: 'local', kind: 'stream', seed, subject }, {}).catch((error: unknown) => {
      const found = [...faults].find((fault) => String(error).includes(fault));
      if (found !== undefined && faults.delete(found)) t.diagnostic(String(error).replaceAll(/\n +at .*/g, ''));
    });
  }
});
