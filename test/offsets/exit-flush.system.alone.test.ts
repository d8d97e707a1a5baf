/** Programs that end by themselves without `close()`. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { SMALL_WAL, StoreFolder } from '../support/test-store.ts';

const urlOf = (path: string) => JSON.stringify(new URL(path, import.meta.url));

/** Returns the error output. */
function runProgram(program: string): string {
  const args = ['--input-type=module', '-e', `import { open } from ${urlOf('../../src/index.ts')}; ${program}`];
  const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8', timeout: 120_000 });
  assert.equal(status, 0, stderr);
  return stderr;
}

for (const wal of [SMALL_WAL, false] as const) {
  test(`stored and deleted offsets are kept ${wal ? 'with' : 'without'} a WAL, also from a beforeExit listener`, async (t) => {
    const folder = new StoreFolder(t);
    const warnings = runProgram(`
      const stream = await (await open(${JSON.stringify({ dir: folder.dir, wal })})).stream('s');
      await stream.appendMany(['a', 'b']);
      await stream.storeOffset('deleted', 0, { durable: true });
      await stream.deleteOffset('deleted');
      await stream.storeOffset('billing', 1);
      process.on('beforeExit', () => stream.storeOffset('late', 0));`);
    assert.equal(warnings, '');
    assert.deepEqual(await (await (await folder.open({ wal })).stream('s')).offsets(), [
      { reference: 'billing', offset: 1, lag: 0 },
      { reference: 'late', offset: 0, lag: 1 },
    ]);
  });
}

test('a program whose offsets cannot be written ends with a warning', (t) => {
  const warnings = runProgram(`
    import { sharedStores } from ${urlOf('../support/shared-stores.ts')};
    const { options, service } = await sharedStores();
    const stream = await (await open({ ...options, dir: ${JSON.stringify(new StoreFolder(t).dir)} })).stream('s');
    await stream.storeOffset('billing', await stream.append('a'));
    service.cut();`);
  assert.match(warnings, /ERR_MILLRACE_UNAVAILABLE.*could not write consumer offsets/);
});

test('a closed store leaves no listener on the process', async (t) => {
  const listeners = process.listenerCount('beforeExit');
  const store = await new StoreFolder(t).open();
  const stream = await store.stream('s');
  await stream.storeOffset('billing', await stream.append('a'));
  await store.close();
  assert.equal(process.listenerCount('beforeExit'), listeners);
});

test('a listener that changes an offset at every beforeExit does not keep the process alive', (t) => {
  const warnings = runProgram(`
    const stream = await (await open(${JSON.stringify({ dir: new StoreFolder(t).dir, wal: SMALL_WAL })})).stream('s');
    await stream.appendMany(Array(1_000).fill('a'));
    let offset = 0;
    process.on('beforeExit', () => stream.storeOffset('billing', offset++));`);
  assert.match(warnings, /MILLRACE_OFFSETS_UNSAVED.*keep changing: call close/);
});

test('a listener that keeps working at beforeExit has its last offset written', async (t) => {
  const folder = new StoreFolder(t);
  const warnings = runProgram(`
    const stream = await (await open(${JSON.stringify({ dir: folder.dir, wal: SMALL_WAL })})).stream('s');
    let rounds = 0;
    process.on('beforeExit', async () => rounds++ < 20 && stream.storeOffset('billing', await stream.append('a')));`);
  assert.equal(warnings, '');
  assert.equal(await (await (await folder.open()).stream('s')).queryOffset('billing'), 19);
});

test('a consumer that advances at every beforeExit does not keep the process alive', (t) => {
  const warnings = runProgram(`
    const stream = await (await open(${JSON.stringify({ dir: new StoreFolder(t).dir, wal: SMALL_WAL })})).stream('s');
    await stream.appendMany(Array(1_000).fill('a'));
    let offset = 0;
    process.on('beforeExit', () => stream.storeOffset('billing', Math.min(999, offset++)));`);
  assert.match(warnings, /keep changing: call close/);
});
