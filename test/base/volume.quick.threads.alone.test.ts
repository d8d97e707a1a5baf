import assert from 'node:assert/strict';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { test } from 'node:test';
import { volumeOf } from '../../src/base/node-file-system.ts';

test('a volume is measured in fragments, which on virtiofs are smaller than its blocks', (t) => {
  t.after(syncBuiltinESMExports);
  const { mock } = t.mock.method(fs, 'statfsSync', () => ({ blocks: 10, bavail: 2, bsize: 1_048_576, frsize: 4096 }));
  syncBuiltinESMExports();
  const volume = volumeOf('.');
  mock.restore();
  assert.deepEqual(volume, { totalBytes: 40_960, usableBytes: 8192 });
});
