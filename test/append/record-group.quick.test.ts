import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import * as fc from 'fast-check';
import { withCallerRecords } from '../../src/append/caller-records.ts';
import type { GroupInput } from '../../src/append/record-group.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { KIB, MIB } from '../../src/limits/limits.ts';
import type { RecordInput } from '../../src/record/record-input.ts';
import { shortOrLong } from '../support/length.ts';
import { SteppedWal } from '../support/stepped-wal.ts';

before(loadChecksum);

const DAY = 86_400_000;

async function assertAtomic(slotBytes: number, records: readonly RecordInput[]): Promise<void> {
  for (const isCopied of [false, true]) await fillRing(slotBytes, records, isCopied);
}

/** Appends the group until one has to wait for room. */
async function fillRing(slotBytes: number, records: readonly RecordInput[], isCopied: boolean): Promise<void> {
  const wal = await SteppedWal.open({ geometry: { slots: 2, slotBytes } });
  const stream = wal.stream(1);
  const { producer } = wal.lane;
  const closeBlock = producer.closeBlock.bind(producer);
  const blockEnds = new Set<number>();
  producer.closeBlock = () => {
    blockEnds.add(stream.nextOffset % records.length);
    return closeBlock();
  };
  const appends = [];
  const append = (group: GroupInput) => wal.lane.appendMany(stream, group);
  while (wal.lane.queuedBytes === 0)
    appends.push(isCopied ? withCallerRecords(records, wal.lane.maxRecordBytes, append) : append(records));
  await wal.flush();
  await wal.write();
  assert.equal((await Promise.all(appends)).at(-1), (appends.length - 1) * records.length);
  assert.deepEqual([...blockEnds], [0], 'blocks end only between groups');
}

for (const [slotBytes, count, value] of [
  [64 * KIB, 12, 'x'.repeat(3_000)],
  [64 * KIB, 15, 'x'.repeat(4_000)],
  [2 * MIB, 400, 'x'.repeat(1_000)],
  [2 * MIB, 1_000, 'é'.repeat(500)],
  [2 * MIB, 1_024, 'x'.repeat(1_024)],
  [4 * MIB, 80_000, 'short'],
] as const) {
  test(`${count} strings of ${Buffer.byteLength(value)} bytes share one block, also after waiting for room`, async () => {
    await assertAtomic(
      slotBytes,
      Array.from({ length: count }, (_, index) => (index % 2 === 0 ? value : { value })),
    );
  });
}

test('timestamps far from the present take no room from a group that fills most of a slot', async () => {
  const records = Array.from({ length: 1_000 }, (_, index) => ({
    value: 'x'.repeat(26),
    timestamp: 9_000 * DAY + index,
  }));
  await assertAtomic(64 * KIB, records);
});

test('a group of up to 1 MiB shares one block, whatever its sizes, keys and timestamps', async () => {
  const shape = fc.record({
    bytes: fc.constantFrom(20, 27, 1_000, 45_000),
    isText: fc.boolean(),
    key: fc.constantFrom(undefined, 'key'),
    timestamp: fc.constantFrom(undefined, 0, 12 * DAY, 24 * DAY, 25 * DAY, 9_000 * DAY),
  });
  const shapes = fc.array(shape, { minLength: 1, maxLength: 6 });
  const property = fc.property(shapes, fc.constantFrom(400_000, MIB), async (cycle, userBytes) => {
    const records: RecordInput[] = [];
    for (let left = userBytes; ;) {
      const { bytes, isText, key, timestamp } = cycle[records.length % cycle.length]!;
      left -= bytes + (key?.length ?? 0);
      if (left < 0) break;
      records.push({ value: isText ? 'x'.repeat(bytes) : Buffer.alloc(bytes), key, timestamp } as RecordInput);
    }
    await assertAtomic(8 * MIB, records);
  });
  await fc.assert(property, { numRuns: shortOrLong(4, 8), endOnFailure: true });
});
