import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GIB, MIB } from '../../src/limits/limits.ts';
import { budgetOf, NO_BUDGET, planMemory } from '../../src/limits/memory-budget.ts';
import { settingsOf } from '../../src/store/config/options.ts';
import { coded } from '../support/test-store.ts';

const MACHINE = 16 * GIB;

test('the budget is what is given, and otherwise half of the limit of a container', () => {
  assert.equal(budgetOf('128MiB', 256 * GIB, MACHINE), 128 * MIB);
  assert.equal(budgetOf(' 1 GB\n', 256 * MIB, MACHINE), 1e9);
  for (const unset of [undefined, '', ' ']) assert.equal(budgetOf(unset, 256 * MIB, MACHINE), 128 * MIB);
  for (const unlimited of [undefined, 0, 2 ** 64]) assert.equal(budgetOf('', unlimited, MACHINE), Infinity);
  assert.equal(budgetOf('none', 256 * MIB, MACHINE), Infinity);
});

test('a limit that equals the memory of the machine counts, as does a small machine, down to the minimum', () => {
  for (const bytes of [256 * MIB, MACHINE]) assert.equal(budgetOf('', bytes, bytes), bytes / 2);
  for (const limit of [undefined, 0, 2 ** 64, 3 * GIB]) assert.equal(budgetOf('', limit, 2 * GIB), GIB);
  for (const machine of [0, 3 * GIB]) assert.equal(budgetOf('', undefined, machine), Infinity);
  assert.equal(budgetOf('', 20 * MIB, MACHINE), 16 * MIB);
});

test('a malformed budget is refused with the name of the variable', () => {
  for (const text of ['lots', '128', '128M', '-1GiB', '0', '1,5GB', '50%', '15MiB', '128MiB 1']) {
    const refusal = coded('ERR_MILLRACE_INVALID_ARGUMENT', 'MILLRACE_MEMORY', text);
    assert.throws(() => budgetOf(text, undefined, MACHINE), refusal);
  }
});

function sizes(budget: number, options: object = {}): unknown[] {
  const { cacheBytes, wal, compaction } = settingsOf({ dir: 'data', ...options }, planMemory(budget));
  return [cacheBytes / MIB, wal.compression, compaction.jobBytes / MIB, compaction.maxConcurrentJobs];
}

test('defaults shrink with the budget, and never grow', () => {
  assert.deepEqual(sizes(128 * MIB), [8, 'never', 40, 1]);
  assert.deepEqual(sizes(256 * MIB), [16, 'auto', 64, 1]);
  for (const ample of [512 * MIB, 64 * GIB, Infinity]) assert.deepEqual(sizes(ample), [32, 'auto', 64, 2]);
  assert.deepEqual(new Set(Object.values(NO_BUDGET)), new Set([Infinity, true]));
});

test('options win over the budget', () => {
  const compaction = { jobBytes: 128 * MIB, maxConcurrentJobs: 3 };
  const options = { cacheBytes: 64 * MIB, wal: { compression: 'auto' }, compaction };
  assert.deepEqual(sizes(16 * MIB, options), [64, 'auto', 128, 3]);
});
