/** Which files and folders get a call that could change their owner or mode, on every runtime. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync, realpathSync } from 'node:fs';
import { join, sep } from 'node:path';
import { suite, test } from 'node:test';
import { whyNoTracer } from '../kill/moment.ts';
import { StoreFolder } from '../support/test-store.ts';
import { CLI } from './project.ts';
import { OFFLINE, RUNTIMES } from './runtimes.ts';

const COMMANDS = [
  'ingest a/b/store s --timestamp-field at --rejects rejects',
  'export a/b/store s --output a/export.ndjson',
  'backup a/b/store c/d/backups',
  'restore c/d/backups e/copy --objects objects',
];
const INSIDE = ['a/b/store', 'c/d/backups', 'e/copy', 'objects'];
const INPUT = '{"at":1700000000000}\nno record\n';

/** The calls of the commands, each with the path of its descriptor. */
function callsIn(cwd: string, command: readonly string[]): string[] {
  const log = join(cwd, 'calls');
  const tracer = ['-f', '-qq', '-y', '-A', '-o', log, '-e', 'trace=/ch(own|mod)', '-e', 'signal=none'];
  for (const args of COMMANDS) {
    const options = { cwd, env: { ...process.env, ...OFFLINE }, input: INPUT, encoding: 'utf8' } as const;
    const { status, stderr } = spawnSync('strace', [...tracer, ...command, CLI, ...args.split(' ')], options);
    assert.ok(status === 0 || stderr.includes('rejects'), stderr);
  }
  const calls = readFileSync(log, 'utf8').match(/\w*ch(own|mod)\w*\(.*/g) ?? [];
  // Deno sets the owner of its own caches.
  return calls.filter((call) => !call.includes('_cache_v'));
}

suite('calls that set an owner or a mode', { skip: whyNoTracer() ?? false }, () => {
  for (const { name, command, missing } of RUNTIMES) {
    test(`${name} makes none outside stores, backups and directories of objects`, { skip: missing }, (t) => {
      const parent = realpathSync(new StoreFolder(t).parent);
      const calls = callsIn(parent, command);
      const isInside = (call: string): boolean =>
        INSIDE.some((folder) => [sep, '>'].some((end) => call.includes(`<${join(parent, folder)}${end}`)));
      assert.ok(calls.length > 0);
      assert.deepEqual(
        calls.filter((call) => !isInside(call)),
        [],
      );
      assert.match(calls.join('\n'), /, -1, -1\b/);
    });
  }
});
