/** A store that has filled the disk it is on, and is started again and again. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { appendFileSync, existsSync, statfsSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { isMillraceError, open, type OpenOptions } from '../../src/index.ts';
import { ImageDisk } from '../kill/image-disk.ts';
import { whyNoImageMounts } from '../kill/image-mounts.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { finished, runCli, startCli } from './cli-process.ts';
import { SeededRandom } from '../../src/base/random.ts';
import { SEED } from '../support/seed.ts';

const random = new SeededRandom(SEED);
const skip = whyNoImageMounts('ext4') ?? false;
const WAL = { slots: 4, slotBytes: 2 ** 20, flushInterval: 60_000 };
const DISK_MIB = 32;

function freeBytes(path: string): number {
  const { bavail, bsize } = statfsSync(path);
  return bavail * bsize;
}

/** Appends and flushes until that fails. */
async function fill(options: OpenOptions, path: string): Promise<void> {
  const store = await open(options);
  const stream = await store.stream('a');
  try {
    for (;;) {
      const size = freeBytes(path) > 2 ** 21 ? 1_000 : 10;
      await stream.appendMany(Array.from({ length: 500 }, () => random.bytes(size)));
      await store.flush();
    }
  } catch (error) {
    assert.ok(isMillraceError(error, 'ERR_MILLRACE_DISK_FULL'));
  } finally {
    await store.close().catch(() => undefined);
  }
}

/** A disk that is gone with the test. */
function smallDisk(t: TestContext): { disk: ImageDisk; elsewhere: string } {
  const directory = temporaryDirectory();
  const disk = new ImageDisk(directory.path, 'ext4', DISK_MIB);
  t.after(() => {
    disk.unmount();
    directory.remove();
  });
  return { disk, elsewhere: directory.path };
}

test('a store that has filled its disk can be backed up and trimmed after many restarts', { skip }, async (t) => {
  const { disk, elsewhere } = smallDisk(t);
  const dir = join(disk.path, 'store');
  const options = { dir, wal: WAL };
  await fill(options, disk.path);
  for (let start = 0; start < 20; start += 1) await fill(options, disk.path);
  const backup = await runCli(['backup', dir, join(elsewhere, 'backup')]);
  assert.equal(backup.code, 0, backup.stderr);
  await runCli(['recover', dir]);
  assert.ok(existsSync(join(dir, 'RESERVE')), 'a command that frees nothing leaves the reserve');
  const trim = await runCli(['trim', dir, 'a', '5000']);
  assert.equal(trim.code, 0, trim.stderr);
  assert.ok(freeBytes(disk.path) > 2 ** 21);
  const store = await open(options);
  await (await store.stream('a')).append('there is room again');
  await store.flush();
  await store.close();
});

test('a store with room to open but not to flush can be backed up and trimmed', { skip }, async (t) => {
  const { disk, elsewhere } = smallDisk(t);
  const dir = join(disk.path, 'store');
  const store = await open({ dir, wal: WAL });
  const stream = await store.stream('a');
  for (let segment = 0; segment < 8; segment += 1) {
    await stream.append(random.bytes(2 ** 19));
    await store.flush();
  }
  await stream.append(random.bytes(2 ** 19));
  const ballast = join(disk.path, 'ballast');
  assert.throws(
    () => {
      for (;;) appendFileSync(ballast, Buffer.alloc(2 ** 16), { flush: true });
    },
    { code: 'ENOSPC' },
  );
  truncateSync(ballast, statSync(ballast).size - 2 ** 17);
  await assert.rejects(store.flush(), { code: 'ERR_MILLRACE_DISK_FULL' });
  await store.close().catch(() => undefined);
  const backup = await runCli(['backup', dir, join(elsewhere, 'backup')]);
  assert.equal(backup.code, 0, backup.stderr);
  assert.match(backup.stdout, /^backup 1: 9 records/);
  const trim = await runCli(['trim', dir, 'a', '8']);
  assert.equal(trim.code, 0, trim.stderr);
  assert.ok(freeBytes(disk.path) > 2 ** 21);
});

test('a server whose disk is full says so, and ends with 1', { skip }, async (t) => {
  const { disk } = smallDisk(t);
  const dir = join(disk.path, 'store');
  await (await open({ dir, wal: WAL })).close();
  const server = startCli('serve', dir, '--port', '0', '--json');
  const end = finished(server);
  try {
    const [line] = (await once(server.stdout, 'data')) as [Buffer];
    const { url } = JSON.parse(line.toString()) as { url: string };
    let status = 200;
    while (status < 400) {
      ({ status } = await fetch(new URL('/v1/streams/a/records?create=true', url), {
        method: 'POST',
        headers: { 'Content-Type': 'application/octet-stream' },
        body: random.bytes(2 ** 19),
      }));
    }
    assert.equal(status, 507);
    server.kill('SIGTERM');
    const { code, stderr } = await end;
    assert.equal(code, 1);
    assert.match(stderr, /the store has stopped/);
  } finally {
    // The disk is unmounted next.
    server.kill('SIGKILL');
    await end;
  }
});
