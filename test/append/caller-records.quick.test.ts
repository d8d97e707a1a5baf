import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { shortOrLong } from '../support/length.ts';
import { coded, collect, openStore, texts } from '../support/test-store.ts';

const DAY = 86_400_000;

test('lists of any size come back with their keys and timestamps, also after waiting for room', async (t) => {
  const store = await openStore(t);
  const shape = fc.record({
    bytes: fc.constantFrom(null, 0, 1, 301, 45_000),
    isText: fc.boolean(),
    key: fc.constantFrom(null, '', 'key'),
    timestamp: fc.constantFrom(undefined, -1, 0, 24 * DAY, 25 * DAY, 9_000 * DAY),
  });
  const list = fc.tuple(fc.array(shape, { minLength: 1, maxLength: 5 }), fc.constantFrom(1, 7, 120));
  let runs = 0;
  const property = fc.property(fc.array(list, { minLength: 2, maxLength: 4 }), async (lists) => {
    const stream = await store.stream(`s${runs++}`);
    const groups = lists.map(([cycle, count]) =>
      Array.from({ length: count }, (_, index) => {
        const { bytes, isText, key, timestamp } = cycle[index % cycle.length]!;
        const content = bytes === null ? null : Buffer.alloc(bytes, `${index};`);
        const value = isText ? (content?.toString() ?? null) : content;
        return timestamp === undefined ? { value, key } : { value, key, timestamp };
      }),
    );
    await Promise.all(groups.map((group) => stream.appendMany(group)));
    const stored = await collect(stream.read());
    assert.equal(stored.length, groups.flat().length);
    for (const [index, { value, key, timestamp }] of groups.flat().entries()) {
      const record = stored[index]!;
      assert.deepEqual([record.value?.toString(), record.key?.toString()], [value?.toString(), key?.toString()]);
      if (timestamp === undefined) assert.ok(record.timestamp > 9_001 * DAY);
      else assert.equal(record.timestamp, timestamp);
    }
  });
  const large = { bytes: 45_000, isText: false, key: 'key', timestamp: 0 } as const;
  const examples: [[(typeof large)[], 120][]][] = [
    [
      [
        [[large], 120],
        [[large], 120],
      ],
    ],
  ];
  await fc.assert(property, { numRuns: shortOrLong(4, 8), examples, endOnFailure: true });
});

test("a buffer is copied before a later record's getter can overwrite it", async (t) => {
  const store = await openStore(t);
  const [stream, log] = [await store.stream('s'), await store.stream('log')];
  const buffer = Buffer.from('kept');
  const lazy = {
    get value() {
      void log.appendMany([{ value: buffer.fill('log!') }]);
      return 'lazy';
    },
  };
  await stream.appendMany([buffer, { value: buffer }, lazy]);
  assert.deepEqual([await texts(stream.read()), await texts(log.read())], [['kept', 'kept', 'lazy'], ['log!']]);
});

test('a list is rejected at its first record that is too large, and stores nothing', async (t) => {
  const stream = await (await openStore(t, { maxRecordBytes: 10 })).stream('s');
  const records = [{ value: 'a' }, { key: 'k', value: 'é'.repeat(5) }, { value: Buffer.alloc(99) }];
  await assert.rejects(stream.appendMany(records), coded('ERR_MILLRACE_RECORD_TOO_LARGE', '11 bytes'));
  assert.equal(await stream.appendMany([{ value: 'é'.repeat(5) }]), 0);
});
