import assert from 'node:assert/strict';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { test, type TestContext } from 'node:test';
import { pipeName } from '../../../src/store/directory/lock-socket.ts';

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

test('all spellings of a path share their pipe, and no other path does', (t) => {
  let canonical = 'C:\\App';
  resolveTo(t, () => canonical);
  const name = pipeName(canonical);
  assert.match(name, /^\\\\\.\\pipe\\millrace-[0-9a-f]{32}$/);
  for (const given of ['c:\\App', 'c:\\APP', 'X:\\']) assert.equal(pipeName(given), name);
  canonical = 'C:\\Other';
  assert.notEqual(pipeName(canonical), name);
});

test('the drive letter does not matter on a volume without canonical paths', (t) => {
  resolveTo(t, () => assert.fail('EISDIR'));
  assert.equal(pipeName('r:\\app'), pipeName('R:\\app'));
});
