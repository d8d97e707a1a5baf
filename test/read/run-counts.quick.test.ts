import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import type { FoundRun } from '../../src/coordinator/coordinator.ts';
import { RUN_COUNTS_MAX, RunCounts } from '../../src/read/run-counts.ts';

/** Every even offset has a record. */
const run = { objectKey: 'a', byteOffset: 64, firstOffset: 0, nextOffset: 10_000, records: 5_000 } as FoundRun;

function counting() {
  const reads: string[] = [];
  const counts = new RunCounts((_, from, to) => {
    reads.push(`${from}-${to}`);
    return Readable.from([{ length: Math.ceil(to / 2) - Math.ceil(from / 2) }]);
  });
  const check = async (offset: number) => assert.equal(await counts.below(run, offset), Math.ceil(offset / 2));
  return { reads, check };
}

test('a count reads only from the nearest end or earlier answer', async () => {
  const { reads, check } = counting();
  for (const offset of [0, 10_000, 3_001, 9_000, 3_001, 9_000, 3_010, 2_990]) await check(offset);
  assert.deepEqual(reads, ['0-3001', '9000-10000', '3001-3010', '2990-3001']);
});

test('beyond the limit, the answer that was not asked for longest is counted again', async () => {
  const { reads, check } = counting();
  for (let offset = 1; offset <= RUN_COUNTS_MAX; offset += 1) await check(offset);
  reads.length = 0;
  for (const offset of [1, 9_999, 1, 2]) await check(offset);
  assert.deepEqual(reads, ['9999-10000', '2-3']);
});

test('counts that are asked for together share a read, and one that failed is tried again', async () => {
  const { reads, check } = counting();
  await Promise.all([check(3_001), check(3_001)]);
  assert.deepEqual(reads, ['0-3001']);
  let attempts = 0;
  const counts = new RunCounts(() => (attempts++ === 0 ? assert.fail('outage') : Readable.from([{ length: 5 }])));
  await assert.rejects(counts.below(run, 10), /outage/);
  assert.equal(await counts.below(run, 10), 5);
});
