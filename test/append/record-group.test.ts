import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { KIB, MIB } from '../../src/limits/limits.ts';
import { SteppedWal } from '../support/stepped-wal.ts';

before(loadChecksum);

for (const [slotBytes, count, value] of [
  [64 * KIB, 12, 'x'.repeat(3_000)],
  [64 * KIB, 15, 'x'.repeat(4_000)],
  [2 * MIB, 400, 'x'.repeat(1_000)],
  [2 * MIB, 1_000, 'é'.repeat(500)],
] as const) {
  test(`${count} strings of ${Buffer.byteLength(value)} bytes share one block, also after waiting for room`, async () => {
    const wal = await SteppedWal.open({ geometry: { slots: 2, slotBytes } });
    const stream = wal.stream(1);
    const { producer } = wal.lane;
    const closeBlock = producer.closeBlock.bind(producer);
    const blockEnds = new Set<number>();
    producer.closeBlock = () => {
      blockEnds.add(stream.nextOffset % count);
      return closeBlock();
    };
    const records = Array.from({ length: count }, (_, index) => (index % 2 === 0 ? value : { value }));
    const appends = [];
    while (wal.lane.queuedBytes === 0) appends.push(wal.lane.appendMany(stream, records));
    await wal.flush();
    await wal.write();
    assert.equal((await Promise.all(appends)).at(-1), (appends.length - 1) * count);
    assert.deepEqual([...blockEnds], [0], 'blocks end only between groups');
  });
}
