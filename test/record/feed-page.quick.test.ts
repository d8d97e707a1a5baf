import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { ENTRY_COUNT_MAX, FeedEntries, GAP, QUIET_GAP } from '../../src/record/feed-entries.ts';
import { ENTRY_BYTES_MAX, PAGE_ENTRIES_MAX, PAGE_FRAMING_BYTES } from '../../src/record/feed-page.ts';
import { pageAt, positionsIn, readEntries, writeEntries, writePageFrame } from '../../src/record/feed-page.ts';
import { FrameMemory } from '../../src/record/frame-writer.ts';
import { RecordBatch } from '../../src/record/record-batch.ts';
import { coded } from '../support/test-store.ts';

type Row = [streamId: number, firstOffset: number, count: number, epoch: number];

function entriesOf(rows: readonly Row[]) {
  const entries = new FeedEntries();
  for (const row of rows) entries.add(...row);
  return entries;
}

function rowsOf(of: FeedEntries) {
  return Array.from({ length: of.length }, (_, at) => [
    of.streamId(at),
    of.firstOffset(at),
    of.count(at),
    of.epoch(at),
  ]);
}

test('a page fits its bound, is the record at its last position, and reads back', async () => {
  const upTo = (min: number, max: number) => fc.oneof(fc.integer({ min, max }), fc.constant(max));
  const count = upTo(1, ENTRY_COUNT_MAX);
  const row = fc.oneof(
    fc.tuple(upTo(1, 2 ** 32 - 1), upTo(0, Number.MAX_SAFE_INTEGER), count, upTo(0, 2 ** 32 - 1)),
    count.map((positions): Row => [GAP, 0, positions, 0]),
    count.map((positions): Row => [QUIET_GAP, 0, positions, 0]),
  );
  const largest = Array.from({ length: PAGE_ENTRIES_MAX }, (): Row => [
    2 ** 32 - 1,
    2 ** 52,
    ENTRY_COUNT_MAX,
    2 ** 32 - 1,
  ]);
  await fc.assert(
    fc.property(fc.array(row, { minLength: 1, maxLength: PAGE_ENTRIES_MAX }), (rows) => {
      const page = pageAt(entriesOf(rows), 0);
      const memory = new FrameMemory(new ArrayBuffer(PAGE_FRAMING_BYTES + page.to * ENTRY_BYTES_MAX));
      const end = writePageFrame(memory, 0, { streamId: 3, nextOffset: 2 ** 40 }, page, 7);
      assert.ok(end <= memory.bytes.length);
      const [record] = RecordBatch.decode(memory.bytes.subarray(0, end), { name: 'page', baseOffset: 0 }, 0, Infinity);
      assert.equal(record?.offset, 2 ** 40 + positionsIn(page) - 1);
      const read = new FeedEntries();
      assert.equal(readEntries(record.value!, read), positionsIn(page));
      assert.deepEqual(rowsOf(read), rowsOf(page.entries));
    }),
    { examples: [[largest]] },
  );
});

test('entries are encoded as the format page shows', () => {
  const entries = entriesOf([
    [7, 300, 2, 0],
    [GAP, 0, 5, 0],
    [9, 0, 1, 1],
  ]);
  const bytes = Buffer.alloc(3 * ENTRY_BYTES_MAX);
  assert.equal(bytes.toString('hex', 0, writeEntries(bytes, 0, pageAt(entries, 0))), '0702ac0200000509010001');
  const quiet = pageAt(entriesOf([[QUIET_GAP, 0, 5, 0]]), 0);
  assert.equal(bytes.toString('hex', 0, writeEntries(bytes, 0, quiet)), '800005');
});

test('consecutive records of one epoch share an entry, and a range beyond the limit takes several', () => {
  assert.deepEqual(
    rowsOf(
      entriesOf([
        [1, 0, 2, 0],
        [1, 2, 3, 0],
        [1, 5, ENTRY_COUNT_MAX + 1, 1],
      ]),
    ),
    [
      [1, 0, 5, 0],
      [1, 5, ENTRY_COUNT_MAX, 1],
      [1, 5 + ENTRY_COUNT_MAX, 1, 1],
    ],
  );
});

test('a malformed page is corrupt', () => {
  for (const hex of ['07', '0702ac', '07000000', '07ffffffff0f0000', '0701ffffffffffffffffff0100']) {
    assert.throws(() => readEntries(Buffer.from(hex, 'hex'), new FeedEntries()), coded('ERR_MILLRACE_SEGMENT_CORRUPT'));
  }
});
