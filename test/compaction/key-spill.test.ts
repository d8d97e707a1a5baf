/** More keys than the index holds: they are spilled, and whatever happens to the spill, the result is the same. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import type { KeyHash } from '../../src/compaction/rewrite/key-index.ts';
import type { DiskCall, DiskFault } from '../../src/testing/disk/calls.ts';
import type { Survival } from '../../src/testing/disk/power-loss.ts';
import { type DiskSnapshot, SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { latestOf, World, type WrittenRecord } from './world.ts';

const DIRECTORY = '/spill';
const RECORDS = 4_000;

/** Some keys are long enough to be held as digests. */
function records(): WrittenRecord[] {
  const random = new SeededRandom(3);
  return Array.from({ length: RECORDS }, (_, index) => {
    const number = random.below(RECORDS / 2);
    return { key: `${number}`.padEnd(number % 80, '.'), value: `${index}` };
  });
}

/** Checks the result, and returns how often the keys were hashed, which is once for each pass. */
async function passesOn(disk: SimulatedDisk, hash: KeyHash = spread): Promise<number> {
  const world = await World.open();
  let hashed = 0;
  const keyHash: KeyHash = (key) => {
    hashed += 1;
    return hash(key);
  };
  world.environment = { fileSystem: disk, keyIndexLimits: { keys: 128, bytes: 4_096 }, keyHash };
  const streamId = await world.stream('table', { cleanup: 'compact' });
  await world.append({ streamId, records: records(), frameRecords: 500 });
  const before = await world.read(streamId);
  await world.agent({}, { spillDirectory: DIRECTORY }).compact({ force: true });
  assert.deepEqual(await world.read(streamId), latestOf(before));
  assert.deepEqual([disk.listSync(DIRECTORY), disk.openHandles], [[], 0]);
  return hashed / RECORDS;
}

/** FNV-1a. */
function spread(key: Uint8Array): number {
  let hash = 0x811c9dc5;
  for (const byte of key) hash = Math.imul(hash ^ byte, 0x01000193) >>> 0;
  return hash;
}

function newDisk(): SimulatedDisk {
  return new SimulatedDisk({ directories: [DIRECTORY] });
}

/** A disk on which call number `nth` of an operation fails. */
function failing(operation: DiskCall['operation'], nth: number, fault: DiskFault): SimulatedDisk {
  const disk = newDisk();
  let calls = 0;
  disk.onCall = (call) => (call.operation === operation && (calls += 1) === nth ? fault : undefined);
  return disk;
}

suite('keys that do not fit in memory', () => {
  test('take one pass over the records', async () => {
    assert.equal(await passesOn(newDisk()), 1);
  });

  test('take one pass also when a partition does not fit', async () => {
    assert.equal(await passesOn(newDisk(), (key) => (0x8000_0000 | (spread(key) >>> 8)) >>> 0), 1);
  });

  test('are written only to a file that has no name, even after a power loss', async () => {
    const disk = newDisk();
    let writing: DiskSnapshot | undefined;
    disk.onStep = ({ operation }) => {
      if (operation === 'write') writing ??= disk.snapshot();
    };
    assert.equal(await passesOn(disk), 1);
    assert.ok(writing !== undefined);
    const onlyCreation: Survival = { page: () => 0, size: () => 0, name: (_, index) => index === 0 };
    assert.deepEqual(SimulatedDisk.afterPowerLoss(writing, onlyCreation).listSync(DIRECTORY), []);
  });

  const faults: readonly [string, DiskCall['operation'], number, DiskFault][] = [
    ['no file can be created', 'create', 1, { error: 'EROFS' }],
    ['an open file cannot be removed', 'remove', 1, { error: 'EPERM' }],
    ['the disk fills up', 'write', 100, { error: 'ENOSPC' }],
    ['a write is short', 'write', 100, { bytes: 10 }],
    ['a read fails', 'read', 100, { error: 'EIO' }],
  ];
  for (const [name, operation, nth, fault] of faults) {
    test(`take more passes when ${name}`, async () => {
      assert.ok((await passesOn(failing(operation, nth, fault))) > 1);
    });
  }

  test('take more passes when the spill is corrupt', async () => {
    const disk = newDisk();
    const openSync = disk.openSync.bind(disk);
    disk.openSync = (path, mode) => {
      const file = openSync(path, mode);
      const readSync = file.readSync.bind(file);
      file.readSync = (target, ...rest) => {
        const count = readSync(target, ...rest);
        target[20] = (target[20] as number) ^ 1;
        return count;
      };
      return file;
    };
    assert.ok((await passesOn(disk)) > 1);
  });
});
