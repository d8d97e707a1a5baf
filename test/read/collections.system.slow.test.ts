/** Readers beside an application's heap, each of whose full collections marks all of it. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { StoreFolder } from '../support/test-store.ts';

const PROGRAM = join(import.meta.dirname, 'collections-program.ts');

test('no reader causes two full collections, or changes a flag', async (t) => {
  const { stdout } = await promisify(execFile)(process.execPath, [PROGRAM, new StoreFolder(t).parent]);
  const counts = Object.entries(JSON.parse(stdout) as Record<string, number>);
  // V8 may have one due at any time.
  const frequent = counts.filter(([, count]) => count > 1);
  assert.deepEqual({ readers: counts.length, frequent }, { readers: 18, frequent: [] });
});
