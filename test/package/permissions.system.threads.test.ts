/** The built package under Node's permission model. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { test } from 'node:test';
import { StoreFolder, texts } from '../support/test-store.ts';
import { CLI, LIBRARY, project } from './project.ts';

const READS = ['--allow-fs-read=*'];
const WRITES = [...READS, '--allow-fs-write=*'];
const ALL = [...WRITES, '--allow-worker', '--allow-child-process'];
const CODE_ONLY = [`--allow-fs-read=${resolve(import.meta.dirname, '../..')}/*`];
const REFUSED = /^ERR_MILLRACE_(UNSUPPORTED|READ_FAILED|WRITE_FAILED) .*permission model/;
const WRONG_ADVICE = /check the disk|check its directory|--allow-child-process \w/;
const READER = "open('killed', { readOnly: true })";

test('an audit lets a program listen, and is named where Node still refuses', async (t) => {
  const folder = new StoreFolder(t);
  await (await folder.open()).close();
  const run = project(t, {
    'app.mjs': `
      import { open } from ${LIBRARY};
      import { serve } from ${LIBRARY.replace('index.js', 'server.js')};
      await using store = await open({ dir: ${JSON.stringify(folder.dir)}, readOnly: true });
      await (await serve(store, { host: '127.0.0.1', port: 0 })).close();
      await open('new').catch((error) => console.log(error.message));`,
  });
  assert.match(run([process.execPath, '--permission-audit', 'app.mjs']), /without --permission-audit$/m);
});

test('each refusal is a coded error, and leaves the store whole', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  const stream = await store.stream('s');
  await stream.append('flushed');
  await store.backup(join(folder.parent, 'backups'));
  await stream.append('logged');
  const dir = folder.kill();
  const run = (...args: string[]): { stdout: string; stderr: string } =>
    spawnSync(process.execPath, ['--permission', ...args], { cwd: folder.parent, encoding: 'utf8', timeout: 120_000 });
  const expectRefused = (flags: string[], calls: string[]): void => {
    const program = `import { open, restore, backups, verifyBackup } from ${LIBRARY};
        ${calls.map((call) => `await ${call}.catch((error) => console.log(error.code, error.message));`).join('')}`;
    const { stdout, stderr } = run(...flags, '--input-type=module', '--eval', program);
    const refusals = stdout.split('\n').filter((line) => REFUSED.test(line));
    assert.equal(refusals.length, calls.length, `${flags.join(' ')}\n${stdout}${stderr}`);
    assert.doesNotMatch(stdout, WRONG_ADVICE);
  };
  for (const flags of [CODE_ONLY, READS, WRITES, ALL]) {
    expectRefused(flags, [
      "open('new')",
      "open('new', { wal: false })",
      "open('new', { replica: { target: 'replica' } })",
      "open('killed')",
      "restore('backups', 'new')",
      `${READER}.then((reader) => reader.backup('more'))`,
      `${READER}.then((reader) => reader.backup('backups'))`,
    ]);
  }
  expectRefused(CODE_ONLY, ["backups('backups')", "verifyBackup('backups')"]);
  assert.match(run(...CODE_ONLY, CLI, 'ls', dir).stderr, /UNSUPPORTED.*--allow-fs-read/);
  assert.match(run(...ALL, CLI, 'export', dir, 's', '-o', 'out.ndjson').stderr, /WRITE_FAILED.*without --permission/);
  const served = run(...READS, CLI, 'serve', dir, '--read-only', '--host', '127.0.0.1', '--port', '0');
  assert.match(served.stderr, /UNSUPPORTED.*--allow-net/);
  const { stdout, stderr } = run(...READS, CLI, 'read', dir, 's');
  assert.deepEqual([stdout, stderr], ['flushed\nlogged\n', '']);
  assert.equal(existsSync(join(folder.parent, 'new')), false);
  assert.deepEqual(await texts((await (await folder.open({ dir })).stream('s')).read()), ['flushed', 'logged']);
});
