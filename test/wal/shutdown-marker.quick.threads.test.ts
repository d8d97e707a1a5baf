import assert from 'node:assert/strict';
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { NodeFileSystem } from '../../src/base/node-file-system.ts';
import { loadChecksum, xxh64 } from '../../src/codec/checksum.ts';
import { open } from '../../src/index.ts';
import { survivingPages } from '../../src/testing/disk/power-loss.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import {
  CLEAN_VERSION,
  shutdownMarkerName,
  readShutdownMarker,
  takeShutdownMarker,
  writeShutdownMarker,
} from '../../src/wal/shutdown-marker.ts';
import type { LanePlace } from '../../src/wal/slot-files.ts';
import { FormatPage } from '../support/format-page.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const fileSystem = new NodeFileSystem();
const storeId = new Uint8Array(16).fill(7);
const start = { slotSequence: 12, blockSequence: 90 };
const flushed = { slotSequence: 11, blockSequence: 89 };

before(loadChecksum);

function placeIn(directory: string): LanePlace {
  return { fileSystem, directory, storeId, lane: 0 };
}

async function withTemporaryDirectory(use: (directory: string) => void | Promise<void>): Promise<void> {
  const directory = temporaryDirectory();
  try {
    await use(directory.path);
  } finally {
    directory.remove();
  }
}

test('a marker is taken once, and tells where the lane goes on', async () =>
  withTemporaryDirectory(async (directory) => {
    const place = placeIn(directory);
    await writeShutdownMarker(place, { start, flushed });
    assert.deepEqual((await takeShutdownMarker(place, flushed))?.start, start);
    assert.equal(await takeShutdownMarker(place, flushed), undefined);
  }));

test('a marker of another store, lane or time is taken away and not believed', async () =>
  withTemporaryDirectory(async (directory) => {
    const place = placeIn(directory);
    const write = async (): Promise<void> => {
      await writeShutdownMarker(place, { start, flushed });
    };
    await write();
    assert.equal(await takeShutdownMarker({ ...place, storeId: new Uint8Array(16) }, flushed), undefined);
    await write();
    const later = { slotSequence: 12, blockSequence: 95 };
    assert.equal(await takeShutdownMarker(place, later), undefined);
    assert.equal(existsSync(join(directory, shutdownMarkerName(0))), false);
  }));

test('a marker that does not go on with the block after the flushed one is not believed', async () =>
  withTemporaryDirectory(async (directory) => {
    const place = placeIn(directory);
    for (const blockSequence of [89, 91, 2 ** 60]) {
      await writeShutdownMarker(place, { start: { ...start, blockSequence }, flushed });
      assert.equal(await takeShutdownMarker(place, flushed), undefined, `block ${blockSequence}`);
    }
  }));

test('a marker with any bit flipped, or cut at any length, is not believed', async () =>
  withTemporaryDirectory(async (directory) => {
    const place = placeIn(directory);
    const path = join(directory, shutdownMarkerName(0));
    await writeShutdownMarker(place, { start, flushed });
    const whole = readFileSync(path);
    for (let bit = 0; bit < whole.length * 8; bit += 1) {
      const corrupted = Buffer.from(whole);
      corrupted[bit >>> 3] = (corrupted[bit >>> 3] as number) ^ (1 << (bit & 7));
      writeFileSync(path, corrupted);
      assert.equal(await takeShutdownMarker(place, flushed), undefined, `bit ${bit}`);
    }
    for (let length = 0; length < whole.length; length += 1) {
      writeFileSync(path, whole.subarray(0, length));
      assert.equal(await takeShutdownMarker(place, flushed), undefined, `length ${length}`);
    }
  }));

test('a marker that was taken stays away after a power loss, and one that was written stays', async () => {
  const disk = new SimulatedDisk({ directories: ['lane'] });
  const cutPower = (live: SimulatedDisk): SimulatedDisk =>
    SimulatedDisk.afterPowerLoss(live.snapshot(), { ...survivingPages(() => true), name: () => false });
  const laneOn = (fileSystem: SimulatedDisk): LanePlace => ({ ...placeIn('lane'), fileSystem });
  await writeShutdownMarker(laneOn(disk), { start, flushed });
  const written = cutPower(disk);
  assert.deepEqual((await takeShutdownMarker(laneOn(written), flushed))?.start, start);
  assert.equal(readShutdownMarker(laneOn(cutPower(written)), flushed), undefined);
});

test('the page of the WAL format names every field of a marker, where it is written', async () =>
  withTemporaryDirectory(async (directory) => {
    await writeShutdownMarker({ ...placeIn(directory), lane: 3 }, { start, flushed });
    const bytes = readFileSync(join(directory, shutdownMarkerName(3)));
    const page = new FormatPage(readFileSync(new URL('../../docs/internals/formats/wal.md', import.meta.url), 'utf8'));
    const rows = page.rows('Shutdown marker');
    const valueAt = (at: number, length: number): unknown => {
      if (length === 16) return bytes.subarray(at, at + length);
      return length === 8 ? bytes.readBigUInt64LE(at) : bytes.readUIntLE(at, length);
    };
    const written = Object.fromEntries(rows.map(({ name, at, bytes: length }) => [name, valueAt(at, length)]));
    assert.deepEqual(written, {
      magic: Buffer.from('MRCL').readUInt32LE(),
      version: CLEAN_VERSION,
      lane: 3,
      'store id': Buffer.from(storeId),
      'next slot sequence': BigInt(start.slotSequence + 1),
      'next block sequence': BigInt(start.blockSequence + 1),
      'flushed slot sequence': BigInt(flushed.slotSequence + 1),
      'flushed block sequence': BigInt(flushed.blockSequence + 1),
      checksum: xxh64(bytes.subarray(0, 56)),
    });
    assert.equal(page.table('Shutdown marker').end, bytes.length);
  }));

test('closing leaves a marker, opening takes it, and what is appended then survives without another close', async () =>
  withTemporaryDirectory(async (directory) => {
    const options = { wal: { slots: 2, slotBytes: 65_536 } };
    const live = join(directory, 'live');
    const crashed = join(directory, 'crashed');
    const marker = join(live, 'wal', shutdownMarkerName(0));
    const first = await open({ dir: live, ...options });
    await (await first.stream('s')).append('before');
    await first.close();
    assert.equal(existsSync(marker), true);

    const second = await open({ dir: live, ...options });
    assert.equal(existsSync(marker), false);
    assert.equal(await (await second.stream('s')).append('after'), 1);
    // What a kill right now would leave behind.
    cpSync(live, crashed, { recursive: true });
    await second.close();

    const third = await open({ dir: crashed, ...options });
    assert.equal((await (await third.stream('s')).get(1))?.value?.toString(), 'after');
    await third.close();
  }));
