import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { test } from 'node:test';
import { MIB } from '../../src/limits/limits.ts';
import { StoreFolder } from '../support/test-store.ts';

test('who subscribes to the channels hears what a store does', async (t) => {
  const heard = new Map<string, Record<string, unknown>[]>();
  for (const name of ['append', 'flush', 'compaction', 'recovery', 'error']) {
    const messages: Record<string, unknown>[] = [];
    heard.set(name, messages);
    const listen = (message: unknown): void => {
      messages.push(message as Record<string, unknown>);
    };
    subscribe(`millrace:${name}`, listen);
    t.after(() => unsubscribe(`millrace:${name}`, listen));
  }
  const of = (name: string): Record<string, unknown>[] => heard.get(name) ?? [];
  const folder = new StoreFolder(t);
  const store = await folder.open();
  const stream = await store.stream('s');
  for (const value of ['a', 'b']) {
    await stream.append(value);
    await store.flush();
  }
  await store.compact({ force: true });
  assert.ok(of('append').length >= 2);
  assert.deepEqual(
    of('append')
      .map(({ blockSequence }) => blockSequence)
      .slice(0, 2),
    [0, 1],
  );
  assert.deepEqual(
    of('flush').map(({ records, runs }) => [records, runs]),
    [
      [1, 1],
      [1, 1],
    ],
  );
  assert.deepEqual(
    of('compaction').map(({ kind, inputs, outputs }) => [kind, inputs, outputs]),
    [['merge', 2, 1]],
  );
  assert.deepEqual(
    of('recovery').map(({ records, damages }) => [records, damages]),
    [[0, 0]],
  );
  assert.deepEqual(of('error'), []);
  const ids = new Set([...heard.values()].flat().map(({ storeId }) => storeId));
  assert.equal(ids.size, 1);
  assert.match(String([...ids][0]), /^[0-9a-f]{32}$/);
});

test('who hears of an append may write to the store: nothing is lost', async (t) => {
  const folder = new StoreFolder(t);
  const wal = { slots: 4, slotBytes: 4 * MIB };
  const store = await folder.open({ wal });
  const [stream, audit] = [await store.stream('orders'), await store.stream('audit')];
  await audit.append('first');
  const writes: Promise<unknown>[] = [];
  const hear = (): void => {
    if (writes.length < 5) writes.push(audit.append('heard'), audit.storeOffset('reader', 0, { durable: true }));
  };
  subscribe('millrace:append', hear);
  t.after(() => unsubscribe('millrace:append', hear));
  // The group closes the block that the first record opened.
  const group = Array.from({ length: 970 }, () => Buffer.alloc(1_000));
  await Promise.all([stream.append(Buffer.alloc(60_000)), stream.appendMany(group)]);
  while (writes.length < 5) await new Promise(setImmediate);
  await Promise.all(writes);
  await store.close();
  const again = await folder.open({ wal });
  let records = 0;
  for await (const batch of (await again.stream('orders')).readBatches()) records += batch.length;
  assert.equal(records, 971);
});

test('a subscriber hears of an append before it resolves', async (t) => {
  const stream = await (await new StoreFolder(t).open({ wal: { slots: 2, slotBytes: 4 * MIB } })).stream('a');
  const hear = t.mock.fn();
  subscribe('millrace:append', hear);
  t.after(() => unsubscribe('millrace:append', hear));
  for (let count = 1; count <= 500; count += 1) {
    await stream.append('x');
    assert.equal(hear.mock.callCount(), count);
  }
});
