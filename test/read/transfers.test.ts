/** Whoever moves the memory of a record must not empty other records, or the same one for its next attempt. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StreamRecord } from '../../src/index.ts';
import { consume } from '../../src/products/consume/index.ts';
import { openInThread } from '../support/single-thread.ts';
import { collect } from '../support/test-store.ts';

const RECORDS = ['a', 'b', 'c'].map((key) => ({
  key,
  value: key.repeat(100),
  headers: [['h', key]] as [string, string][],
}));

/** Returns the text of the record after each of its buffers was offered to a port and to a byte stream. */
function afterTransfers({ key, value, headers }: StreamRecord): string {
  const parts = [key!, value!, headers[0]![1]!];
  for (const part of parts) {
    assert.throws(() => structuredClone(part, { transfer: [part.buffer] }), { name: 'DataCloneError' });
    assert.throws(() => new ReadableStream({ type: 'bytes', start: (source) => source.enqueue(part) }), TypeError);
  }
  return parts.join();
}

const TEXTS = RECORDS.map(({ key, value }) => [key, value, key].join());

for (const compression of ['none', 'lz4'] as const) {
  test(`no reader can transfer memory that records share, with compression ${compression}`, async (t) => {
    const store = await openInThread(t);
    const feed = await store.feed('all', { prefix: '' });
    const stream = await store.stream('s', { compression });
    await stream.appendMany(RECORDS);
    for (const place of ['memory', 'segment']) {
      const invalid: StreamRecord[] = [];
      await collect(stream.json().read({ onInvalid: (record) => invalid.push(record) }));
      for (const records of [
        await collect(stream.read()),
        await collect(stream.read({ since: 0, follow: true, limit: 3 })),
        (await collect(stream.read({ reverse: true }))).reverse(),
        (await collect(stream.readBatches({ reuse: true }))).flatMap((batch) => [...batch]),
        await collect(feed.read()),
        (await collect(feed.readBatches())).flatMap((batch) => [...batch]),
        (await Promise.all([0, 1, 2].map((offset) => stream.get(offset)))) as StreamRecord[],
        invalid,
      ])
        assert.deepEqual(records.map(afterTransfers), TEXTS, place);
      await store.flush();
    }
  });
}

test('a handler cannot transfer its record, nor the copy that a retry gets', async (t) => {
  const stream = await (await openInThread(t)).stream('s');
  await stream.appendMany(RECORDS);
  const texts: string[] = [];
  const handler = (record: StreamRecord, { attempt }: { attempt: number }): void => {
    texts.push(afterTransfers(record));
    if (attempt < 3) throw new Error('busy');
  };
  await consume(stream, 'c', handler, { untilIdle: true, attempts: 3, backoff: () => '80ms', failed: String });
  assert.deepEqual(texts.sort(), [...TEXTS, ...TEXTS, ...TEXTS].sort());
});

test('await using ends every kind of read, also while it waits', async (t) => {
  const store = await openInThread(t);
  const [feed, stream] = [await store.feed('all', { prefix: '' }), await store.stream('s')];
  await stream.append('7');
  const waiting: Promise<IteratorResult<unknown>>[] = [];
  const options = { from: 'next', follow: true } as const;
  for (const source of [stream, stream.json(), feed, feed.json()]) {
    await using records = source.read(options);
    await using batches = source.readBatches(options);
    waiting.push(records.next(), batches.next());
  }
  for (const { done } of await Promise.all(waiting)) assert.equal(done, true);
  assert.equal(await new Blob([(await stream.get(0))!.value!]).text(), '7');
});
