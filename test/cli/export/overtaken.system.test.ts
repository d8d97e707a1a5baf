/** The exit code of a command whose records are removed before it reaches them. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { spawn } from 'node:child_process';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { served } from '../../server/server-fixture.ts';
import { MAIN } from '../cli-process.ts';

const RECORDS = 800;

for (const [words, removal, code, message] of [
  [['export', 'a'], 'trim', 1, /OUT_OF_RANGE: the export is incomplete: .* to 797 of "a" .* were written\n$/],
  [['export', '--prefix', ''], 'deletion', 1, /NOT_FOUND: the export is incomplete: stream "a" was deleted/],
  [['export', 'a'], 'trim of what it has read', 0, /^$/],
  [['read', 'a'], 'trim', 1, /OFFSET_OUT_OF_RANGE/],
] as const) {
  test(`${words.join(' ')} exits with ${code} after a ${removal}`, async (t) => {
    const { store, server } = await served(t, {}, { wal: {} });
    const stream = await store.stream('a');
    // This is more than a reader, its socket and its pipe hold.
    await stream.appendMany(Array<Buffer>(RECORDS).fill(Buffer.alloc(50_000, 'x')));
    await (await store.stream('b')).append('last');
    await store.flush();
    const [command, ...rest] = words;
    const child = spawn(process.execPath, [MAIN, command, server.url, ...rest]);
    t.after(() => child.kill('SIGKILL'));
    const closed = once(child, 'close');
    await once(child.stdout, 'readable');
    await (removal === 'deletion' ? store.deleteStream('a') : stream.trim(removal === 'trim' ? RECORDS - 2 : 1));
    const [stdout, stderr] = await Promise.all([text(child.stdout), text(child.stderr)]);
    assert.deepEqual(await closed, [code, null], stderr);
    assert.match(stderr, message);
    const rows = stdout.trimEnd().split('\n');
    assert.equal(rows.length === RECORDS, code === 0);
    if (command === 'export') assert.match(rows.at(-1)!, removal === 'deletion' ? /"last"/ : /"offset":799,/);
  });
}

test('export --prefix takes each stream as it is when its turn comes', async (t) => {
  const { store, server } = await served(t, {}, { wal: {} });
  const [earlier, later] = [await store.stream('a'), await store.stream('b')];
  await earlier.appendMany(Array<Buffer>(RECORDS).fill(Buffer.alloc(50_000, 'x')));
  await later.appendMany(['0', '1', '2']);
  const child = spawn(process.execPath, [MAIN, 'export', server.url, '--prefix', '', '--from', '1']);
  t.after(() => child.kill('SIGKILL'));
  const closed = once(child, 'close');
  await once(child.stdout, 'readable');
  await later.trim(2);
  await later.append('3');
  const [stdout, stderr] = await Promise.all([text(child.stdout), text(child.stderr)]);
  assert.deepEqual(await closed, [0, null], stderr);
  const rows = stdout
    .trimEnd()
    .split('\n')
    .slice(RECORDS - 1);
  assert.deepEqual(
    rows.map((row) => (JSON.parse(row) as { offset: number }).offset),
    [2, 3],
  );
});
