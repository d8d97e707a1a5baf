import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, suite, test, type TestContext } from 'node:test';
import { atEnd } from '../support/at-end.ts';
import { run, runSync } from '../support/child-processes.ts';
import { numbered, StoreFolder } from '../support/test-store.ts';
import { CliHost, MAIN, runCli, succeed } from './cli-process.ts';

const host = new CliHost();
after(() => {
  host.end();
});

/** An open store with one record in a segment, and one in the WAL only. */
async function halfFlushed(t: TestContext): Promise<StoreFolder> {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  const stream = await store.stream('s');
  await stream.append('one');
  await store.flush();
  await stream.append('two');
  return folder;
}

suite('backup, backups, restore', () => {
  test('backups that are ahead of the store are spared until they are discarded', async (t) => {
    const folder = new StoreFolder(t);
    const [target, older] = [join(folder.parent, 'backups'), join(folder.parent, 'older')];
    const store = await folder.open();
    for (const value of numbered(3)) {
      await (await store.stream('s')).append(value);
      await store.backup(target);
    }
    await host.succeed(['restore', target, older, '--backup', '1', '--same-store']);
    const { code, stdout, stderr } = await runCli(['backup', older, target, '--keep', '1', '--json']);
    assert.deepEqual([code, (JSON.parse(stdout) as { sparedBackups: unknown }).sparedBackups], [0, [2, 3]]);
    assert.match((JSON.parse(stderr) as { warning: string }).warning, /--discard 2,3/);
    assert.match((await host.run(['backups', target])).stderr, /spared.*: 2, 3/);
    assert.match((await host.run(['restore', target, `${older}-4`])).stderr, /note: .*spared.*: 2, 3.*--backup/);
    await host.succeed(['restore', target, `${older}-3`, '--backup', '3']);
    assert.match((await host.run(['backup', older, target, '--discard', '2,99'])).stderr, /never had a backup 99/);
    const last = await host.run(['backup', older, target, '--keep', '1', '--discard', '2,3']);
    assert.match(last.stdout, /, 1 older backup removed, 2 spared backups discarded\n$/);
    const again = await host.run(['backup', older, target, '--discard', '2,3']);
    assert.deepEqual([last.code, last.stderr, again.code, again.stderr], [0, '', 0, '']);
    assert.match((await host.run(['backups', target, '--backup', '5'])).stderr, /--backup requires --verify/);
  });

  test('a store is backed up, listed, checked and restored', async (t) => {
    const folder = new StoreFolder(t);
    const target = join(folder.parent, 'backups');
    const lines = numbered(100);
    await succeed(['ingest', folder.dir, 's'], `${lines.join('\n')}\n`);
    assert.match(
      await host.succeed(['backup', folder.dir, target]),
      /^backup 1: 100 records of 1 stream in 1 segment \(.*\), 1 new \(.*\)\n$/,
    );
    const printed = await host.succeed(['backup', folder.dir, target, '--keep', '1', '--json']);
    const report = JSON.parse(printed) as Record<string, number>;
    const { backup, copiedObjects, removedBackups } = report;
    assert.deepEqual([backup, copiedObjects, removedBackups], [2, 0, 1]);
    assert.match(await host.succeed(['backups', target]), /^backup .*\n +2 .* 100 .*\n$/);
    assert.match(await host.succeed(['backups', target, '--verify']), /^intact: 100 records in 1 segment/);
    const copy = join(folder.parent, 'copy');
    assert.match(await host.succeed(['restore', target, copy]), /^backup 2 of .*: 100 records of 1 stream/);
    assert.equal(await host.succeed(['read', copy, 's']), `${lines.join('\n')}\n`);
  });

  test('beside a writer, what is in the log only is backed up too', async (t) => {
    const folder = await halfFlushed(t);
    const { code, stdout, stderr } = await host.run(['backup', folder.dir, join(folder.parent, 'backups')]);
    assert.equal(code, 0, stderr);
    assert.match(stdout, /^backup 1: 2 records of 1 stream/);
    assert.equal(stderr, '');
  });

  for (const part of ['.', 'wal', 'objects']) {
    test(`without write access to ${part}, all records are backed up`, async (t) => {
      const folder = await halfFlushed(t);
      const dir = folder.kill();
      runSync('chmod', '-R', 'a-w', join(dir, part));
      atEnd(t, () => void runSync('chmod', '-R', 'u+w', dir));
      const unprivileged = process.getuid?.() === 0 ? ['setpriv', '--bounding-set=-dac_override'] : [];
      const command = [
        ...unprivileged,
        process.execPath,
        MAIN,
        'backup',
        dir,
        join(folder.parent, 'backups'),
        '--json',
      ];
      const { records } = JSON.parse(await run('env', command)) as Record<string, number>;
      assert.equal(records, 2);
    });
  }

  test('what is wrong is said with its code and the exit code', async (t) => {
    const folder = new StoreFolder(t);
    const none = await host.run(['restore', folder.parent, folder.dir]);
    assert.deepEqual([none.code, none.stdout], [1, '']);
    assert.match(none.stderr, /ERR_MILLRACE_BACKUP_NOT_FOUND/);
    const wrong = await host.run(['backup', folder.dir, 's3:bucket']);
    assert.equal(wrong.code, 2);
    assert.match(wrong.stderr, /s3:\/\/bucket\/prefix\//);
  });
});
