/** A process to which the system refuses further threads. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { chmodSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { StoreFolder, texts } from '../../support/test-store.ts';

const CHILD: string = join(import.meta.dirname, 'thread-limit-process.ts');
const LIMITED: readonly string[] = ['--nproc=1', process.execPath];

function whyNoLimit(): string | false {
  if (process.getuid?.() !== 0) return 'only root may become somebody else';
  const read = 'process.setuid(65534); fs.readFileSync(process.argv[1])';
  const { status } = spawnSync('prlimit', [...LIMITED, '-e', read, CHILD], { timeout: 30_000 });
  return status === 0 ? false : 'prlimit is missing or binds root, or nobody may not read the compiled tests here';
}

function run(scenario: string, { parent }: StoreFolder): void {
  chmodSync(parent, 0o777);
  const options = { encoding: 'utf8', timeout: 120_000 } as const;
  const { status, stdout, stderr } = spawnSync('prlimit', [...LIMITED, CHILD, scenario, parent], options);
  assert.deepEqual({ status, stdout }, { status: 0, stdout: 'done\n' }, stderr);
}

suite('at the limit of threads', { skip: whyNoLimit() }, () => {
  test('opening names the limit', (t) => run('open', new StoreFolder(t)));

  test('a flush names the limit, and the process and the records survive', async (t) => {
    const folder = new StoreFolder(t);
    run('flush', folder);
    const store = await folder.open({ dir: join(folder.parent, 'limited') });
    assert.deepEqual(await texts((await store.stream('a')).read()), ['kept']);
  });

  test('a pool runs each job once in the thread that it has', (t) => {
    const folder = new StoreFolder(t);
    writeFileSync(join(folder.parent, 'counting.mjs'), 'let jobs = 0; export const run = () => (jobs += 1);');
    run('grow', folder);
  });
});
