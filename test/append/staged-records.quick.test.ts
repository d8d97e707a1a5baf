import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import * as fc from 'fast-check';
import { conditionsJudge } from '../../src/append/expected-offset.ts';
import { exactGroup } from '../../src/append/record-group.ts';
import type { StagedRecords } from '../../src/append/staged-records.ts';
import { StagingArena } from '../../src/append/staging-arena.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { KIB, MIB } from '../../src/limits/limits.ts';
import { listOf } from '../../src/products/lines/bounded-appender.ts';
import type { RecordInput } from '../../src/record/record-input.ts';
import { SteppedWal } from '../support/stepped-wal.ts';
import { stagedOf } from '../support/staged-records.ts';

const CONTEXT = { maxRecordBytes: MIB, now: 1_000, extensionBytes: 0 };

const short = fc.option(fc.string({ unit: 'grapheme' }));
const long = fc.nat(70_000).map((bytes) => Buffer.alloc(bytes, bytes));
const fields = {
  value: fc.oneof(short, long),
  key: short,
  headers: fc.array(fc.tuple(fc.constantFrom('a', 'né'), short), { maxLength: 3 }),
  timestamp: fc.constantFrom(0, -5, 2 ** 30, 2 ** 31, 2 ** 40),
};
const list = fc.array<RecordInput>(fc.oneof(fc.string(), long, fc.record(fields, { requiredKeys: ['value'] })));

/** The frames of each part of one batch. */
async function framesOf(parts: readonly (RecordInput[] | StagedRecords)[]): Promise<(Uint8Array | undefined)[]> {
  const wal = await SteppedWal.open({ geometry: { slots: 3, slotBytes: 2 * MIB }, maxRecordBytes: MIB });
  const appends = parts.map((records, index) => {
    return { stream: { ...wal.stream(index + 1), name: 's' }, records, expectedOffset: 0 };
  });
  await Promise.all([wal.lane.appendBatch(appends, conditionsJudge(appends), false), wal.write()]);
  return parts.map((_, index) => wal.lane.memtable.read(index + 1, 0, Infinity, Infinity));
}

before(loadChecksum);

test('staged records that share an arena give the frames of their lists, within the room that they ask for', async () => {
  const property = fc.property(fc.tuple(list, list), async (lists) => {
    const arena = new StagingArena(0);
    const spools = lists.map((records) => stagedOf(records, arena));
    const frames = await framesOf(lists);
    assert.deepEqual(await framesOf(spools.map((spool) => listOf(spool))), frames);
    assert.deepEqual(await framesOf(spools), frames);
    for (const [index, spool] of spools.entries()) {
      assert.ok(exactGroup(spool, CONTEXT).bytes >= (frames[index]?.length ?? 0));
    }
  });
  await fc.assert(property, { numRuns: 30 });
});

test('staged records ask for no more room than they would in any division into lists', async () => {
  const property = fc.property(fc.array(list, { maxLength: 4 }), fc.nat(200), (lists, count) => {
    const parts = [...lists, new Array<string>(count).fill('a')];
    const apart = parts.reduce((sum, records) => sum + exactGroup(records, CONTEXT).bytes, 0);
    assert.ok(exactGroup(stagedOf(parts.flat()), CONTEXT).bytes <= apart);
  });
  await fc.assert(property);
});

test('staged records count key, headers and value against the limit of a record', () => {
  const spool = stagedOf(['a', { key: 'key', headers: [['name', 'x']], value: 'é' }]);
  assert.equal(exactGroup(spool, { ...CONTEXT, maxRecordBytes: 10 }).group.length, 2);
  assert.throws(() => exactGroup(spool, { ...CONTEXT, maxRecordBytes: 9 }), { code: 'ERR_MILLRACE_RECORD_TOO_LARGE' });
});

test('the memory of staged records follows their size', () => {
  assert.ok(stagedOf(['a', 'b']).memoryBytes < KIB);
  for (const records of [[Buffer.alloc(4 * MIB)], new Array<Buffer>(4 * KIB).fill(Buffer.alloc(KIB))]) {
    const { memoryBytes } = stagedOf(records);
    assert.ok(memoryBytes > 4 * MIB && memoryBytes < 4.5 * MIB);
  }
});

test('a copy from any record on has the totals of those records, and outlives the memory of the original', async () => {
  const property = fc.property(list, fc.nat(3), (records, skipped) => {
    const from = Math.min(skipped, records.length);
    const original = stagedOf(records, new StagingArena());
    const [kept, expected] = [original.kept(from), stagedOf(records.slice(from))];
    original.release();
    stagedOf([Buffer.alloc(MIB / 2, '?')], new StagingArena());
    assert.deepEqual(listOf(kept), listOf(expected));
    for (const name of ['bytes', 'userBytes', 'valueBytes', 'headers', 'largest'] as const) {
      assert.equal(kept[name], expected[name], name);
    }
  });
  await fc.assert(property, { numRuns: 30 });
});
