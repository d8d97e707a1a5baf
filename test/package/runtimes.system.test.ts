/** The built package in Node, Bun and Deno. */
import assert from 'node:assert/strict';
import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { SMALL_WAL, StoreFolder } from '../support/test-store.ts';
import { open } from '../../src/index.ts';
import { CLI, LIBRARY } from './project.ts';
import { OFFLINE, RUNTIMES } from './runtimes.ts';

const PROGRAM: string = join(import.meta.dirname, 'runtimes-program.ts');
const GARBAGE_LIMIT: string = new URL('../../src/base/garbage-limit.ts', import.meta.url).href;

function assertPrints({ status, stdout, stderr }: SpawnSyncReturns<string>, expected: string): void {
  assert.deepEqual({ status, stdout, stderr }, { status: 0, stdout: expected, stderr: '' });
}

for (const { name, command, missing } of RUNTIMES) {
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
      const script = `import { limitGarbage, youngObjects } from '${GARBAGE_LIMIT}';
        console.log([limitGarbage(2 ** 20), youngObjects].map(Boolean).join());`;
      writeFileSync(join(parent, 'look.mjs'), script);
      assertPrints(run(parent, ['look.mjs']), `${name !== 'Bun'},${name === 'Node'}\n`);
    });

    test('the Kafka listener starts, or says that it needs Node', (t) => {
      const expected = name === 'Node' ? 'listening' : 'ERR_MILLRACE_UNSUPPORTED: the Kafka listener needs zlib.crc32c';
      const { stdout, stderr } = run(new StoreFolder(t).parent, [PROGRAM, 'serveKafka']);
      assert.ok(stdout.startsWith(expected), stdout + stderr);
      if (name === 'Node') return;
      const { parent, dir } = new StoreFolder(t);
      assert.match(run(parent, [CLI, 'serve', dir, '--port', '0', '--kafka', '0']).stderr, /run it on Node/);
      assert.equal(existsSync(dir), false);
    });

    test('compressed input that is cut off is refused, and all zstd where the runtime would miss that', (t) => {
      const { parent, dir } = new StoreFolder(t);
      const ingest = (bytes: Buffer): SpawnSyncReturns<string> => {
        writeFileSync(join(parent, 'input'), bytes);
        return run(parent, [CLI, 'ingest', dir, 's', 'input']);
      };
      const [gzip, zstd] = [gzipSync('a\n'), zstdCompressSync('b\n')];
      const refusal = name === 'Node' ? /zstd input is truncated/ : /UNSUPPORTED: .*zstd input is complete/;
      for (const cut of [zstd.subarray(0, -1), Buffer.concat([zstd, zstd.subarray(0, 2)])]) {
        assert.match(ingest(cut).stderr, refusal);
      }
      const statuses = [zstd, gzip, gzip.subarray(0, -1)].map((bytes) => ingest(bytes).status);
      assert.deepEqual(statuses, [name === 'Node' ? 0 : 1, 0, 1]);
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

test('an older Node gets one error, from the library and from the command', () => {
  const older = `--import=data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '26.14.2' })`;
  const run = (...args: string[]) => spawnSync(process.execPath, [older, ...args], { encoding: 'utf8' });
  const error = 'ERR_MILLRACE_UNSUPPORTED: millrace needs Node 26.15 or later, but this is Node 26.14.2: upgrade Node';
  assertPrints(run('-e', `import(${LIBRARY}).catch((e) => console.log(e.code + ': ' + e.message))`), `${error}\n`);
  const { status, stdout, stderr } = run(CLI, '--help');
  assert.deepEqual({ status, stdout, stderr }, { status: 1, stdout: '', stderr: `millrace: ${error}\n` });
});
