/** Temporary stores, with real threads. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { open, type OpenOptions, restore } from '../../../src/index.ts';
import { openIn } from '../../../src/store/open/open.ts';
import { SimulatedDisk } from '../../../src/testing/disk/simulated-disk.ts';
import { SimulatedEnvironment } from '../../../src/testing/simulated-environment.ts';
import { SAME_WORKERS } from '../../support/child-options.ts';
import { hasProgram } from '../../support/child-processes.ts';
import { warningsOf } from '../../support/coded-warnings.ts';
import { coded, StoreFolder, texts } from '../../support/test-store.ts';

function withOwnTemp(t: TestContext): { folder: StoreFolder; temp: string } {
  const [folder, before] = [new StoreFolder(t), tmpdir()];
  const temp = join(folder.parent, 'temp');
  mkdirSync(temp);
  process.env['TMPDIR'] = temp;
  t.after(() => (process.env['TMPDIR'] = before));
  return { folder, temp };
}

function nodeArguments(program: string): string[] {
  const head = `import { open } from '${import.meta.resolve('../../../src/index.ts')}';`;
  return [...SAME_WORKERS, '--input-type=module', '--eval', head + program];
}

for (const wal of [{}, false] as const) {
  test(`temporary stores ${wal ? 'with' : 'without'} a WAL are private, and removed at close`, async (t) => {
    const { folder, temp } = withOwnTemp(t);
    const [store, other] = await Promise.all([open({ temporary: true, wal }), open({ temporary: true, wal })]);
    await (await store.stream('a')).append('x');
    assert.equal(await (await other.stream('a')).append('y'), 0);
    const modes = readdirSync(temp).map((name) => statSync(join(temp, name)).mode & 0o777);
    assert.deepEqual(modes, [0o700, 0o700]);
    await store.backup(join(folder.parent, 'backup'));
    await Promise.all([store.close(), other.close()]);
    assert.deepEqual(readdirSync(temp), []);
    await restore(join(folder.parent, 'backup'), folder.dir);
    assert.deepEqual(await texts((await (await folder.open({ wal })).stream('a')).read()), ['x']);
  });
}

for (const [end, status] of Object.entries({ '': 0, 'process.exit(3)': 3, 'throw new Error()': 1 })) {
  test(`an open temporary store is removed at an exit with status ${status}`, (t) => {
    const { temp } = withOwnTemp(t);
    const program = `const store = await open({ temporary: true });
      await (await store.stream('a')).append('x'); console.log('stored'); store.flush(); ${end}`;
    const result = spawnSync(process.execPath, nodeArguments(program), { encoding: 'utf8' });
    assert.deepEqual([result.stdout, result.status, readdirSync(temp)], ['stored\n', status, []]);
  });
}

test('only the files of a temporary store go unsynced', { skip: !hasProgram('strace') && 'needs strace' }, (t) => {
  const { folder } = withOwnTemp(t);
  const [trace, objects] = [join(folder.parent, 'trace'), join(folder.parent, 'named')];
  const all = [{ temporary: true }, { temporary: true, objects }, { dir: folder.dir }];
  const program = `for (const options of ${JSON.stringify(all)}) {
      const store = await open(options), stream = await store.stream('a');
      for (const value of 'xyz') await stream.append(value).then(() => store.flush());
      await store.compact({ force: true });
      await stream.append('last');
      await store.close();
    }`;
  const tracer = ['-f', '-y', '-o', trace, '-e', 'trace=fsync,fdatasync,openat'];
  assert.equal(spawnSync('strace', [...tracer, process.execPath, ...nodeArguments(program)]).status, 0);
  const syncs = String(readFileSync(trace, 'utf8').match(/^.*(sync\(|O_DSYNC).*\n/gm));
  assert.doesNotMatch(syncs, /millrace-temporary-/);
  assert.match(syncs, /named\/segments\/.*\.seg/);
  assert.match(syncs, /store\/objects\/segments\/.*\.seg/);
  assert.match(syncs, /store\/wal\/lane-000-slot-000\.wal[">]/);
});

test('a temporary store that cannot open says why, and leaves nothing', async (t) => {
  const { folder, temp } = withOwnTemp(t);
  const coordinator = { open: () => assert.fail() };
  for (const more of [{ dir: folder.dir }, { readOnly: true }, { coordinator, wal: false }, { temporary: 'yes' }]) {
    const opening = open({ temporary: true, ...more } as OpenOptions);
    await assert.rejects(opening, coded('ERR_MILLRACE_INVALID_ARGUMENT', 'temporary'));
  }
  const withDir = Reflect.apply(open, undefined, [{ temporary: true }, { dir: folder.dir }]) as Promise<unknown>;
  await assert.rejects(withDir, coded('ERR_MILLRACE_INVALID_ARGUMENT', 'two arguments'));
  const simulated = new SimulatedEnvironment({ fileSystem: new SimulatedDisk() });
  await assert.rejects(openIn(simulated, { temporary: true }), coded('ERR_MILLRACE_UNSUPPORTED'));
  writeFileSync(folder.dir, '');
  await assert.rejects(open({ temporary: true, objects: folder.dir }), coded('ERR_MILLRACE_DIRECTORY_UNUSABLE'));
  assert.deepEqual(readdirSync(temp), []);
  process.env['TMPDIR'] = join(temp, 'missing');
  await assert.rejects(open({ temporary: true }), coded('ERR_MILLRACE_DIRECTORY_UNUSABLE', 'TMPDIR'));
});

test('a directory that the caller names is never taken for a temporary one', async (t) => {
  const { dir } = new StoreFolder(t);
  await (await open(dir)).close();
  await assert.rejects(open(dir, { temporary: true }), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'temporary'));
  assert.ok(existsSync(join(dir, 'STORE')));
});
