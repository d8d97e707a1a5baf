/** What a reader has handed out belongs to the application alone. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import type { Feed, Stream, StreamRecord } from '../../src/index.ts';
import { Begun } from '../../src/products/server/events.ts';
import { BatchMemory } from '../../src/record/record-index.ts';
import { collectGarbage } from '../support/garbage.ts';
import { collect, numbered, openStore } from '../support/test-store.ts';

const WAL = { slots: 2, slotBytes: 8 * 2 ** 20, flushInterval: 3_600_000 };
const COUNT = 600;

type Item = Pick<StreamRecord, 'value'> | Iterable<Pick<StreamRecord, 'value'>>;

/** Takes the next record or batch, and returns the memory of its values. */
async function memoryOfNext(items: AsyncIterator<Item>): Promise<WeakRef<object>[]> {
  const item = (await items.next()).value as Item;
  return (Symbol.iterator in item ? [...item] : [item]).map(({ value }) => new WeakRef(value!.buffer));
}

const FOLLOWERS: Record<string, (stream: Stream, feed: Feed) => AsyncIterableIterator<Item>> = {
  records: (stream) => stream.read({ follow: true }),
  batches: (stream) => stream.readBatches({ follow: true }),
  'filtered records': (stream) => stream.read({ follow: true, since: 1 }),
  'records of a feed': (_, feed) => feed.read({ follow: true }),
  'batches of a feed': (_, feed) => feed.readBatches({ follow: true }),
};

for (const [name, follow] of Object.entries(FOLLOWERS)) {
  for (const isFlushed of [false, true]) {
    test(`a follower of ${name} that waits keeps none that it has passed (flushed: ${isFlushed})`, async (t) => {
      const store = await openStore(t, { wal: WAL });
      const [feed, stream] = [await store.feed('all', { prefix: '' }), await store.stream('s')];
      await stream.appendMany(numbered(COUNT, 'x'.repeat(4_000)));
      if (isFlushed) await store.flush();
      const items = follow(stream, feed);
      const passed: WeakRef<object>[] = [];
      while (passed.length < COUNT) passed.push(...(await memoryOfNext(items)));
      const waiting = items.next();
      for (let turns = 0; turns < 20; turns += 1) await turn();
      collectGarbage();
      assert.equal(passed.filter((memory) => memory.deref() !== undefined).length, 0);
      await items.return?.();
      assert.equal((await waiting).done, true);
    });
  }
}

test('an answer of events keeps no batch that it has sent, not even its first', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  await stream.append('first');
  const reading = new Begun(stream.readBatches({ follow: true }));
  let sent: WeakRef<object> | undefined;
  await reading.useNext(async (batch) => void (sent = new WeakRef(batch)));
  const waiting = reading.useNext(() => assert.fail('there is no second batch'));
  await turn();
  collectGarbage();
  assert.equal(sent!.deref(), undefined);
  await reading.end();
  assert.equal(await waiting, false);
});

test('a JSON view reads into one memory, of which neither a record nor a callback keeps anything', async (t) => {
  const store = await openStore(t, { wal: WAL });
  const stream = await store.stream('s');
  const values = numbered(COUNT, 'x'.repeat(1_000));
  const json = stream.json<string>();
  await json.appendMany(values.map((value, at) => ({ value, key: `k${at}`, headers: [['at', `${at}`]] })));
  const expected = await collect(json.read({ follow: true, limit: COUNT }));
  await stream.appendMany(values);
  await store.flush();
  const bodies = t.mock.method(BatchMemory.prototype, 'body');
  assert.deepEqual(await collect(json.read({ onInvalid: 'skip' })), expected);
  assert.deepEqual(
    (await collect(json.readBatches({ limit: COUNT }))).flatMap((batch) => [...batch]),
    expected,
  );
  assert.equal(new Set(bodies.mock.calls.map((call) => call.this)).size, 2);
  for (const read of ['read', 'readBatches'] as const) {
    const invalid: StreamRecord[] = [];
    await collect<unknown>(json[read]({ onInvalid: (record) => invalid.push(record) }));
    assert.deepEqual(
      invalid.map(({ value }) => String(value)),
      values,
    );
  }
});
