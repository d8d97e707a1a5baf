import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import fc from 'fast-check';
import { conditionsJudge } from '../../src/append/expected-offset.ts';
import { exactGroup } from '../../src/append/record-group.ts';
import { RecordSpool } from '../../src/append/record-spool.ts';
import { StagingArena } from '../../src/append/staging-arena.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { KIB, MIB } from '../../src/limits/limits.ts';
import type { RecordInput } from '../../src/record/record-input.ts';
import { SteppedWal } from '../support/stepped-wal.ts';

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

function spoolOf(records: readonly RecordInput[], arena?: StagingArena): RecordSpool {
  const spool = new RecordSpool(arena);
  for (const record of records) spool.push(record);
  return spool;
}

/** The frames of each part of one batch. */
async function framesOf(parts: readonly (RecordInput[] | RecordSpool)[]): Promise<(Uint8Array | undefined)[]> {
  const wal = await SteppedWal.open({ geometry: { slots: 3, slotBytes: 2 * MIB }, maxRecordBytes: MIB });
  const appends = parts.map((records, index) => {
    return { stream: { ...wal.stream(index + 1), name: 's' }, records, expectedOffset: 0 };
  });
  await Promise.all([wal.lane.appendBatch(appends, conditionsJudge(appends), false), wal.write()]);
  return parts.map((_, index) => wal.lane.memtable.read(index + 1, 0, Infinity, Infinity));
}

before(loadChecksum);

test('spools that share an arena give the frames of their lists, within the room that they ask for', async () => {
  const property = fc.asyncProperty(fc.tuple(list, list), async (lists) => {
    const arena = new StagingArena(0);
    const spools = lists.map((records) => spoolOf(records, arena));
    const frames = await framesOf(lists);
    assert.deepEqual(await framesOf(spools.map((spool) => spool.decode())), frames);
    assert.deepEqual(await framesOf(spools), frames);
    for (const [index, spool] of spools.entries()) {
      assert.ok(spool.exactGroup(CONTEXT).bytes >= (frames[index]?.length ?? 0));
    }
  });
  await fc.assert(property, { numRuns: 30 });
});

test('a spool asks for no more room than its records would in any division into lists', () => {
  const property = fc.property(fc.array(list, { maxLength: 4 }), fc.nat(200), (lists, count) => {
    const parts = [...lists, new Array<string>(count).fill('a')];
    const apart = parts.reduce((sum, records) => sum + exactGroup(records, CONTEXT).bytes, 0);
    assert.ok(spoolOf(parts.flat()).exactGroup(CONTEXT).bytes <= apart);
  });
  fc.assert(property);
});

test('a spool counts key, headers and value against the limit of a record', () => {
  const spool = spoolOf(['a', { key: 'key', headers: [['name', 'x']], value: 'é' }]);
  assert.equal(spool.exactGroup({ ...CONTEXT, maxRecordBytes: 10 }).group.length, 2);
  assert.throws(() => spool.exactGroup({ ...CONTEXT, maxRecordBytes: 9 }), { code: 'ERR_MILLRACE_RECORD_TOO_LARGE' });
});

test('the memory of a spool follows its records', () => {
  assert.ok(spoolOf(['a', 'b']).memoryBytes < KIB);
  for (const records of [['a'.repeat(4 * MIB)], new Array<string>(4 * KIB).fill('a'.repeat(KIB))]) {
    const { memoryBytes } = spoolOf(records);
    assert.ok(memoryBytes > 4 * MIB && memoryBytes < 4.5 * MIB);
  }
});
