/** Several processes that wait for one directory, and what they leave behind. */
import assert from 'node:assert/strict';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { systemTimers } from '../../../src/base/timers.ts';
import { MillraceError } from '../../../src/errors/millrace-error.ts';
import { systemEnvironment } from '../../../src/store/config/environment.ts';
import { settingsOf } from '../../../src/store/config/options.ts';
import { withGuard } from '../../../src/store/directory/lock-socket.ts';
import { whenLockIsFree } from '../../../src/store/open/lock-timeout.ts';
import { until } from '../../support/child-processes.ts';
import { StoreProcess } from '../../support/store-process.ts';
import { StoreFolder } from '../../support/test-store.ts';

function othersWithOpen(path: string): string[] {
  return readdirSync('/proc').filter((pid) => {
    try {
      const has = (descriptor: string): boolean => readlinkSync(`/proc/${pid}/fd/${descriptor}`) === path;
      return Number(pid) > 0 && Number(pid) !== process.pid && readdirSync(`/proc/${pid}/fd`).some(has);
    } catch {
      return false;
    }
  });
}

test(
  'a waiter that is killed leaves no process behind',
  { skip: process.platform !== 'linux' && 'needs /proc' },
  async (t) => {
    const folder = new StoreFolder(t);
    await folder.open();
    const lock = realpathSync(folder.path('LOCK'));
    const isWaiting = (): boolean =>
      othersWithOpen(lock).some(
        (pid) => existsSync(`/proc/${pid}`) && readFileSync(`/proc/${pid}/comm`, 'utf8') === 'flock\n',
      );
    const waiter = await StoreProcess.start(t);
    waiter.call('open', { dir: folder.dir, lockTimeout: Infinity }).catch(() => undefined);
    await until('the wait', async () => isWaiting());
    await waiter.kill();
    await until('the end of the wait', async () => othersWithOpen(lock).length === 0);
  },
);

test('a waiter removes the guard that a killed process has left, but not that of a later one', async (t) => {
  const { parent } = new StoreFolder(t);
  const [path, guard] = [join(parent, 'LOCK.socket'), join(parent, 'LOCK.socket.guard')];
  const guardBy = (ticket: string): void => {
    rmSync(guard, { recursive: true, force: true });
    mkdirSync(guard);
    writeFileSync(join(guard, ticket), '');
  };
  const sleep = t.mock.method(systemTimers, 'sleep', async () => undefined);
  guardBy('killed');
  sleep.mock.mockImplementationOnce(async () => guardBy('later'), 100);
  assert.equal(await withGuard(path, async () => 'entered'), undefined);
  assert.deepEqual(readdirSync(guard), ['later']);
  assert.equal(await withGuard(path, async () => 'entered'), undefined);
  assert.equal(await withGuard(path, async () => 'entered'), 'entered');
  assert.equal(existsSync(guard), false);
});

test('a refusal by the replica is repeated only if another waiter has used the directory meanwhile', async (t) => {
  const folder = new StoreFolder(t);
  const settings = settingsOf({ dir: folder.dir, replica: { target: join(folder.parent, 'replica') } });
  const refusal = new MillraceError('ERR_MILLRACE_NOT_OWNER', 'start on an empty directory');
  const attempt = t.mock.fn<() => Promise<string>>(() => Promise.reject(refusal));
  await assert.rejects(whenLockIsFree(systemEnvironment, settings, attempt), refusal);
  assert.equal(attempt.mock.callCount(), 1);
  attempt.mock.mockImplementationOnce(async () => {
    await (await folder.open()).close();
    throw refusal;
  }, 1);
  attempt.mock.mockImplementationOnce(async () => 'opened', 2);
  assert.equal(await whenLockIsFree(systemEnvironment, settings, attempt), 'opened');
});
