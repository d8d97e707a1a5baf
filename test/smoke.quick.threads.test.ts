/** One short test each of what the other suites test at length, with real threads. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { succeed } from './cli/cli-process.ts';
import { StoreProcess } from './support/store-process.ts';
import { numbered, StoreFolder, texts } from './support/test-store.ts';

test('acknowledged records survive a kill', async (t) => {
  const folder = new StoreFolder(t);
  const child = await StoreProcess.start(t);
  await child.call('open', { dir: folder.dir });
  await child.call('append', 'orders', numbered(100));
  await child.kill();
  assert.deepEqual(await texts((await (await folder.open()).stream('orders')).read()), numbered(100));
});

test('a merge joins segments and keeps their records', async (t) => {
  const store = await new StoreFolder(t).open({ compaction: false });
  const stream = await store.stream('orders');
  for (const value of numbered(4)) await stream.append(value).then(() => store.flush());
  await store.compact({ force: true });
  assert.equal((await store.objects()).filter(({ state }) => state === 'committed').length, 1);
  assert.deepEqual(await texts(stream.read()), numbered(4));
});

test('the command reads what it has ingested', async (t) => {
  const { dir } = new StoreFolder(t);
  await succeed(['ingest', dir, 'orders'], 'flour\nyeast\n');
  assert.equal(await succeed(['read', dir, 'orders', '--from', '1']), 'yeast\n');
});
