/** An export beside a writer that is faster than it. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { storeAccessOf } from '../../../src/products/cli/directory-access.ts';
import { copyRecords } from '../../../src/products/cli/export/copy.ts';
import type { Encoder } from '../../../src/products/cli/export/row.ts';
import { RemoteStore } from '../../../src/products/cli/remote/remote-store.ts';
import type { RecordRange } from '../../../src/products/cli/store-access.ts';
import { served } from '../../server/server-fixture.ts';
import { until } from '../../support/child-processes.ts';
import { numbered, openStore } from '../../support/test-store.ts';

const encoder: Encoder = {
  add: (stream, batch) => Array.from(batch, ({ offset }) => Buffer.from(`${stream}${offset}`)),
  end: () => Buffer.alloc(0),
};

/** `a` has three records and `b` none. One of them gains a record with each of the first rows. */
async function exportedWhile(t: TestContext, growing: 'a' | 'b', range: RecordRange): Promise<string> {
  const store = await openStore(t);
  const streams = { a: await store.stream('a'), b: await store.stream('b') };
  await streams.a.appendMany(numbered(3));
  const rows: string[] = [];
  const write = async (row: Uint8Array): Promise<void> => {
    if (rows.push(String(row)) < 10) await streams[growing].append('new');
  };
  const access = storeAccessOf(store);
  await copyRecords(access, { name: '', isPrefix: true, range }, { encoder, write, isTerminal: true });
  return rows.join(' ').trim();
}

test('an export ends where the stream did when its turn came', async (t) => {
  assert.equal(await exportedWhile(t, 'a', { from: 'first' }), 'a0 a1 a2');
  assert.equal(await exportedWhile(t, 'a', { from: 'last' }), 'a2');
});

test('a short stream that grows gives no record before the start of the range', async (t) => {
  assert.equal(await exportedWhile(t, 'b', { from: 2 }), 'a2');
});

for (const place of ['directory', 'URL']) {
  test(`an export through a ${place} goes on past what is removed meanwhile`, async (t) => {
    const { store, server, folder } = await served(t, {}, { wal: {} });
    // More than a reader and its socket hold.
    const values = Array<Buffer>(800).fill(Buffer.alloc(50_000, 'x'));
    for (const name of ['a', 'b', 'z']) await (await store.stream(name)).appendMany(values);
    await (await store.stream('c')).append('c');
    await store.flush();
    const access = place === 'URL' ? new RemoteStore(server.url) : storeAccessOf(await folder.open({ readOnly: true }));
    t.after(() => access[Symbol.asyncDispose]());
    const a = await store.stream('a');
    const rows: string[] = [];
    const write = async (part: Uint8Array): Promise<void> => {
      const row = String(part);
      rows.push(row);
      if (row === 'a0') {
        await a.append('late');
        await store.flush();
        await a.trim(798);
        await until('the trim', async () => (await (await access.findStream('a'))?.info())?.firstOffset === 798);
      } else if (row === 'b0' || row === 'z0') {
        await store.deleteStream(row.charAt(0));
        await until('the deletion', async () => (await access.findStream(row.charAt(0))) === undefined);
      }
    };
    const copy = (name: string) =>
      copyRecords(access, { name, isPrefix: name === '', range: { from: 0 } }, { encoder, write, isTerminal: true });
    await assert.rejects(copy('z'), /"z" was deleted before the export/);
    const { holes } = await copy('');
    const read = rows.indexOf('a798') - rows.indexOf('a0');
    assert.match(holes.join(), new RegExp(`offsets ${read} to 797 of "a".*"b" was deleted`));
    assert.match(rows.join(' '), /a798 a799 b0 .*c0/);
    await assert.rejects(copy('a'), /the first offset is 798/);
  });
}
