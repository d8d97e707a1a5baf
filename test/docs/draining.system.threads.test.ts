/** The recipe that drains a stream writes each record once through kills, in batches by size and by time. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { test } from 'node:test';
import { runInThisContext } from 'node:vm';
import type { ReadOptions, Stream, StreamRecord } from '../../src/index.ts';
import { numbered, openStore, StoreFolder } from '../support/test-store.ts';
import { recipeWith } from './snippets.ts';

type Drain = (stream: Stream, write: (batch: StreamRecord[]) => unknown, options: ReadOptions) => Promise<void>;

const drainWith = runInThisContext(`(sleep) => ${recipeWith('drain').replace(/^import .*\s+/, '')}`) as (
  sleep: () => unknown,
) => Drain;

test('a database gets each record once, although the process is killed before and after a write', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  await (await store.stream('visits')).appendMany(numbered(1_700));
  await store.close();
  const run = async (write: string) => {
    const program = `import { open } from '${import.meta.resolve('../../src/index.ts')}';
      await using store = await open(${JSON.stringify(folder.dir)});
      const kill = (batch, offset) => batch[0].offset === offset && process.kill(process.pid, 'SIGKILL');
      ${recipeWith('drain')}${recipeWith('insert').replace('visits, insert,', `visits, ${write},`)}`;
    const options = { cwd: folder.parent, stdio: 'inherit' } as const;
    const child = spawn(process.execPath, ['--input-type=module', '-e', program], options);
    await once(child, 'exit');
    return child.signalCode ?? child.exitCode;
  };
  assert.equal(await run('(batch) => (kill(batch, 500), insert(batch))'), 'SIGKILL');
  assert.equal(await run('(batch) => (insert(batch), kill(batch, 1000))'), 'SIGKILL');
  assert.equal(await run('insert'), 0);
  using db = new DatabaseSync(join(folder.parent, 'visits.db'));
  const rows = db.prepare('SELECT body FROM visits ORDER BY id').all();
  assert.deepEqual(
    rows.map(({ body }) => body),
    [...numbered(1_700), '/home', '/home', '/home'],
  );
});

test('an API gets full batches, the rest, and what arrived in the pause, and again only a failed batch', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  await stream.appendMany(numbered(1_100));
  const batches: number[][] = [];
  const write = (batch: StreamRecord[]) => {
    if (batches.push([batch[0]!.offset, batch.length]) === 2) throw new Error('the answer was lost');
  };
  const drain = drainWith(async () => {
    for (const value of ['a', 'b', 'c']) await stream.append(value);
  });
  const options = { from: { reference: 'drain' }, to: 1_103 };
  await assert.rejects(drain(stream, write, options), /lost/);
  await drain(stream, write, options);
  assert.deepEqual(batches.join(' '), '0,500 500,500 500,500 1000,100 1100,3');
});
