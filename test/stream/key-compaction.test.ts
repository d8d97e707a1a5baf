import assert from 'node:assert/strict';
import { test } from 'node:test';
import { streamOptionsOf } from '../../src/products/cli/stream-settings.ts';
import { completeCoordinator } from '../../src/coordinator/complete/complete-coordinator.ts';
import type { Coordinator } from '../../src/coordinator/coordinator.ts';
import { versionOfConfig } from '../../src/coordinator/manifest/shared-codecs.ts';
import { storedConfig } from '../../src/backends/postgres/stored-config.ts';
import { settingsOf } from '../../src/products/server/stream-settings.ts';
import { checkOptionSupport, configOf, type StreamOptions } from '../../src/stream/stream-options.ts';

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

test('only a time that is set needs a newer format and support by the coordinator', () => {
  const custom = completeCoordinator({} as Coordinator);
  assert.throws(() => checkOptionSupport(custom, timed), { code: 'ERR_MILLRACE_UNSUPPORTED' });
  assert.equal(versionOfConfig({ config: configOf({}, timed) }), 10);
  assert.equal(storedConfig(timed, undefined).compression, 'lz4 in format version 10');
  for (const keyCompaction of [null, {}, { minLag: 0 }]) {
    checkOptionSupport(custom, { keyCompaction });
    assert.deepEqual(configOf({ keyCompaction }, timed), configOf({}));
  }
});

test('flags change single times, and HTTP takes durations', () => {
  const flags = streamOptionsOf({ maxCompactionLag: 9, tombstoneRetention: 'none' }, timed);
  assert.deepEqual(flags, { keyCompaction: { minLag: 5, maxLag: 9 } });
  const { options } = settingsOf({ keyCompaction: { minLag: '1s', maxLag: 'none' } });
  assert.deepEqual(configOf(options, timed).keyCompaction, { minLag: 1_000 });
});
