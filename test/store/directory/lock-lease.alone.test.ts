import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { FENCE_LEASE } from '../../../src/base/fence.ts';
import { lockStore } from '../../../src/store/directory/lock.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

test('a new holder waits out the lease of an earlier one, unless the directory is empty', async (t) => {
  const folder = temporaryDirectory();
  t.after(() => folder.remove());
  const wait = t.mock.method(Atomics, 'wait');
  const waits = (): unknown[] => wait.mock.calls.map((call) => call.arguments[3]);
  await (await lockStore(folder.path)).release();
  assert.deepEqual(waits(), []);
  mkdirSync(join(folder.path, 'wal'));
  await (await lockStore(folder.path)).release();
  assert.deepEqual(waits(), [FENCE_LEASE]);
});
