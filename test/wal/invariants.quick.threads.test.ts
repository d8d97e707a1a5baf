/** A ring whose bytes contradict its counters stops the WAL writer before it touches a file. */
import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import { PAGE_BYTES, viewOf } from '../../src/base/bytes.ts';
import { loadChecksum, xxh64 } from '../../src/codec/checksum.ts';
import { readBlockHeader, writeBlockHeader } from '../../src/ring/block-format.ts';
import { FIRST_BLOCK_POSITION, slotBase } from '../../src/ring/geometry.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { SlotEraser } from '../../src/wal/eraser.ts';
import { GrowingFile } from '../../src/wal/growing-file.ts';
import { readSlotHeader, writeSlotHeader } from '../../src/wal/slot-format.ts';
import { DIRECTORY, NOTHING_FLUSHED, slotPath, SMALL_RING, SteppedLane, STORE_ID } from '../support/stepped-lane.ts';

const FIRST_BLOCK = slotBase(SMALL_RING, 0) + FIRST_BLOCK_POSITION;

const newDisk = () => new SimulatedDisk({ directories: [DIRECTORY] });

function assertStops(disk: SimulatedDisk, work: () => unknown, message: RegExp): void {
  const calls: string[] = [];
  disk.onCall = ({ operation }) => void calls.push(operation);
  assert.throws(work, { name: 'AssertionError', message });
  assert.ok(!calls.includes('write'));
}

before(loadChecksum);

for (const field of ['blockSequence', 'slotSequence', 'position'] as const) {
  for (const compression of ['never', 'always'] as const) {
    test(`a block with the wrong ${field} is neither written nor acknowledged, compression ${compression}`, async () => {
      const disk = newDisk();
      const lane = await SteppedLane.open(disk, { compression });
      lane.block(1, 'value');
      const { view, words } = lane.producer;
      const header = readBlockHeader(view, FIRST_BLOCK);
      writeBlockHeader(view, FIRST_BLOCK, { ...header, [field]: header[field] + 1 });
      assertStops(disk, () => lane.drain(), compression === 'never' ? /without gaps/ : /passed on in order/);
      assert.equal(words.durableBlocks(0), 0);
    });
  }
}

test('a block of an earlier slot generation is not written again when the count of closed blocks runs ahead', async () => {
  const disk = newDisk();
  const lane = await SteppedLane.open(disk);
  for (let slotGeneration = 0; slotGeneration < SMALL_RING.slots; slotGeneration += 1) {
    lane.batch(1, 'value');
    lane.release(lane.seal());
  }
  lane.producer.words.publishClosed(lane.producer.blockSequence + 1);
  assertStops(disk, () => lane.writer.step(), /without gaps/);
});

test('no invariant breaks where the shared counters of blocks wrap around', async () => {
  const blockSequence = 2 ** 32 - 3;
  const lane = await SteppedLane.open(newDisk(), {
    flushed: { slotSequence: 2 ** 14 - 2, blockSequence: blockSequence - 1 },
    compression: 'always',
  });
  for (let slotGeneration = 0; slotGeneration < 4; slotGeneration += 1) {
    lane.batch(1, 'x'.repeat(9_000), 'value');
    lane.release(lane.seal());
  }
  assert.equal(lane.producer.words.durableBlocks(blockSequence), blockSequence + 8);
});

test('a file neither shrinks, outgrows its slot, ends inside a page, nor grows under a changed header', async () => {
  const disk = newDisk();
  const fileBytes = 4 * PAGE_BYTES;
  const { ring } = await SteppedLane.open(disk, { fileBytes });
  const file = new GrowingFile(disk, slotPath(0), { ring, geometry: SMALL_RING }, 0);
  for (const bytes of [fileBytes - PAGE_BYTES, fileBytes, SMALL_RING.slotBytes + PAGE_BYTES]) {
    assertStops(disk, () => file.grow(bytes), /grows within its slot/);
  }
  assertStops(disk, () => file.grow(fileBytes + 512), /whole pages/);
  const page = viewOf(new Uint8Array(ring, slotBase(SMALL_RING, 0), PAGE_BYTES));
  writeSlotHeader(page, { ...readSlotHeader(page), fileBytes: 2 * PAGE_BYTES }, xxh64);
  assertStops(disk, () => file.grow(2 * fileBytes), /only growth changes the header/);
});

test('erasure stops short of blocks that recovery needs, even when they are listed out of order', async () => {
  const disk = newDisk();
  await SteppedLane.open(disk);
  const file = disk.openSync(slotPath(0), { access: 'write' });
  const needed = [5, 2].map((page) => ({ from: page * PAGE_BYTES, to: (page + 1) * PAGE_BYTES }));
  const eraser = new SlotEraser(disk, DIRECTORY, () => ({
    handleOf: () => ({ file, mode: 'buffered' }),
    needed: () => needed,
  }));
  const lane = { lane: 0, storeId: STORE_ID, geometry: SMALL_RING, flushed: NOTHING_FLUSHED, rewrites: true };
  assertStops(disk, () => eraser.erase([lane]).next(), /leaves what recovery needs/);
});
