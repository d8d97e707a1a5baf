import assert from 'node:assert/strict';
import { before, describe, it } from 'node:test';
import * as fc from 'fast-check';
import { PAGE_BYTES } from '../../src/base/bytes.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { RecordBatch } from '../../src/record/record-batch.ts';
import { slotBase } from '../../src/ring/geometry.ts';
import { LogPositions } from '../../src/ring/log-positions.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { DIRECTORY, SMALL_RING, SteppedLane } from '../support/stepped-lane.ts';

before(loadChecksum);

describe('log positions', () => {
  const { slots, slotBytes } = SMALL_RING;
  const ends = fc.array(fc.integer({ min: 2, max: slotBytes / PAGE_BYTES }).map((pages) => pages * PAGE_BYTES));

  it('count the bytes used, order the bytes of the ring and lead back to them, recovered ones too', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: slots, max: 2 ** 45 }), ends, (first, lengths) => {
        const positions = new LogPositions(SMALL_RING, first);
        for (const length of lengths) positions.endSlotGeneration(length);
        const current = first + lengths.length;
        const used = lengths.reduce((sum, length) => sum + length, 0);
        assert.equal(positions.of(current, 0), used);
        let previous = -Infinity;
        for (let slotGeneration = current - slots; slotGeneration <= current; slotGeneration += 1) {
          for (const at of [PAGE_BYTES, (lengths[slotGeneration - first] ?? slotBytes) - 1]) {
            const log = positions.of(slotGeneration, at);
            assert.ok(log > previous);
            assert.equal(positions.slotOf(log), slotGeneration);
            assert.equal(positions.inRing(log), slotBase(SMALL_RING, slotGeneration) + at);
            previous = log;
          }
        }
      }),
    );
  });

  it('do not exist for a slot generation that has not begun', () => {
    assert.throws(() => new LogPositions(SMALL_RING, 4).of(5, 0), /before it begins/);
  });

  for (const power of [27, 32, 40]) {
    it(`find every unflushed record of a lane that has had 2^${power} slot generations`, async () => {
      const flushed = { slotSequence: 2 ** power, blockSequence: 2 ** power };
      const lane = await SteppedLane.open(new SimulatedDisk({ directories: [DIRECTORY] }), { flushed });
      const values = Array.from({ length: 12 }, (_, index) => 'v'.repeat(3 + 4 * index));
      for (const [index, value] of values.entries()) {
        lane.append(1 + (index % 2), value);
        if (index === 5) lane.seal();
      }
      lane.producer.closeBlock();
      lane.drain();
      for (const streamId of [1, 2]) {
        const frames = lane.memtable.read(streamId, 0, lane.durableEnd, Infinity)!;
        const batch = RecordBatch.decode(frames, { name: 'the ring', baseOffset: 0 }, 0, Infinity);
        assert.deepEqual(
          [...batch].map(({ value }) => String(value)),
          values.filter((_, index) => index % 2 === streamId - 1),
        );
      }
    });
  }
});
