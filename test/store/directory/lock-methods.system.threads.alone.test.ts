/** Writers with and without the `flock` program exclude each other. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmdirSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { platformOf, systemPlatform } from '../../../src/base/platform.ts';
import { listen } from '../../../src/store/directory/lock-socket.ts';
import { lockByFlock, lockBySocket, lockStore } from '../../../src/store/directory/lock.ts';
import { until } from '../../support/child-processes.ts';
import { StoreProcess } from '../../support/store-process.ts';
import { SMALL_WAL, StoreFolder } from '../../support/test-store.ts';

const LOCKED = { code: 'ERR_MILLRACE_LOCKED' };

for (const name of ['short', 'long'.repeat(30)]) {
  test(`flock and socket exclude each other in both orders, under a name of ${name.length} bytes`, async (t) => {
    const dir = join(new StoreFolder(t).parent, name);
    mkdirSync(dir);
    for (const [first, second] of [
      [lockByFlock, lockBySocket],
      [lockBySocket, lockByFlock],
    ] as const) {
      const held = await first(dir);
      await assert.rejects(second(dir), LOCKED);
      assert.ok(held?.fence.holdsLock);
      await held.release();
      assert.deepEqual(readdirSync(dir), ['LOCK']);
    }
  });
}

test('the marker of a holder of flock is safe from pruning, and the lock holds without it', async (t) => {
  const { parent } = new StoreFolder(t);
  const held = await lockByFlock(parent);
  assert.throws(() => rmdirSync(join(parent, 'LOCK.socket')), { code: 'ENOTEMPTY' });
  rmSync(join(parent, 'LOCK.socket'), { recursive: true });
  await assert.rejects(lockBySocket(parent), LOCKED);
  await held?.release();
});

test('a holder hidden from /proc answers pings with its main thread blocked, and is replaced once killed', async (t) => {
  const folder = new StoreFolder(t);
  // Reports success and locks nothing, which is how a holder in another container looks.
  writeFileSync(join(folder.parent, 'flock'), '#!/bin/sh\nexit 0\n', { mode: 0o755 });
  const holder = await StoreProcess.start(t, { environment: { PATH: folder.parent } });
  await holder.call('open', { dir: folder.dir, wal: SMALL_WAL });
  await holder.call('append', 'a', ['x']);
  const [blocked, ping] = [join(folder.parent, 'blocked'), folder.path('LOCK.socket', 'ping')];
  holder.call('block', blocked).catch(() => undefined);
  await until('the block', async () => existsSync(blocked));
  writeFileSync(ping, '');
  await until('the answer', async () => !existsSync(ping));
  await holder.kill();
  assert.equal(await (await (await folder.openKilled()).stream('a')).append('y'), 1);
  await (await lockBySocket(folder.dir)).release();
});

test('an answered ping refuses the contender', async (t) => {
  const { parent } = new StoreFolder(t);
  const marker = join(parent, 'LOCK.socket');
  mkdirSync(marker);
  const attempt = lockBySocket(parent);
  renameSync(join(marker, readdirSync(marker)[0]!), join(parent, 'answered'));
  await assert.rejects(attempt, LOCKED);
});

test('flock takes over the socket of a killed holder, and a holder that exits leaves none', async (t) => {
  const { parent } = new StoreFolder(t);
  const [killed, exiting] = await Promise.all([StoreProcess.start(t), StoreProcess.start(t)]);
  await killed.call('lockBySocket', parent);
  await killed.kill();
  await (await lockByFlock(parent))?.release();
  await exiting.call('lockBySocket', parent);
  await assert.rejects(exiting.call('exit'), { code: 'ENDED' });
  assert.deepEqual(readdirSync(parent), ['LOCK']);
});

for (const lock of [lockByFlock, lockBySocket]) {
  test(`${lock.name}: releasing after a move leaves the lock of the new directory alone`, async (t) => {
    const { dir } = new StoreFolder(t);
    mkdirSync(dir);
    const moved = await lock(dir);
    renameSync(dir, `${dir}.moved`);
    mkdirSync(dir);
    const current = await lock(dir);
    await moved?.release('unborn');
    assert.ok(current?.fence.holdsLock);
    await current.release();
  });
}

for (const name of ['linux', 'win32']) {
  test(`${name}: cluster workers do not share a lock`, (t) => {
    const { parent } = new StoreFolder(t);
    const args = [join(import.meta.dirname, 'lock-cluster.ts'), name];
    assert.equal(execFileSync(process.execPath, args, { encoding: 'utf8', cwd: parent }), '1');
  });
}

test('win32: the lock is a pipe named after the real path, and fences a holder that it misses', async (t) => {
  const { dir, parent } = new StoreFolder(t);
  const windows = platformOf('win32', {});
  const [alias, other] = [join(parent, 'alias'), join(parent, 'other')];
  for (const path of [dir, other]) mkdirSync(path);
  symlinkSync(dir, alias);
  // To Linux the name of a pipe is that of a socket in the working directory.
  const [cwd, searched] = [process.cwd(), process.env['PATH']];
  const pipes = (): string[] => readdirSync(parent).filter((name) => name.startsWith('\\\\.\\pipe\\millrace-'));
  process.chdir(parent);
  process.env['PATH'] = parent;
  try {
    const locks = [await lockStore(dir, windows), await lockStore(other, windows)];
    assert.equal(pipes().length, 2);
    for (const path of [dir, alias]) await assert.rejects(lockStore(path, windows), LOCKED);
    for (const lock of locks) {
      lock.fence.check();
      await lock.release();
    }
    assert.deepEqual(pipes(), []);
    assert.deepEqual(readdirSync(dir), ['LOCK']);
    const missed = await lockStore(dir, windows);
    for (const pipe of pipes()) rmSync(pipe);
    const again = await lockStore(alias, windows);
    assert.deepEqual([missed.fence.holdsLock, again.fence.holdsLock], [false, true]);
    await missed.release();
    rmSync(join(dir, 'LOCK'));
    assert.throws(() => again.fence.check(), { code: 'ERR_MILLRACE_WRITE_FAILED' });
    await again.release();
  } finally {
    process.chdir(cwd);
    process.env['PATH'] = searched;
  }
});

/** Runs `program` with `lockStore`, `dir`, and `leave(count)`, which takes all descriptors but so many. */
function withFewDescriptors(dir: string, program: string): string {
  const script = `
    import fs from 'node:fs';
    import { lockStore } from ${JSON.stringify(new URL('../../../src/store/directory/lock.ts', import.meta.url))};
    const dir = ${JSON.stringify(dir)};
    const leave = (count) => {
      const taken = [];
      try { for (;;) taken.push(fs.openSync('/dev/null')); } catch {}
      for (const descriptor of taken.slice(0, count)) fs.closeSync(descriptor);
    };
    ${program}`;
  const args = ['-c', 'ulimit -n 128; exec "$@"', 'sh', process.execPath, '--input-type=module', '-e', script];
  return execFileSync('sh', args, { encoding: 'utf8' });
}

