import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { test, type TestContext } from 'node:test';
import { pipeNames } from '../../../src/store/directory/lock-names.ts';

/** The one pipe of a release that was given this spelling. */
function released(path: string): string {
  return `\\\\.\\pipe\\millrace-${createHash('sha256').update(path).digest('hex').slice(0, 32)}`;
}

/** As on Windows, where only the native function corrects the spelling. */
function resolveTo(t: TestContext, native: () => string): void {
  const set = (realpathSync: unknown): void => {
    Object.assign(fs, { realpathSync });
    syncBuiltinESMExports();
  };
  const real = fs.realpathSync;
  t.after(() => set(real));
  set(Object.assign((path: string) => path, { native }));
}

test('all spellings of a path share their first pipe, and hold those of the releases', (t) => {
  resolveTo(t, () => 'C:\\App');
  for (const given of ['C:\\App', 'c:\\App', 'c:\\APP', 'X:\\']) {
    const names = pipeNames(given);
    assert.deepEqual(names.slice(0, 2), ['C:\\App', 'c:\\App'].map(released));
    assert.equal(names.filter((name) => name === released(given)).length, 1);
  }
});

test('the drive letter does not matter on a volume without canonical paths', (t) => {
  resolveTo(t, () => assert.fail('EISDIR'));
  assert.deepEqual(pipeNames('r:\\app'), pipeNames('R:\\app'));
});
