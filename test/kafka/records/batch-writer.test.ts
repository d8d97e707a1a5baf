import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { writeBatch, writeGap } from '../../../src/products/kafka/records/batch-writer.ts';
import { collect, openStore } from '../../support/test-store.ts';
import { batchesIn } from '../fetch/decode.ts';

const bytes = fc.uint8Array({ maxLength: 300, size: 'max' }).map((array) => Buffer.from(array));
const record = fc.record({
  key: bytes,
  value: fc.option(bytes),
  timestamp: fc.oneof(fc.nat(200), fc.constantFrom(0, 2 ** 30 - 1, 2 ** 30), fc.nat(), fc.nat(Date.UTC(9_999, 0))),
  headers: fc.uniqueArray(fc.tuple(fc.constantFrom('a', 'größe', 'n'.repeat(70)), fc.option(bytes)), {
    selector: ([name]) => name,
  }),
});
const anyLimits = fc.record({ maxBytes: fc.nat(5_000), logAppendTime: fc.boolean(), atLeastOne: fc.constant(true) });

test('kafkajs reads back any records, in batches within the limit', async (t) => {
  const stream = await (await openStore(t, { wal: { slots: 2, slotBytes: 2 ** 22 } })).stream('s');
  const property = fc.property(fc.array(record, { minLength: 1 }), anyLimits, async (records, limits) => {
    const from = await stream.appendMany(records);
    const read = [];
    for (let rest of await collect(stream.readBatches({ from }))) {
      while (rest.length > 0) {
        const written = writeBatch(rest, limits)!;
        const [batch] = await batchesIn([written.bytes]);
        assert.ok(written.bytes.length <= limits.maxBytes || written.count === 1);
        assert.equal(batch.lastOffsetDelta, written.count - 1);
        assert.equal(batch.timestampType, Number(limits.logAppendTime));
        assert.equal(
          Number(batch.maxTimestamp),
          Math.max(...[...rest.first(written.count)].map((each) => each.timestamp)),
        );
        read.push(...batch.records);
        rest = rest.rest(written.count);
      }
    }
    assert.deepEqual(
      read.map((each) => [
        Number(each.offset),
        Number(each.timestamp),
        each.key,
        each.value,
        Object.entries(each.headers),
      ]),
      records.map((each, index) => [from + index, each.timestamp, each.key, each.value, each.headers]),
    );
  });
  await fc.assert(property, { numRuns: 50 });
});

test('offsets too far apart for one batch start another', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  await stream.appendMany(['a', 'b']);
  const batch = (await collect(stream.readBatches()))[0]!;
  // As if billions of records had been compacted away between the two.
  const cursor = batch.cursor();
  const next = cursor.next.bind(cursor);
  t.mock.method(cursor, 'next', () => next() && (cursor.offset *= 2 ** 31) >= 0);
  t.mock.method(batch, 'cursor', () => cursor, { times: 1 });
  assert.equal(writeBatch(batch, { maxBytes: 1_000, atLeastOne: false, logAppendTime: false })?.count, 1);
});

test('an empty batch reaches the end of a gap of any size', async () => {
  for (const end of [6, 1_000, 2 ** 40]) {
    const [batch] = await batchesIn([writeGap(5, end)]);
    assert.deepEqual([Number(batch.firstOffset) + Number(batch.lastOffsetDelta) + 1, batch.records], [end, []]);
  }
});
