import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { serve } from '../../src/server.ts';
import { atEnd } from '../support/at-end.ts';
import { StoreFolder } from '../support/test-store.ts';
import { CliHost } from './cli-process.ts';

const host = new CliHost();
after(() => host.end());

for (const way of ['directory', 'server']) {
  test(`read --last counts records across gaps, and delete removes their stream, through a ${way}`, async (t) => {
    const folder = new StoreFolder(t);
    const store = await folder.open();
    const compacted = await store.stream('s', { cleanup: 'compact' });
    await compacted.appendMany(
      ['a', 'b', 'c', 'c', 'c'].map((key, day) => ({ key, value: key, timestamp: day * 86_400_000 })),
    );
    await store.flush();
    await store.compact({ force: true });
    const server = way === 'server' ? await serve(store, { port: 0 }) : undefined;
    if (server === undefined) await store.close();
    else atEnd(t, () => server.close());
    const run = (command: string, ...args: string[]) => host.run([command, server?.url ?? folder.dir, 's', ...args]);
    const last = async (...args: string[]) => (await run('read', '--last', ...args)).stdout;
    assert.deepEqual([await last('0'), await last('2'), await last('9')], ['', 'b\nc\n', 'a\nb\nc\n']);
    assert.equal(await last('1', '--until', '1970-01-03T00:00:00Z'), 'b\n');
    assert.equal((await run('read', '--last', '1', '--reverse')).code, 2);
    assert.deepEqual(JSON.parse((await run('delete', '--json')).stdout), { stream: 's', deleted: true });
    for (const command of ['read', 'delete']) assert.match((await run(command)).stderr, /STREAM_NOT_FOUND/);
  });
}
