import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { RecordBatch, Stream } from '../../src/index.ts';
import { StoreFolder } from '../support/test-store.ts';

const bytes = fc.oneof(fc.constantFrom(null, new Uint8Array(0)), fc.uint8Array({ maxLength: 300, size: 'max' }));
const record = fc
  .record({
    key: fc.constantFrom(null, '', 'a', 'bb', 'a longer key'),
    value: bytes,
    timestamp: fc.integer({ min: 4e12, max: 4e12 + 3e9 }),
    headers: fc.array(fc.tuple(fc.constantFrom('h', 'größe', 'n'.repeat(255)), bytes), { maxLength: 3 }),
  })
  .filter(({ key, value }) => key !== null || value !== null);

function checkBatch(batch: RecordBatch): void {
  const cursor = batch.cursor();
  const part = (at: number, length: number): Buffer | null =>
    length === -1 ? null : cursor.bytes.subarray(at, at + length);
  for (let index = 0; index < batch.length; index += 1) {
    const { offset, timestamp, key, value, headers } = batch.record(index);
    assert.ok(cursor.next());
    assert.deepEqual([cursor.offset, cursor.timestamp, cursor.headerCount], [offset, timestamp, headers.length]);
    assert.deepEqual([part(cursor.keyAt, cursor.keyBytes), part(cursor.valueAt, cursor.valueBytes)], [key, value]);
    // Headers may be skipped, read once or read again.
    for (let pass = 0; pass < index % 3; pass += 1) {
      if (pass > 0) cursor.rewindHeaders();
      const found = [];
      while (cursor.nextHeader()) {
        const name = part(cursor.headerNameAt, cursor.headerNameBytes)?.toString();
        found.push([name, part(cursor.headerValueAt, cursor.headerValueBytes)]);
      }
      assert.deepEqual(found, headers);
    }
  }
  assert.deepEqual([cursor.next(), cursor.next()], [false, false]);
}

/** Returns the number of records. */
async function checkStream(stream: Stream): Promise<number> {
  let records = 0;
  for (const options of [{ reverse: true }, { reuse: true, from: 1 }, {}]) {
    records = 0;
    for await (const batch of stream.readBatches({ ...options, onTrimmed: 'skip' })) {
      for (const part of [batch, batch.rest(1), batch.rest(2).first(3), batch.first(0)]) checkBatch(part);
      records += batch.length;
    }
  }
  return records;
}

test('a cursor finds what record() returns, in the memtable, in segments and between compacted gaps', async (t) => {
  const store = await new StoreFolder(t).open({ compaction: false });
  let streams = 0;
  let removed = 0;
  const property = fc.property(
    fc.array(record, { minLength: 1, maxLength: 40, size: 'max' }),
    fc.constantFrom('lz4', 'none'),
    async (records, compression) => {
      const stream = await store.stream(`s${streams++}`, { cleanup: 'compact', compression });
      await stream.appendMany(records);
      assert.equal(await checkStream(stream), records.length);
      await store.flush();
      assert.equal(await checkStream(stream), records.length);
      await store.compact({ force: true });
      removed += records.length - (await checkStream(stream));
    },
  );
  await fc.assert(property, { numRuns: 15 });
  assert.ok(removed > 0, 'compaction left gaps');
});
