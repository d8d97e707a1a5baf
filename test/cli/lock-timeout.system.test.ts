/** Commands that wait for another writer. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { atEnd } from '../support/at-end.ts';
import { run, until } from '../support/child-processes.ts';
import { StoreFolder } from '../support/test-store.ts';
import { CliHost, type CliProcess, finished, startCli } from './cli-process.ts';

const host = new CliHost();
after(() => host.end());

const BATCH = JSON.stringify({ appends: [{ stream: 's', records: [{ value: 'b' }] }] });
const COMMANDS = [
  'ingest DIR s',
  'batch DIR',
  'offsets DIR s --set reader=0',
  'feeds DIR all --prefix s',
  'configure DIR s --max-age 1d',
  'trim DIR s 1',
  'delete DIR s',
  'recover DIR',
  'compact DIR',
  'gc DIR',
  'take-over DIR --objects DIR/objects',
  'load DIR',
  'serve DIR --port 0',
];

function untilWaiting({ pid }: CliProcess): Promise<void> {
  return until('the wait', async () => (await run('cat', [`/proc/${pid}/task/${pid}/children`])) !== '');
}

test('each command that writes waits, and its error names the flag', async (t) => {
  const folder = new StoreFolder(t);
  await (await (await folder.open()).stream('s')).append('a');
  for (const command of COMMANDS) {
    const args = command.split(' ').map((word) => word.replace('DIR', folder.dir));
    const { code, stderr } = await host.run([...args, '--lock-timeout', '50ms'], BATCH);
    assert.equal(code, 1, stderr);
    assert.match(stderr, /^millrace: ERR_MILLRACE_LOCKED: .*--lock-timeout.*gave up after 0\.05 s/);
  }
  const { stderr } = await host.run(['gc', folder.dir, '--lock-timeout', '0']);
  assert.match(stderr, /^millrace: ERR_MILLRACE_LOCKED: .*--lock-timeout\n$/);
  assert.equal((await host.run(['gc', folder.dir, '--lock-timeout', '25d'])).code, 2);
});

test('ingest goes on when the writer closes', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  await (await store.stream('s')).append('a');
  const ingested = host.succeed(['ingest', folder.dir, 's', '--lock-timeout', 'infinity'], 'b\n');
  await sleep(500);
  await store.close();
  await ingested;
  assert.equal(await host.succeed(['read', folder.dir, 's']), 'a\nb\n');
});

for (const [command, status] of [
  ['serve DIR --port 0', 0],
  ['ingest DIR s', 1],
] as const) {
  test(`SIGTERM ends the wait of ${command}`, { skip: process.platform !== 'linux' }, async (t) => {
    const folder = new StoreFolder(t);
    await folder.open();
    const child = startCli(...command.replace('DIR', folder.dir).split(' '), '--lock-timeout', 'infinity');
    atEnd(t, () => child.kill('SIGKILL'));
    await untilWaiting(child);
    child.kill('SIGTERM');
    const { code, stderr } = await finished(child);
    assert.equal(code, status, stderr);
  });
}
