import assert from 'node:assert/strict';
import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { StoreFolder } from '../support/test-store.ts';

test('a store at its stream limit flushes, recovers, backs up and verifies within the heap', (t) => {
  const program = fileURLToPath(new URL('full-heap-process.ts', import.meta.url));
  // Without its marking threads, V8 falls behind as it does on a busy machine.
  const flags = ['--expose-gc', '--max-old-space-size=64', '--no-concurrent-marking'];
  const command = [...flags, program, new StoreFolder(t).dir, new StoreFolder(t).dir];
  const run = (step: string): SpawnSyncReturns<string> =>
    spawnSync(process.execPath, [...command, step], { encoding: 'utf8' });
  const filled = run('fill');
  assert.equal(filled.signal, 'SIGKILL', filled.stderr);
  const recovered = run('recover');
  assert.equal(recovered.status, 0, recovered.stderr);
  assert.deepEqual(JSON.parse(recovered.stdout), { records: Number(filled.stdout), problems: [] });
});
