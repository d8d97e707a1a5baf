/** Whatever a lane holds, recovery and the flush give the same frames as the producer wrote. */
import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import * as fc from 'fast-check';
import { PAGE_BYTES } from '../../src/base/bytes.ts';
import { SeededRandom } from '../../src/base/random.ts';
import { loadChecksum, xxh64, xxh64Parts } from '../../src/codec/checksum.ts';
import { groupFrames } from '../../src/flush/slot-frames.ts';
import { KIB } from '../../src/limits/limits.ts';
import { readFrameHeader } from '../../src/record/frame-reader.ts';
import { TRACKING_ENTRY } from '../../src/record/tracking-format.ts';
import type { SealedSlot } from '../../src/ring/producer.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { compressionStats } from '../../src/wal/compression-state.ts';
import { anyShare } from '../support/any-share.ts';
import { shortOrLong } from '../support/length.ts';
import { flushedChunks } from '../support/stepped-flush.ts';
import { DIRECTORY, recover, SteppedLane } from '../support/stepped-lane.ts';

const geometry = { slots: 4, slotBytes: 512 * KIB };
const NOISE = new SeededRandom(1).bytes(300 * KIB);

const streamId = fc.oneof(fc.integer({ min: 1, max: 2 }), fc.integer({ min: 1, max: 60 }));
const append = fc.record({
  do: fc.constant('append' as const),
  streamId,
  /** Of streams, which take turns. */
  width: fc.constantFrom(1, 1, 2, 3),
  size: fc.constantFrom([1, 0], [40, 30], [30, 1_000], [8, 9_000], [1, 65_400], [1, 290_000]),
  noise: fc.constantFrom(0, 0, 0.5, 0.87, 1),
});
const other = fc.record({
  do: fc.constantFrom(...(['close', 'close', 'write', 'seal', 'track', 'truncate', 'crowd'] as const)),
  streamId,
  share: anyShare(),
});
const step = fc.oneof(append, other);
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;

function take(lane: SteppedLane, move: Step): void {
  const { nextOffset } = lane.stream(move.streamId);
  if (move.do === 'append') {
    const [count, bytes] = move.size;
    for (let index = 0; index < count; index += 1) {
      const value = Buffer.alloc(bytes, `${nextOffset + index},`);
      value.set(NOISE.subarray(0, Math.floor(bytes * move.noise)).map((byte) => byte * (2 * index + 1) + nextOffset));
      lane.append(move.streamId + (index % move.width), value);
    }
  } else if (move.do === 'close') lane.producer.closeBlock();
  else if (move.do === 'write') lane.write();
  else if (move.do === 'seal') lane.producer.sealSlot();
  else if (move.do === 'truncate') lane.appendTruncation(move.streamId, Math.floor(move.share * nextOffset));
  else if (move.do === 'crowd') crowd(lane, Math.floor(move.share * 4));
  else lane.appendTracking(move.streamId, { type: TRACKING_ENTRY.offset, reference: 'a', offset: nextOffset });
}

/** Leaves so many pages of the current area, as a ring of over 1 GiB has small ones. Zeros read as empty blocks. */
function crowd(lane: SteppedLane, pages: number): void {
  const area = lane.areas.of(lane.producer.slotSequence);
  if (area === undefined || area.end === area.start) return;
  const end = Math.max(area.end, area.limit - pages * PAGE_BYTES);
  new Uint8Array(lane.ring).fill(0, area.end, end);
  lane.areas.extend(area, end);
}

/** By stream, the checksum of each frame. */
function framesOf(ring: SharedArrayBuffer, slots: readonly SealedSlot[]): [number, bigint[]][] {
  const view = new DataView(ring);
  const hash = (at: number): bigint => xxh64(new Uint8Array(ring, at, readFrameHeader(view, at).frameBytes));
  return [...groupFrames(view, geometry, slots)].map(({ streamId, positions }) => [streamId, positions.map(hash)]);
}

/** What a segment holds, however it is split into chunks. */
async function segmentOf(ring: SharedArrayBuffer, slots: readonly SealedSlot[]): Promise<unknown[]> {
  return [...(await flushedChunks({ ring, geometry, slots }))].map(([streamId, chunks]) => ({
    streamId,
    frames: xxh64Parts(chunks.map(({ body }) => body)),
    tracking: xxh64Parts(chunks.map(({ trailer }) => trailer)),
    records: chunks.reduce((sum, { header }) => sum + header.recordCount, 0),
    epoch: chunks.at(-1)?.header.epoch,
  }));
}

before(loadChecksum);

test('compressed blocks bring back every frame of every stream in order, and flush to the same records', async () => {
  let [compressed, all] = [0, 0];
  await fc.assert(
    fc.property(fc.array(step, { minLength: 5, maxLength: 50 }), async (steps) => {
      const disk = new SimulatedDisk({ directories: [DIRECTORY] });
      const lane = await SteppedLane.open(disk, { geometry, compression: 'always' });
      for (const move of steps) take(lane, move);
      lane.producer.sealSlot();
      lane.drain();
      const { recovered, ring } = await recover(disk, { geometry });
      assert.deepEqual(recovered.slotGenerations, lane.sealed);
      assert.deepEqual(framesOf(ring, lane.sealed), framesOf(lane.ring, lane.sealed));
      assert.deepEqual(await segmentOf(lane.ring, lane.sealed), await segmentOf(ring, lane.sealed));
      compressed += compressionStats(lane.compression).blocks;
      all += lane.producer.blockSequence;
    }),
    { numRuns: shortOrLong(20, 40) },
  );
  assert.ok(compressed > all / 4 && compressed < all, `${compressed} of ${all} blocks were compressed`);
});

test('a block that does not fit its area is written raw, and touches no other area', async () => {
  const disk = new SimulatedDisk({ directories: [DIRECTORY] });
  const lane = await SteppedLane.open(disk, { geometry, compression: 'always' });
  lane.batch(1, 'a'.repeat(9_000));
  crowd(lane, 1);
  lane.batch(1, Buffer.concat([NOISE.subarray(0, 5_000), Buffer.alloc(50_000)]));
  assert.equal(compressionStats(lane.compression).blocks, 1);
  lane.batch(1, 'fits'.repeat(2_000), 'full'.repeat(2_000));
  assert.equal(compressionStats(lane.compression).blocks, 2);
  assert.ok(new Uint8Array(lane.ring, lane.areas.of(0)?.limit).every((byte) => byte === 0));
  const slots = [lane.seal()];
  assert.deepEqual(framesOf((await recover(disk, { geometry })).ring, slots), framesOf(lane.ring, slots));
});
