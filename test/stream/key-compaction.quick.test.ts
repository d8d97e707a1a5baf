import assert from 'node:assert/strict';
import { test } from 'node:test';
import { streamOptionsOf } from '../../src/products/cli/stream-settings.ts';
import { settingsOf } from '../../src/products/server/stream-settings.ts';
import { configOf, type StreamOptions } from '../../src/stream/stream-options.ts';

const timed = configOf({ keyCompaction: { minLag: 5, tombstoneRetention: 0 } });

test('keyCompaction refuses wrong and contradictory times', () => {
  const refused = { code: 'ERR_MILLRACE_INVALID_ARGUMENT', message: /keyCompaction/ };
  for (const keyCompaction of [
    5,
    { lag: 1 },
    { minLag: -1 },
    { maxLag: 0 },
    { minLag: '1' },
    { minLag: 2, maxLag: 1 },
  ]) {
    assert.throws(() => configOf({ keyCompaction } as StreamOptions), refused);
  }
  assert.throws(() => configOf({ deletionDeadline: 9 }, timed), refused);
});

test('keyCompaction without a time clears the setting', () => {
  for (const keyCompaction of [null, { minLag: 0, tombstoneRetention: null }]) {
    assert.deepEqual(configOf({ keyCompaction }, timed), configOf({}));
  }
});

test('flags change single times, and HTTP takes durations', () => {
  const flags = streamOptionsOf({ maxCompactionLag: 9, tombstoneRetention: 'none' });
  assert.deepEqual(configOf(flags, timed).keyCompaction, { minLag: 5, maxLag: 9 });
  const options = settingsOf({ keyCompaction: { minLag: '1s', maxLag: 'none' } });
  assert.deepEqual(configOf(options, timed).keyCompaction, { minLag: 1_000, tombstoneRetention: 0 });
});
