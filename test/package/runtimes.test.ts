/** The built package in Bun, Deno and newer versions of Node. */
import assert from 'node:assert/strict';
import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { SMALL_WAL, StoreFolder } from '../support/test-store.ts';
import { open } from '../../src/index.ts';
import { CLI } from './project.ts';
import { NODE_20, OFFLINE, RUNTIMES } from './runtimes.ts';

const PROGRAM: string = join(import.meta.dirname, 'runtimes-program.ts');
const GARBAGE_LIMIT: string = new URL('../../src/base/garbage-limit.ts', import.meta.url).href;

function assertPrints({ status, stdout, stderr }: SpawnSyncReturns<string>, expected: string): void {
  assert.deepEqual({ status, stdout, stderr }, { status: 0, stdout: expected, stderr: '' });
}

for (const { name, command, missing } of [NODE_20, ...RUNTIMES]) {
  const [program, ...flags] = command;
  const run = (cwd: string, args: readonly string[], input = ''): SpawnSyncReturns<string> => {
    const env = { ...process.env, ...OFFLINE };
    return spawnSync(program, [...flags, ...args], { cwd, env, input, encoding: 'utf8', timeout: 120_000 });
  };

  suite(name, { skip: missing }, () => {
    test('a store appends, follows, compacts, serves HTTP and is backed up', (t) => {
      assertPrints(run(new StoreFolder(t).parent, [PROGRAM, 'useEverything']), 'done\n');
    });

    test('a limit on garbage measures the heap only where that is cheap', (t) => {
      const { parent } = new StoreFolder(t);
      const script = `import { GarbageLimit } from '${GARBAGE_LIMIT}';
        new GarbageLimit(1, { measure: () => process.exit(3) }).look();`;
      writeFileSync(join(parent, 'look.mjs'), script);
      assert.equal(run(parent, ['look.mjs']).status, name === 'Bun' ? 0 : 3);
    });

    test('acknowledged records survive a kill', (t) => {
      const { parent } = new StoreFolder(t);
      const { signal, stderr } = run(parent, [PROGRAM, 'appendAndDie']);
      assert.equal(signal, 'SIGKILL', stderr);
      assertPrints(run(parent, [PROGRAM, 'recover']), 'done\n');
    });

    test('the CLI respects the lock of another runtime, and then continues its store', async (t) => {
      const { parent, dir } = new StoreFolder(t);
      const store = await open({ dir, wal: SMALL_WAL });
      await (await store.stream('s')).append('first');
      const refused = run(parent, [CLI, 'ingest', dir, 's'], 'refused\n');
      await store.close();
      assert.match(refused.stderr, /open for writing elsewhere:/);
      const { status, stderr } = run(parent, [CLI, 'ingest', dir, 's'], 'second\n');
      assert.equal(status, 0, stderr);
      assertPrints(run(parent, [CLI, 'read', dir, 's']), 'first\nsecond\n');
    });
  });
}
