/** An export beside a writer that is faster than it. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { storeAccessOf } from '../../../src/cli/directory-access.ts';
import { copyRecords } from '../../../src/cli/export/copy.ts';
import type { RowEncoder } from '../../../src/cli/export/row.ts';
import type { RecordRange } from '../../../src/cli/store-access.ts';
import { numbered, openStore } from '../../support/test-store.ts';

const encoder: RowEncoder = {
  add: ({ stream, offset }) => Buffer.from(`${stream}${offset}`),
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
  const access = storeAccessOf(store, () => Promise.resolve(new Map()));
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
