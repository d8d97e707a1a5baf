/** Slot files that start small: how they grow, and what crashes, full disks and truncation leave of them. */
import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import { PAGE_BYTES, viewOf } from '../../src/base/bytes.ts';
import { SeededRandom } from '../../src/base/random.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { KIB, MIB } from '../../src/limits/limits.ts';
import { randomSurvival, survivingPages } from '../../src/testing/disk/power-loss.ts';
import { type DiskSnapshot, SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { limitGrowth, preallocate } from '../../src/wal/growing-file.ts';
import { readSlotHeader } from '../../src/wal/slot-format.ts';
import {
  DIRECTORY,
  NOTHING_FLUSHED,
  recover,
  recoveredText,
  slotPath,
  SteppedLane,
  STORE_ID,
} from '../support/stepped-lane.ts';

const geometry = { slots: 4, slotBytes: 128 * KIB };
const SMALL = { geometry, fileBytes: 2 * PAGE_BYTES };
const VALUE_BYTES = [10, 10, 9_000, 10, 30_000, 10, 50_000, 20_000, 10];

const newDisk = (direct = true) => new SimulatedDisk({ directories: [DIRECTORY], direct });
const sizeOf = (disk: SimulatedDisk, slot = 0) => disk.statSync(slotPath(slot))?.size ?? 0;
const headerOf = (disk: SimulatedDisk, slot = 0) => readSlotHeader(viewOf(disk.contentOf(slotPath(slot))));
const valueAt = (offset: number) => `${offset}`.padEnd(VALUE_BYTES[offset] ?? 20_000, 'v');

function write(lane: SteppedLane, acknowledged: () => void = () => undefined): void {
  for (const offset of VALUE_BYTES.keys()) {
    lane.batch(1, valueAt(offset));
    acknowledged();
    if (offset % 2 === 1) while (lane.writer.growAhead());
  }
}

async function recoveredCount(disk: SimulatedDisk): Promise<number> {
  const { recovered, ring } = await recover(disk, { geometry });
  const lines = recoveredText(ring, recovered).get(1) ?? [];
  assert.ok(lines.every((line, offset) => line === `${offset}:${valueAt(offset)}`));
  return lines.length;
}

/** The disk holds what was acknowledged, and keeps what is appended next through another power loss. */
async function assertResumes(disk: SimulatedDisk, acknowledged: number, random: SeededRandom): Promise<void> {
  const count = await recoveredCount(disk);
  assert.ok(count >= acknowledged, `${count} of ${acknowledged}`);
  const lane = await SteppedLane.open(disk, SMALL);
  lane.batch(1, valueAt(count));
  assert.equal(await recoveredCount(SimulatedDisk.afterPowerLoss(disk.snapshot(), randomSurvival(random))), count + 1);
}

before(loadChecksum);

for (const direct of [true, false]) {
  for (const compression of ['never', 'always'] as const) {
    test(`a kill or a power loss at any step of growth loses nothing: direct ${direct}, ${compression}`, async () => {
      const random = new SeededRandom(1);
      const disk = newDisk(direct);
      const lane = await SteppedLane.open(disk, { ...SMALL, compression });
      const steps: [DiskSnapshot, SimulatedDisk, number][] = [];
      let acknowledged = 0;
      disk.onStep = () => steps.push([disk.snapshot(), disk.copy(), acknowledged]);
      write(lane, () => (acknowledged += 1));
      assert.deepEqual([headerOf(disk).version, sizeOf(disk), headerOf(disk, 1).version], [2, geometry.slotBytes, 2]);
      for (const [snapshot, killed, count] of steps) {
        await assertResumes(killed, count, random);
        for (let loss = 0; loss < 4; loss += 1) {
          await assertResumes(SimulatedDisk.afterPowerLoss(snapshot, randomSurvival(random)), count, random);
        }
      }
    });
  }

  for (const [error, code] of [
    ['ENOSPC', 'ERR_MILLRACE_DISK_FULL'],
    ['EIO', 'ERR_MILLRACE_WRITE_FAILED'],
  ] as const) {
    test(`${error} at any step of growth stops the lane, and loses nothing: direct ${direct}`, async () => {
      const random = new SeededRandom(2);
      for (let failing = 0; ; failing += 1) {
        const disk = newDisk(direct);
        const lane = await SteppedLane.open(disk, SMALL);
        const calls: string[] = [];
        let acknowledged = 0;
        disk.onCall = ({ operation }) => (calls.push(operation) === failing + 1 ? { error } : undefined);
        let failure: unknown;
        try {
          write(lane, () => (acknowledged += 1));
        } catch (thrown) {
          failure = thrown;
        }
        if (calls.length <= failing) {
          assert.ok(failing > 20);
          return;
        }
        assert.equal((failure as { code?: string }).code, code);
        assert.throws(() => lane.writer.step(), { code });
        assert.throws(() => lane.writer.growAhead(), { code });
        const allowed = error === 'ENOSPC' && calls[failing] === 'write' ? 'truncate' : '';
        assert.ok(calls.slice(failing + 1).every((operation) => operation === allowed));
        await assertResumes(
          SimulatedDisk.afterPowerLoss(disk.snapshot(), randomSurvival(random)),
          acknowledged,
          random,
        );
        const hasGrowthFailed = (await recoveredCount(disk.copy())) === acknowledged;
        if (hasGrowthFailed) await assertResumes(disk.copy(), acknowledged, random);
      }
    });
  }
}

test('growth that fills the disk gives the room back', async () => {
  const disk = newDisk();
  const lane = await SteppedLane.open(disk, SMALL);
  disk.onCall = ({ operation }) => (operation === 'write' ? { bytes: 3 * PAGE_BYTES } : undefined);
  assert.throws(() => lane.batch(1, 'x'.repeat(50_000)), { code: 'ERR_MILLRACE_DISK_FULL' });
  assert.equal(sizeOf(disk), SMALL.fileBytes);
});

test('the size in a header is durable as soon as the file has grown', async () => {
  const disk = newDisk(false);
  const lane = await SteppedLane.open(disk, SMALL);
  lane.batch(1, 'x');
  assert.ok(lane.writer.growAhead());
  const nothingUnsynced = survivingPages(() => false);
  assert.equal(headerOf(SimulatedDisk.afterPowerLoss(disk.snapshot(), nothingUnsynced)).fileBytes, sizeOf(disk));
});

test('commits of a lane that has idle moments only overwrite', async () => {
  const disk = newDisk();
  const lane = await SteppedLane.open(disk, { geometry: { slots: 2, slotBytes: 32 * MIB } });
  for (let count = 1; count <= 40; count += 1) {
    const size = sizeOf(disk);
    lane.batch(1, 'x'.repeat(100_000));
    assert.equal(sizeOf(disk), size);
    while (lane.writer.growAhead());
    assert.ok(sizeOf(disk) <= 2 * count * 110_000 + MIB);
  }
  assert.equal(sizeOf(disk, 1), 256 * KIB);
});

test('a truncated file, or a changed size in its header, is corruption', async () => {
  const disk = newDisk();
  write(await SteppedLane.open(disk, SMALL));
  const whole = disk.contentOf(slotPath(1)).slice();
  disk.put(slotPath(1), whole.subarray(0, whole.length - PAGE_BYTES));
  await assert.rejects(recover(disk, { geometry }), { code: 'ERR_MILLRACE_WAL_CORRUPT', message: /F6/ });
  for (let byte = 48; byte < 64; byte += 1) {
    disk.put(slotPath(1), whole);
    disk.flipBit(slotPath(1), byte, 5);
    await assert.rejects(recover(disk, { geometry }), { code: 'ERR_MILLRACE_WAL_CORRUPT', message: /F3/ });
  }
  await SteppedLane.open(disk, { geometry, salvage: true });
  assert.equal(await recoveredCount(disk), VALUE_BYTES.length);
});

test('blocks behind the size in an outdated header are recovered, and preallocation keeps them', async () => {
  const disk = newDisk();
  const lane = await SteppedLane.open(disk, SMALL);
  const header = disk.contentOf(slotPath(1)).slice(0, PAGE_BYTES);
  write(lane);
  const content = disk.contentOf(slotPath(1)).slice();
  content.set(header);
  disk.put(slotPath(1), content);
  const { ring, recovered } = await recover(disk, { geometry });
  const place = { fileSystem: disk, directory: DIRECTORY, storeId: STORE_ID, lane: 0 };
  preallocate(place, { ring, geometry }, recovered.slotGenerations);
  for (let slot = 0; slot < geometry.slots; slot += 1) {
    assert.deepEqual([headerOf(disk, slot).fileBytes, sizeOf(disk, slot)], [geometry.slotBytes, geometry.slotBytes]);
  }
  assert.equal(await recoveredCount(disk), VALUE_BYTES.length);
});

test('preallocation does not write to files that have their full size', async () => {
  const disk = newDisk();
  await SteppedLane.open(disk, { geometry });
  const { ring, recovered } = await recover(disk, { geometry });
  disk.onStep = ({ operation, path }) => assert.fail(`${operation} of ${path}`);
  const place = { fileSystem: disk, directory: DIRECTORY, storeId: STORE_ID, lane: 0 };
  preallocate(place, { ring, geometry }, recovered.slotGenerations);
});

test('preallocation after a salvage that gave up the end of a slot generation fills the file', async () => {
  const disk = newDisk();
  const lane = await SteppedLane.open(disk, SMALL);
  lane.batch(1, 'kept');
  lane.batch(1, 'damaged');
  lane.seal();
  lane.batch(1, 'later');
  disk.flipBit(slotPath(0), 2 * PAGE_BYTES + 100, 0);
  const { ring, recovered } = await recover(disk, { geometry, salvage: true });
  const place = { fileSystem: disk, directory: DIRECTORY, storeId: STORE_ID, lane: 0 };
  preallocate(place, { ring, geometry }, recovered.slotGenerations);
  assert.equal(sizeOf(disk), geometry.slotBytes);
  assert.deepEqual((await recover(disk, { geometry, salvage: true })).recovered.report, recovered.report);
});

test('erasure leaves files at their size', async () => {
  const disk = newDisk();
  const lane = await SteppedLane.open(disk, SMALL);
  lane.batch(1, 'secret'.repeat(3_000));
  const { slotSequence, lastBlock } = lane.seal();
  const sizes = [sizeOf(disk), sizeOf(disk, 1)];
  const flushed = { slotSequence, blockSequence: lastBlock };
  for (const erased of [NOTHING_FLUSHED, flushed]) {
    const erasure = lane.writer.erase([{ lane: 0, storeId: STORE_ID, geometry, flushed: erased }]);
    while (erasure.next().done !== true);
    assert.equal(Buffer.from(disk.contentOf(slotPath(0))).includes('secret'), erased !== flushed);
  }
  assert.deepEqual([sizeOf(disk), sizeOf(disk, 1)], sizes);
});

test('with little room a producer seals slots early and waits, and only a larger block exceeds the limit', async () => {
  const disk = newDisk();
  const lane = await SteppedLane.open(disk, SMALL);
  limitGrowth({ ring: lane.ring, geometry }, 224 * KIB);
  lane.batch(1, 'x'.repeat(50_000));
  while (lane.append(1, 'x'.repeat(3_000))) {
    lane.producer.closeBlock();
    lane.drain();
    while (lane.writer.growAhead());
  }
  assert.deepEqual(
    [0, 1, 2, 3].map((slot) => sizeOf(disk, slot)),
    [56 * KIB, 32 * KIB, 32 * KIB, 32 * KIB],
  );
  limitGrowth({ ring: lane.ring, geometry }, Infinity);
  for (const slot of lane.sealed) lane.release(slot);
  for (let count = 0; count < 20; count += 1) lane.batch(1, 'x'.repeat(3_000));
  assert.equal(lane.sealed.length, geometry.slots);
});
