/** Erasure step by step. `deletion/wal/wal-erasure.threads.test.ts` tests when a store asks for it. */
import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import { loadChecksum } from '../../src/codec/checksum.ts';
import type { LaneStart } from '../../src/ring/producer.ts';
import { survivingPages } from '../../src/testing/disk/power-loss.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { findBlocks } from '../../src/wal/scan.ts';
import { WalWriter } from '../../src/wal/writer.ts';
import {
  DIRECTORY,
  NOTHING_FLUSHED,
  pagesOf,
  slotPath,
  SMALL_RING,
  SteppedLane,
  STORE_ID,
} from '../support/stepped-lane.ts';

const IDENTITY = { lane: 0, storeId: STORE_ID };

const newDisk = () => new SimulatedDisk({ directories: [DIRECTORY] });

function erase(writer: WalWriter, flushed: LaneStart): void {
  const steps = writer.erase([{ ...IDENTITY, geometry: SMALL_RING, flushed }]);
  while (steps.next().done !== true);
}

function flush(lane: SteppedLane): LaneStart {
  const slot = lane.seal();
  lane.release(slot);
  return { slotSequence: slot.slotSequence, blockSequence: slot.lastBlock };
}

/** Blocks with records in the first file, after a power loss that drops all that is not synced. */
function blocksLeft(disk: SimulatedDisk): number {
  const after = SimulatedDisk.afterPowerLoss(
    disk.snapshot(),
    survivingPages(() => false),
  );
  return findBlocks(after.contentOf(slotPath(0)), IDENTITY).filter(({ payloadBytes }) => payloadBytes > 0).length;
}

before(loadChecksum);

test('erasure of a lane that the writer does not serve survives a power loss', async () => {
  const disk = newDisk();
  const lane = await SteppedLane.open(disk);
  lane.batch(1, 'a', 'b', 'c');
  const flushed = flush(lane);
  lane.writer.close();
  assert.equal(blocksLeft(disk), 3);
  erase(new WalWriter({ fileSystem: disk, directory: DIRECTORY }), flushed);
  assert.equal(blocksLeft(disk), 0);
});

test('erasure overwrites what it cannot read', async () => {
  const disk = newDisk();
  const lane = await SteppedLane.open(disk);
  lane.batch(1, 'a', 'b', 'c');
  disk.onCall = ({ operation }) => (operation === 'read' ? { error: 'EIO' } : undefined);
  erase(lane.writer, flush(lane));
  assert.equal(blocksLeft(disk), 0);
});

test('erasure removes what was written after an earlier erasure', async () => {
  const disk = newDisk();
  const lane = await SteppedLane.open(disk);
  erase(lane.writer, NOTHING_FLUSHED);
  lane.batch(1, 'a', 'b', 'c');
  erase(lane.writer, flush(lane));
  assert.equal(blocksLeft(disk), 0);
});

test('erasure removes compressed blocks that an earlier erasure had to leave', async () => {
  const disk = newDisk();
  const lane = await SteppedLane.open(disk, { compression: 'always' });
  for (const letter of 'abc') lane.batch(1, pagesOf(3, letter));
  erase(lane.writer, NOTHING_FLUSHED);
  assert.equal(blocksLeft(disk), 3);
  erase(lane.writer, flush(lane));
  assert.equal(blocksLeft(disk), 0);
});
