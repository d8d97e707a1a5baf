/** Recovery and salvage of compressed writes that are torn, corrupt or malformed. */
import assert from 'node:assert/strict';
import { before, describe, it } from 'node:test';
import * as fc from 'fast-check';
import { PAGE_BYTES, viewOf } from '../../src/base/bytes.ts';
import { SeededRandom } from '../../src/base/random.ts';
import { loadChecksum, xxh64 } from '../../src/codec/checksum.ts';
import { isMillraceError } from '../../src/errors/millrace-error.ts';
import { BLOCK_HEADER_BYTES, BLOCK_HOME, blockSeed, sealBlock } from '../../src/ring/block-format.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { findBlocks } from '../../src/wal/scan.ts';
import { flushedChunks } from '../support/stepped-flush.ts';
import {
  DIRECTORY,
  type LaneSettings,
  pagesOf,
  recover,
  recoveredText,
  slotPath,
  SMALL_RING,
  SteppedLane,
  STORE_ID,
} from '../support/stepped-lane.ts';
import { coded } from '../support/test-store.ts';

const SECTOR_BYTES = 512;
const PATH = slotPath(0);
/** Each takes three pages of its slot, and several sectors of one page in the file. */
const VALUES = [0, 1, 2, 3].map((seed) =>
  Buffer.from(new SeededRandom(seed).bytes(500)).toString('hex').padEnd(9_000, 'v'),
);
const LINES = VALUES.map((value, offset) => `${offset}:${value}`);

/** A slot whose first three blocks are one write; the fourth follows with `later`. */
async function written(later: boolean): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk({ directories: [DIRECTORY] });
  const lane = await SteppedLane.open(disk, { compression: 'always' });
  lane.batch(1, ...VALUES.slice(0, 3));
  if (later) lane.batch(1, ...VALUES.slice(3));
  return disk;
}

async function linesOf(disk: SimulatedDisk, settings: Partial<LaneSettings> = {}): Promise<string[]> {
  const { ring, recovered } = await recover(disk, settings);
  return recoveredText(ring, recovered).get(1) ?? [];
}

/** Changes the block in a page of the file, and gives it a valid checksum. */
function forge(disk: SimulatedDisk, page: number, change: (block: DataView) => void): void {
  const block = disk.contentOf(PATH).subarray(page * PAGE_BYTES);
  const view = viewOf(block);
  change(view);
  const seed = blockSeed(0, page * PAGE_BYTES);
  sealBlock(view, 0, view.getUint32(56, true), (from, to) => xxh64(block.subarray(from, to), seed));
}

before(loadChecksum);

describe('a compressed write', () => {
  it('packs its blocks from its start, and the next write begins at its own place', async () => {
    const blocks = findBlocks((await written(true)).contentOf(PATH), { lane: 0, storeId: STORE_ID });
    assert.deepEqual(
      blocks.map(({ stored, position, writeStart }) => [stored?.position, position, writeStart]),
      [
        [1, 1, 1],
        [2, 4, 1],
        [3, 7, 1],
        [10, 10, 10],
      ].map((pages) => pages.map((page) => page * PAGE_BYTES)),
    );
  });

  it('leaves a prefix of whole blocks whichever sectors are lost, and the rest never returns', async () => {
    const whole = await written(false);
    await fc.assert(
      fc.property(fc.uniqueArray(fc.integer({ min: 8, max: 31 }), { maxLength: 8 }), async (lost) => {
        const disk = whole.copy();
        const content = disk.contentOf(PATH);
        let intact = 3;
        for (const sector of lost) {
          const bytes = content.subarray(sector * SECTOR_BYTES, (sector + 1) * SECTOR_BYTES);
          if (bytes.some((byte) => byte !== 0)) intact = Math.min(intact, (sector >> 3) - 1);
          bytes.fill(0);
        }
        assert.deepEqual(await linesOf(disk), LINES.slice(0, intact));
        const next = pagesOf(3, 'n');
        (await SteppedLane.open(disk, { compression: 'always' })).batch(1, next);
        assert.deepEqual(await linesOf(disk), [...LINES.slice(0, intact), `${intact}:${next}`]);
      }),
      { numRuns: 80 },
    );
  });

  it('is an error when a later write found it durable, whichever field or piece is corrupt', async () => {
    const whole = await written(true);
    for (const page of [1, 2, 3]) {
      for (const byte of [0, 12, 32, 48, 52, 56, 61, 64, 68, 72, 80, 900]) {
        const disk = whole.copy();
        disk.flipBit(PATH, page * PAGE_BYTES + byte, 0);
        await assert.rejects(recover(disk), coded('ERR_MILLRACE_WAL_CORRUPT', PATH, `block ${page - 1} `, 'B3'));
      }
    }
  });

  it('is an error when it is corrupt and the next generation has begun', async () => {
    const disk = await written(false);
    (await SteppedLane.open(disk, { compression: 'always' })).batch(1, ...VALUES.slice(3));
    for (const page of [1, 2, 3]) {
      const copy = disk.copy();
      copy.flipBit(PATH, page * PAGE_BYTES + 100, 0);
      await assert.rejects(recover(copy), coded('ERR_MILLRACE_WAL_CORRUPT', PATH));
    }
  });
});

