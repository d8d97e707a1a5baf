import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { test } from 'node:test';
import { numbered, StoreFolder } from '../support/test-store.ts';
import { type CliResult, finished, MAIN } from './cli-process.ts';

function runWith(budget: string, args: readonly string[], input = ''): Promise<CliResult> {
  const child = spawn(process.execPath, [MAIN, ...args], { env: { ...process.env, MILLRACE_MEMORY: budget } });
  child.stdin.on('error', () => undefined).end(input);
  return finished(child);
}

test('a malformed budget is refused, also by a command that opens no store', async (t) => {
  const { dir } = new StoreFolder(t);
  for (const args of [
    ['ingest', dir, 'a'],
    ['backups', dir],
  ]) {
    const { code, stderr } = await runWith('128M', args);
    assert.equal(code, 1);
    assert.match(stderr, /ERR_MILLRACE_INVALID_ARGUMENT: environment variable MILLRACE_MEMORY is "128M": .*128MiB/);
  }
  assert.equal(existsSync(dir), false);
});

test('the least budget takes more than itself through ingest, key compaction, a backup and a read', async (t) => {
  const { dir, parent } = new StoreFolder(t);
  const lines = numbered(200_000).map((_, index) => JSON.stringify({ id: index % 100_000, pad: 'x'.repeat(80) }));
  for (const args of [
    ['ingest', dir, 'a', '--key-field', 'id'],
    ['configure', dir, 'a', '--cleanup', 'compact', '--yes'],
    ['compact', dir, '--force'],
    ['backup', dir, `${parent}/backup`],
  ]) {
    const { code, stderr } = await runWith('16MiB', args, args[0] === 'ingest' ? lines.join('\n') : '');
    assert.equal(code, 0, stderr);
  }
  const { stdout } = await runWith('16MiB', ['read', dir, 'a']);
  assert.ok(stdout === `${lines.slice(100_000).join('\n')}\n`);
});