test('a writer without descriptors to run flock does not fall back to the socket', (t) => {
  const program = `leave(5);
    const method = lockStore(dir).then(({ fence }) => fence.data.pings ? 'flock' : 'socket');
    fs.writeSync(1, await method.catch(({ code }) => code));`;
  assert.match(withFewDescriptors(new StoreFolder(t).parent, program), /^(EMFILE|flock)$/);
});

test('an attempt without descriptors to run flock leaks none', (t) => {
  const program = `leave(3);
    await lockStore(dir).catch(() => undefined);
    for (let count = 0; count < 3; count += 1) fs.openSync('/dev/null');`;
  withFewDescriptors(new StoreFolder(t).parent, program);
});

test('a holder without descriptors shows that it is alive, and a contender sees that', async (t) => {
  const { parent } = new StoreFolder(t);
  const holder = join(parent, 'LOCK.socket', 'holder');
  withFewDescriptors(
    parent,
    `const { fence } = await lockStore(dir);
    fs.utimesSync(${JSON.stringify(holder)}, 0, 0); leave(0); fence.poll();`,
  );
  assert.ok(statSync(holder).mtimeMs > 0);
  const attempt = lockBySocket(parent);
  utimesSync(holder, 1, 1);
  await assert.rejects(attempt, LOCKED);
});