describe('a salvage of compressed blocks', () => {
  for (const rebuilds of [false, true]) {
    it(`keeps every intact record, and again after ${rebuilds ? 'the file is rebuilt' : 'reopening'}`, async () => {
      const whole = await written(true);
      for (let corrupt = 0; corrupt < 8; corrupt += 1) {
        const disk = whole.copy();
        const isLost = (block: number): boolean => (corrupt & (1 << block)) !== 0;
        for (const block of [0, 1, 2].filter(isLost)) disk.flipBit(PATH, (block + 1) * PAGE_BYTES + 100, 0);
        if (rebuilds) disk.flipBit(PATH, 0, 0);
        const kept = LINES.filter((_, block) => !isLost(block));
        const lane = await SteppedLane.open(disk, { salvage: true, compression: 'always' });
        assert.deepEqual(lane.recovered.unusableFiles, rebuilds ? [0] : []);
        assert.deepEqual(recoveredText(lane.ring, lane.recovered).get(1), kept);
        const chunks = await flushedChunks({
          ring: lane.ring,
          geometry: SMALL_RING,
          slots: lane.recovered.slotGenerations,
        });
        assert.deepEqual(
          chunks.get(1)?.map(({ header }) => [header.offsetSpan, header.recordCount]),
          [[4, kept.length]],
        );

        lane.batch(1, pagesOf(3, 'n'));
        assert.deepEqual(await linesOf(disk, { salvage: true }), [...kept, `4:${pagesOf(3, 'n')}`]);
        assert.deepEqual((await recover(disk, { salvage: true })).recovered.report.lost, lane.recovered.report.lost);
        if (corrupt === 0) assert.equal((await linesOf(disk)).length, 5);
        else await assert.rejects(recover(disk), coded('ERR_MILLRACE_WAL_CORRUPT'));
      }
    });
  }
});

describe('a malformed compressed block with a valid checksum', () => {
  const PIECE = BLOCK_HEADER_BYTES;
  const CHANGES: readonly (readonly [name: string, at: number, change: (value: number) => number])[] = [
    ['a home in front of it', BLOCK_HOME, () => PAGE_BYTES],
    ['a home inside a page', BLOCK_HOME, (home) => home + 8],
    ['the home of another block', BLOCK_HOME, (home) => home + 3 * PAGE_BYTES],
    ['a home that ends behind the slot', BLOCK_HOME, () => SMALL_RING.slotBytes - PAGE_BYTES],
    ['no payload', 52, () => 0],
    ['bytes behind its last piece', 52, (bytes) => bytes + 8],
    ['a piece of 4 GiB', PIECE, () => 2 ** 32 - 8],
    ['a piece of unaligned size', PIECE, (bytes) => bytes + 1],
    ['a piece that yields fewer bytes than it claims', PIECE, (bytes) => bytes + 8],
    ['a piece that yields more bytes than it claims', PIECE, (bytes) => bytes - 8],
    ['an empty piece', PIECE + 4, () => 0],
    ['a piece that ends behind the payload', PIECE + 4, (bytes) => bytes + 64],
    ['a piece that is not LZ4', PIECE + 16, () => 0xffff_ff0f],
    ['a frame of another length', PIECE + 17, (bytes) => bytes + 8],
  ];

  for (const [name, at, change] of CHANGES) {
    it(`is refused for ${name}`, async () => {
      const disk = await written(true);
      forge(disk, 2, (block) => block.setUint32(at, change(block.getUint32(at, true)), true));
      await assert.rejects(recover(disk), coded('ERR_MILLRACE_WAL_CORRUPT', PATH));
    });
  }

  it('is refused as too new for version 5, unless its generation is flushed', async () => {
    const disk = await written(true);
    forge(disk, 2, (block) => block.setUint16(12, 5, true));
    await assert.rejects(recover(disk), coded('ERR_MILLRACE_FORMAT_TOO_NEW', PATH));
    assert.deepEqual(await linesOf(disk, { flushed: { slotSequence: 0, blockSequence: 3 } }), []);
  });

  it('never gives a salvage other records than were written, whatever home it claims', async () => {
    const whole = await written(true);
    for (const page of [1, 2, 3]) {
      for (let home = 0; home <= 16; home += 1) {
        const disk = whole.copy();
        forge(disk, page, (block) => block.setUint32(BLOCK_HOME, home * PAGE_BYTES, true));
        const outcome = await linesOf(disk, { salvage: true }).catch((error: unknown) => error);
        if (!Array.isArray(outcome)) assert.ok(isMillraceError(outcome), `${page} at ${home}: ${String(outcome)}`);
        else
          assert.ok(
            outcome.every((line: string) => LINES.includes(line)),
            `${page} at ${home}`,
          );
      }
    }
  });
});
