/** What readers of segments need of every object store: whose an object is shows in the bytes that it gives back. */
import assert from 'node:assert/strict';
import { loadChecksum } from '../codec/checksum.ts';
import type { FoundRun } from '../coordinator/coordinator.ts';
import type { ObjectStore } from '../object/object-store.ts';
import { FRAME_KIND, paddedRecord, recordBytes } from '../record/frame-format.ts';
import { finishFrame, frameContentStart, FrameMemory, writeRecord } from '../record/frame-writer.ts';
import { CHUNK_TYPE } from '../segment/chunk-format.ts';
import { SegmentWriter } from '../segment/writer.ts';
import { SegmentAccess } from '../read/segment-access.ts';
import type { TestFunctions } from './test-functions.ts';

const STREAM_ID = 1;
const VALUE = Buffer.from('a record');

/** Writes a segment of one record, and returns its run as a coordinator would. */
async function putSegment(store: ObjectStore, objectKey: string, storeId: Uint8Array): Promise<FoundRun> {
  const writer = new SegmentWriter(await store.create(objectKey), { objectKey, storeId, createdAt: 0 });
  writer.beginRun(STREAM_ID, 0);
  const counts = { firstOffset: 0, offsetSpan: 1, recordCount: 1, epoch: 0, userBytes: VALUE.length };
  const times = { firstTimestamp: 0, lastTimestamp: 0 };
  await writer.addChunk({ type: CHUNK_TYPE.records, compression: 'none', ...counts, ...times, body: frame(counts) });
  writer.endRun();
  const [run] = (await writer.finish()).runs;
  assert.ok(run !== undefined);
  return { ...run, objectKey, trackingSnapshot: false, endOffset: run.nextOffset };
}

function frame(counts: Record<'firstOffset' | 'offsetSpan' | 'recordCount' | 'epoch' | 'userBytes', number>): Buffer {
  const start = frameContentStart(0, 0);
  const memory = new FrameMemory(new ArrayBuffer(start + paddedRecord(recordBytes(0, VALUE.length)) + 8));
  const end = writeRecord(memory, start, null, VALUE, 0);
  const facts = { ...counts, streamId: STREAM_ID, timestamp: 0, kind: FRAME_KIND.records, flags: 0, extensionBytes: 0 };
  return memory.bytes.subarray(0, finishFrame(memory, 0, end, facts));
}

async function scan(segments: SegmentAccess, run: FoundRun): Promise<unknown[]> {
  const values: unknown[] = [];
  for await (const batch of segments.scan(run, 0)) for (const { value } of batch) values.push(value);
  return values;
}

export function strangeSegments(store: () => ObjectStore, { test }: TestFunctions): void {
  test('a segment of another store is refused by scans and point reads under any name, and read by its own', async () => {
    await loadChecksum();
    const [own, other] = [new Uint8Array(16).fill(1), new Uint8Array(16).fill(2)];
    const run = await putSegment(store(), 'segments/theirs.seg', other);
    assert.deepEqual(await scan(new SegmentAccess(store(), other, 0), run), [VALUE]);
    const size = (await store().size(run.objectKey)) ?? 0;
    const copy = await store().create('segments/ours.seg');
    await copy.write(await store().read(run.objectKey, 0, size));
    await copy.commit();
    const segments = new SegmentAccess(store(), own, 0);
    const expected = { ...run, objectKey: 'segments/ours.seg' };
    const refusal = { code: 'ERR_MILLRACE_FOREIGN_FILE' };
    await assert.rejects(scan(segments, expected), refusal);
    await assert.rejects(segments.find(expected, 0), refusal);
  });
}
