/** Flushes the slot generations of a stepped lane with the real job, and reads the segment back. */
import assert from 'node:assert/strict';
import { type FlushJob, runFlushJob } from '../../src/flush/flush-job.ts';
import { MemoryObjectStore } from '../../src/object/memory-object-store.ts';
import { chunkBytes } from '../../src/segment/chunk-format.ts';
import { type DecodedChunk, decodeChunk } from '../../src/segment/chunk-reader.ts';
import { verifySegment } from '../../src/segment/verify.ts';
import { STORE_ID } from './stepped-lane.ts';

const KEY = '0000000000000001';

/** The chunks of the verified segment, by stream. */
export async function flushedChunks(
  given: Pick<FlushJob, 'ring' | 'geometry' | 'slots'> & Partial<FlushJob>,
): Promise<Map<number, DecodedChunk[]>> {
  const objects = new MemoryObjectStore();
  const identity = { storeId: STORE_ID, objectKey: KEY };
  const plain = { compression: new Map(), snapshots: new Map(), relative: false, gentle: false, createdAt: 0 };
  const { runs, bytes: size } = await runFlushJob(
    { type: 'flush', ...identity, ...plain, ...given } as FlushJob,
    objects,
  );
  const chunks = new Map<number, DecodedChunk[]>();
  if (runs.length === 0) return chunks;
  const read = (position: number, length: number): Promise<Uint8Array> => objects.read(KEY, position, length);
  assert.deepEqual((await verifySegment({ size, read }, identity)).problems, []);
  const bytes = await read(0, size);
  for (const { streamId, byteOffset, byteLength } of runs) {
    const run: DecodedChunk[] = [];
    for (let position = byteOffset; position < byteOffset + byteLength;) {
      const chunk = decodeChunk(bytes, position, { objectKey: KEY, position });
      run.push(chunk);
      position += chunkBytes(chunk.header.storedBytes, chunk.header.trailerBytes);
    }
    chunks.set(streamId, run);
  }
  return chunks;
}
