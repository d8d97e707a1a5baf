import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { GIB } from '../../src/limits/limits.ts';
import { checkRoomToOpen } from '../../src/store/open-limit.ts';
import { coded, StoreFolder } from '../support/test-store.ts';

test('a stream is refused only where open streams take much of a heap that is nearly full', () => {
  const check = (streams: number, trackers: number, usedShare: number) => (): void =>
    checkRoomToOpen('a', { streams, trackers }, GIB, () => usedShare * GIB);
  const refused = coded('ERR_MILLRACE_TOO_MANY_STREAMS', 'streams are open', '1024 MiB');
  assert.doesNotThrow(check(200_000, 0, 0.99));
  assert.doesNotThrow(check(1_000_000, 0, 0.7));
  assert.throws(check(1_000_000, 0, 0.8), refused);
  assert.throws(check(200_000, 200_000, 0.8), refused);
});

test('a program that drops its handles is not refused for their unflushed tracking', async (t) => {
  const program = fileURLToPath(new URL('dropped-handles-process.ts', import.meta.url));
  const flags = ['--max-old-space-size=64'];
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, program, new StoreFolder(t).dir]);
  assert.equal(stdout, '25000 true\n');
});

test('a program that holds ever more streams is refused, and goes on with those that it has', async (t) => {
  const program = fileURLToPath(new URL('open-limit-process.ts', import.meta.url));
  const flags = ['--max-old-space-size=64'];
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, program, new StoreFolder(t).dir]);
  const expected = { code: 'ERR_MILLRACE_TOO_MANY_STREAMS', isOpening: true, isCreated: false, offset: 0 };
  assert.deepEqual(JSON.parse(stdout), expected);
});
