/**
 * Which records the flush takes from compressed blocks. After compression their values are changed in the slot, so each
 * record in the segment tells where it came from.
 */
import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import type { FlushJob } from '../../src/flush/flush-job.ts';
import { KIB } from '../../src/limits/limits.ts';
import { RecordBatch } from '../../src/record/record-batch.ts';
import { decodeTracking, TRACKING_ENTRY } from '../../src/record/tracking-format.ts';
import { ringBytes } from '../../src/ring/geometry.ts';
import type { DecodedChunk } from '../../src/segment/chunk-reader.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { flushedChunks } from '../support/stepped-flush.ts';
import { DIRECTORY, SteppedLane } from '../support/stepped-lane.ts';

const geometry = { slots: 2, slotBytes: 1024 * KIB };
const MARK = 'P-marks-a-piece';
const ENTRY = { type: TRACKING_ENTRY.offset, reference: 'a', offset: 0 };

function open(): Promise<SteppedLane> {
  return SteppedLane.open(new SimulatedDisk({ directories: [DIRECTORY] }), { geometry, compression: 'always' });
}

/** By default three records fill a piece. */
function append(lane: SteppedLane, streamIds: readonly number[], bytes = 20_000): void {
  for (const streamId of streamIds) assert.ok(lane.append(streamId, MARK.padEnd(bytes, 'v')));
}

function block(lane: SteppedLane, streamIds: readonly number[], bytes?: number): void {
  append(lane, streamIds, bytes);
  lane.producer.closeBlock();
}

async function flush(lane: SteppedLane, job: Partial<FlushJob> = {}): Promise<Map<number, DecodedChunk[]>> {
  lane.seal();
  lane.drain();
  const slots = Buffer.from(lane.ring, 0, ringBytes(geometry, false));
  for (let at = slots.indexOf(MARK); at >= 0; at = slots.indexOf(MARK, at)) slots.write('s', at);
  return flushedChunks({ ring: lane.ring, geometry, slots: lane.sealed, ...job });
}

/** A letter for each record, `P` from a piece and `s` from the slot, and a word for each chunk. */
function sources(chunks: readonly DecodedChunk[] = []): string {
  const letters = ({ body }: DecodedChunk): string[] =>
    Array.from(RecordBatch.decode(body, { name: 'a chunk', baseOffset: 0 }, 0, Infinity), ({ value }) =>
      String(value?.subarray(0, 1)),
    );
  return chunks.map((chunk) => letters(chunk).join('')).join(' ');
}

before(loadChecksum);

test('pieces become chunks as they are, also of interleaved streams and of several slot generations', async () => {
  const lane = await open();
  block(lane, [1, 2, 1, 2, 1, 2, 1, 2]);
  lane.seal();
  block(lane, [2, 1, 1]);
  const chunks = await flush(lane);
  assert.deepEqual([sources(chunks.get(1)), sources(chunks.get(2))], ['PPP P PP', 'PPP P P']);
});

test('a record far larger than a chunk is reused', async () => {
  const lane = await open();
  block(lane, [1], 900_000);
  const chunks = (await flush(lane)).get(1);
  assert.equal(sources(chunks), 'P');
  assert.ok(Buffer.from(chunks?.[0]?.body ?? []).includes(MARK.padEnd(900_000, 'v')));
});

test('mixed pieces are not reused, and their records do not join the chunk of a piece', async () => {
  const lane = await open();
  block(lane, [1, 2, 3, 1], 7_000);
  block(lane, [1, 1, 1]);
  block(lane, [1, 2, 3, 4], 7_000);
  block(lane, [1]);
  const chunks = await flush(lane);
  assert.deepEqual([sources(chunks.get(1)), sources(chunks.get(2))], ['ss PPP s P', 'ss']);
});

test('a piece that did not shrink is not reused', async () => {
  const lane = await open();
  lane.append(1, Buffer.concat([Buffer.from(MARK), new SeededRandom(1).bytes(60_000)]));
  block(lane, [1, 1, 1]);
  assert.equal(sources((await flush(lane)).get(1)), 's PPP');
});

for (const [nextOffset, expected] of [
  [6, 'PPP PPP P'],
  [5, 'PPP ss P'],
  [3, 'PPP P'],
  [1, 's P'],
] as const) {
  test(`a piece is not reused where a truncation has shortened it: at ${nextOffset}`, async () => {
    const lane = await open();
    block(lane, [1, 1, 1, 1, 1, 1]);
    lane.truncate(1, nextOffset);
    block(lane, [1], 50_000);
    assert.equal(sources((await flush(lane)).get(1)), expected);
  });
}

test('a piece is not reused where frames of the same size have replaced its last ones', async () => {
  const lane = await open();
  block(lane, [1, 1, 1]);
  block(lane, [1, 2, 1]);
  lane.truncate(1, 4);
  block(lane, [1]);
  assert.equal(sources((await flush(lane)).get(1)), 'PPP s P');
});

test('a piece that holds tracking is not reused, and the tracking rides on the last chunk', async () => {
  const lane = await open();
  append(lane, [1]);
  lane.appendTracking(1, ENTRY);
  block(lane, [1]);
  block(lane, [1, 1, 1]);
  const chunks = (await flush(lane)).get(1);
  assert.equal(sources(chunks), 'ss PPP');
  assert.deepEqual(decodeTracking(chunks?.[1]?.trailer ?? new Uint8Array(0)), [ENTRY]);
});

test('no piece is reused for a trimmed run or for a stream without compression', async () => {
  const lane = await open();
  for (const streamId of [1, 2, 3]) block(lane, [streamId, streamId, streamId, streamId]);
  const logStarts = new Map([
    [1, 4],
    [2, 0],
    [3, 0],
  ]);
  const chunks = await flush(lane, { logStarts, compression: new Map([[2, 'none']]) });
  assert.deepEqual(
    [1, 2, 3].map((streamId) => sources(chunks.get(streamId))),
    ['', 'sss s', 'PPP P'],
  );
});

test('a slot generation that was written raw gets no pieces of the slot generation that had its slot before', async () => {
  const lane = await open();
  for (let slotGeneration = 0; slotGeneration < 2; slotGeneration += 1) {
    block(lane, [1, 1, 1, 1]);
    const slot = lane.seal();
    lane.drain();
    lane.release(slot);
  }
  lane.sealed.length = 0;
  lane.compressor.leave();
  block(lane, [1, 1, 1, 1]);
  assert.equal(sources((await flush(lane)).get(1)), 'sss s');
});
