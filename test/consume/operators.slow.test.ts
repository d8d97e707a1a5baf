/** The model of what operators do to a consumer: moves, deletions, trims, truncations, restores and rollbacks. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { shortOrLong } from '../support/length.ts';
import { SEED } from '../support/seed.ts';
import { MODES } from './machine.ts';
import type { Counts } from './model.ts';
import { playOperator } from './operator.ts';

const GOALS = ['move', 'refused move', 'trim', 'truncate', 'delete offset', 'delete source', 'restore', 'power cut'];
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
  }
}
