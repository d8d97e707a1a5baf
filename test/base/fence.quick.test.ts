import assert from 'node:assert/strict';
import { mkdirSync, rmdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test, type TestContext } from 'node:test';
import { systemClock } from '../../src/base/clock.ts';
import { Fence, FENCE_LEASE, identityAt } from '../../src/base/fence.ts';
import { fencedFileSystem } from '../../src/base/fenced-file-system.ts';
import { NodeFileSystem } from '../../src/base/node-file-system.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const FENCED = { code: 'ERR_MILLRACE_WRITE_FAILED', message: /deleted, moved or replaced/ };

/** A fence around a lock file, on a clock that stands still. */
function fenced(t: TestContext) {
  const folder = temporaryDirectory();
  const lock = join(folder.path, 'LOCK');
  writeFileSync(lock, '');
  const fence = new Fence({ directory: folder.path, lock: [[lock, identityAt(lock)]] });
  t.after(() => {
    fence.close();
    folder.remove();
  });
  let now = 0;
  t.mock.method(systemClock, 'monotonic', () => now);
  /** As a successor does: it takes the lock, and waits out the lease. */
  const succeed = (): void => {
    rmSync(lock);
    now += FENCE_LEASE;
  };
  return { fence, directory: folder.path, succeed };
}

suite('a fence', () => {
  test('trusts a check of the lock no longer than a successor waits', (t) => {
    const { fence, succeed } = fenced(t);
    fence.checkLease();
    succeed();
    assert.throws(() => fence.checkLease(), FENCED);
  });

  test('allows nothing once it is closed, although the lock file is still there', (t) => {
    const { fence } = fenced(t);
    fence.checkLease();
    fence.close();
    assert.throws(() => fence.check(), { code: 'ERR_MILLRACE_CLOSED' });
    assert.throws(() => fence.checkLease(), { code: 'ERR_MILLRACE_CLOSED' });
  });

  test('lets the directory of objects vanish only while it is empty', (t) => {
    const { fence, directory } = fenced(t);
    const objects = join(directory, 'objects');
    const prune = (isEmpty: boolean): void => {
      mkdirSync(objects);
      fence.pinObjects(objects, isEmpty);
      rmdirSync(objects);
      fence.check();
    };
    prune(true);
    assert.throws(() => prune(false), FENCED);
  });

  for (const call of ['writeSync', 'syncSync', 'sync'] as const) {
    test(`holds back the acknowledgement when the lock is lost during ${call}`, async (t) => {
      const { fence, directory, succeed } = fenced(t);
      const [inner, path] = [new NodeFileSystem(), join(directory, 'log')];
      const handle = inner.openSync(path, { access: 'create' });
      t.after(() => handle.closeSync());
      t.mock.method(inner, 'openSync', () => handle);
      t.mock.method(handle, call, succeed);
      const file = fencedFileSystem(inner, fence).openSync(path, { access: 'write' });
      await assert.rejects(async () => file[call](new Uint8Array(1), 0, 1, 0), FENCED);
    });
  }
});
