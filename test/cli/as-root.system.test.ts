/** Commands that root runs on the store of a service. */
import assert from 'node:assert/strict';
import { closeSync, mkdirSync, openSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, suite, test } from 'node:test';
import { inheritOwner } from '../../src/base/inherit-owner.ts';
import { atEnd } from '../support/at-end.ts';
import { run, runSync } from '../support/child-processes.ts';
import { StoreFolder } from '../support/test-store.ts';
import { CliHost, finished, MAIN, nextLines, startCli } from './cli-process.ts';

const host = new CliHost();
after(() => host.end());

const BATCH = JSON.stringify({ appends: [{ stream: 's', records: [{ value: 'b' }] }] });
const COMMANDS = [
  'ingest DIR other',
  'batch DIR',
  'offsets DIR s --set reader=0',
  'feeds DIR all --prefix s',
  'configure DIR s --max-age 1d',
  'trim DIR s 1',
  'delete DIR s',
  'recover DIR',
  'compact DIR --force',
  'compact DIR --pause',
  'gc DIR',
  'take-over DIR --objects DIR/objects',
  'backup DIR DIR-backups',
];

function giveAway(path: string): string {
  runSync('chown', '-R', '65534:65533', path);
  return path;
}

function foreignFiles(path: string): Promise<string> {
  return run('find', [path, '!', '-uid', '65534', '-o', '!', '-gid', '65533']);
}

/** It has no segment yet, and no file of the lock. */
async function killedStore(folder: StoreFolder): Promise<string> {
  await (await (await folder.open()).stream('s')).append('a');
  const dir = folder.kill();
  for (const name of ['LOCK', 'LOCK.socket']) rmSync(join(dir, name), { recursive: true, force: true });
  return giveAway(dir);
}

suite('as root', { skip: process.geteuid?.() !== 0 && 'only root can give files away' }, () => {
  for (const command of COMMANDS) {
    test(`${command} leaves every file with the owner of the directory`, async (t) => {
      const dir = await killedStore(new StoreFolder(t));
      const args = command.split(' ').map((word) => word.replace('DIR', dir));
      const { code, stderr } = await host.run(args, command.startsWith('batch') ? BATCH : 'b');
      assert.equal(code, 0, stderr);
      assert.equal(await foreignFiles(dir), '');
    });
  }

  test('so do a server that is killed, its replica, a restore and a load test', async (t) => {
    const folder = new StoreFolder(t);
    const [dir, target, copy] = [await killedStore(folder), join(folder.parent, 't'), join(folder.parent, 'c')];
    const loaded = join(folder.parent, 'l');
    for (const path of [target, copy, loaded]) giveAway(mkdirSync(path, { recursive: true })!);
    await (await folder.open({ dir, replica: { target } })).close();
    const server = startCli('serve', dir, '--port', '0', '--json');
    atEnd(t, () => server.kill('SIGKILL'));
    await nextLines(server, 1);
    server.kill('SIGKILL');
    await finished(server);
    await host.succeed(['restore', target, copy]);
    await host.succeed(['load', loaded, '--seconds', '1', '--warm-up', '0', '--rate', '100', '--threshold', 'rate>0']);
    for (const path of [dir, target, copy, loaded]) assert.equal(await foreignFiles(path), '');
  });

  test('new directories of objects, backups and replicas belong to the owner of the store', async (t) => {
    const folder = new StoreFolder(t);
    const [dir, at] = [await killedStore(folder), (name: string): string => join(folder.parent, name)];
    for (const name of ['copy', 'fresh']) giveAway(mkdirSync(at(name), { recursive: true })!);
    await (await folder.open({ dir, replica: { target: at('replicas/a') } })).close();
    await host.succeed(['backup', dir, at('backups/a')]);
    await host.succeed(['restore', at('backups/a'), at('copy'), '--objects', at('copied')]);
    await host.succeed(['ingest', at('fresh'), 's', '--objects', at('objects')], 'a');
    for (const name of ['replicas/a', 'backups/a', 'copied', 'objects']) assert.equal(await foreignFiles(at(name)), '');
    assert.equal(statSync(at('backups')).uid, 0);
  });

  test('a backup below a setgid folder keeps the group of that folder', async (t) => {
    const folder = new StoreFolder(t);
    const [dir, backups] = [await killedStore(folder), mkdirSync(join(folder.parent, 'b'), { recursive: true })!];
    runSync('chgrp', '65532', backups);
    runSync('chmod', '2750', backups);
    await host.succeed(['backup', dir, join(backups, '2027/today')]);
    assert.equal(await run('find', [backups, '!', '-gid', '65532']), '');
    assert.equal(await run('find', [join(backups, '2027/today'), '!', '-uid', '65534']), '');
  });

  test('a file that a link has led out of the store stays with root', (t) => {
    const { parent } = new StoreFolder(t);
    const [folder, elsewhere] = [join(parent, 'manifest'), mkdirSync(join(parent, 'other'), { recursive: true })!];
    symlinkSync(elsewhere, folder);
    const file = openSync(join(folder, 'new'), 'wx');
    atEnd(t, () => closeSync(file));
    rmSync(folder);
    writeFileSync(join(giveAway(mkdirSync(folder, { recursive: true })!), 'new'), '');
    inheritOwner(join(folder, 'new'), file);
    assert.equal(statSync(join(elsewhere, 'new')).uid, 0);
  });

  test('a new store stays with root, and so do files that it could not use otherwise', async (t) => {
    const folder = new StoreFolder(t);
    giveAway(folder.parent);
    await (await folder.open()).close();
    assert.equal(await run('find', [folder.dir, '!', '-uid', '0']), '');
    const dir = giveAway(mkdirSync(join(folder.parent, 'open'), { recursive: true })!);
    runSync('chmod', '777', folder.parent, dir);
    await run('setpriv', ['--bounding-set=-dac_override', process.execPath, MAIN, 'ingest', dir, 's', '/dev/null']);
    assert.equal(statSync(join(dir, 'manifest')).uid, 0);
  });
});
