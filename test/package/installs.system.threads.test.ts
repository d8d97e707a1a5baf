/** A store outlasts an install that removes its package under it, or puts another release there. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { promisify } from 'node:util';
import { attachProducer } from '../../src/index.ts';
import { ProducerHandle } from '../../src/store/producers/handle.ts';
import { coded, openStore, StoreFolder } from '../support/test-store.ts';

const ROOT: string = join(import.meta.dirname, '..', '..');
const PROGRAM: string = join(import.meta.dirname, 'installs-program.ts');
const PROGRAMS = {
  everything: 'without node_modules, appends go on, and merges and backups work again afterwards',
  piscina: 'the same without piscina',
  halfPiscina: 'the same with half of piscina',
  emptyPiscina: 'a file of piscina that was still empty is read again',
  checksums: 'the same without a package that workers import',
  diskless: 'appends to a store without a WAL go on too',
  open: 'open is refused, and works afterwards',
  threads: 'flushes return to a worker',
  release: 'no worker of another release runs, and nothing is lost',
  running: 'workers that have started keep their work',
  custom: 'a custom object store waits for the install',
  neverInstalled: 'one whose package was never installed stops the store',
  brokenWorker: 'so does a bundled worker that was never complete',
  closing: 'close flushes beside another release',
};

/** As an install lays it out. Links would lead Node to the originals. */
function install(project: string): void {
  const copy = (from: string, to: string): void =>
    cpSync(join(ROOT, from), join(project, 'node_modules', to), {
      recursive: true,
      filter: (file) => !file.endsWith('.map'),
    });
  for (const part of ['package.json', 'dist/bundle']) copy(part, join('millrace', part));
  for (const name of ['piscina', 'xxhash-wasm', 'lru-cache']) copy(join('node_modules', name), name);
}

suite('an install beside a store', { concurrency: 2 }, () => {
  for (const [program, title] of Object.entries(PROGRAMS)) {
    test(title, async (t) => {
      const cwd = new StoreFolder(t).parent;
      install(cwd);
      const { stdout } = await promisify(execFile)(process.execPath, [PROGRAM, program], { cwd, timeout: 120_000 });
      assert.equal(stdout, 'done\n');
    });
  }
});

test('a producer thread of another release is refused', async (t) => {
  const handle = await (await openStore(t)).producer();
  const foreign = new ProducerHandle(handle.port, { ...handle.lane, release: '0.0.1' });
  await assert.rejects(attachProducer(foreign), coded('ERR_MILLRACE_UNAVAILABLE', 'another release'));
  await (await attachProducer(handle)).close();
});
