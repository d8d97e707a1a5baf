/** What a copy is made of: only the segment that the manifest names, and all of it sound. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { before, test } from 'node:test';
import { checksumText, type CopyJob, runCopyJob } from '../../src/backup/target/copy-job.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { MemoryObjectStore } from '../../src/object/memory-object-store.ts';
import { SegmentReader } from '../../src/segment/reader.ts';
import { putObject, withCode } from '../../src/testing/object-store-contract.ts';
import { EXPECTED, FACTS, MemorySource, recordsChunk, text, writeSegment } from '../segment/fixture.ts';

const NOWHERE = { module: 'none', options: {} };
const { storeId, objectKey: key } = FACTS;

before(loadChecksum);

async function segmentOf(...values: string[]): Promise<Buffer> {
  const { content } = await writeSegment(async (writer) => {
    for (const [index, value] of values.entries()) {
      writer.beginRun(index + 1, 0);
      await writer.addChunk(recordsChunk(index + 1, 0, [text(value)]));
      writer.endRun();
    }
  });
  return content;
}

async function jobFor(named: Buffer): Promise<CopyJob> {
  const { checksum } = (await SegmentReader.open(new MemorySource(named), EXPECTED)).footer;
  return {
    type: 'copy',
    from: NOWHERE,
    to: NOWHERE,
    key,
    bytes: named.length,
    checksum: checksumText(checksum),
    storeId,
  };
}

/** Copies what lies under the key, as the segment that is named, and returns the copy. */
async function copy(named: Buffer, lying: Buffer, from = new MemoryObjectStore()): Promise<Buffer | undefined> {
  const to = new MemoryObjectStore();
  await putObject(from, key, lying);
  const job = await jobFor(named);
  try {
    await runCopyJob(job, from, to);
    return Buffer.from(await to.read(key, 0, job.bytes));
  } finally {
    if ((await to.size(key)) !== undefined) assert.deepEqual(lying, named, 'a copy of something else');
  }
}

test('a segment is copied byte by byte', async () => {
  const segment = await segmentOf('a sack of flour');
  assert.deepEqual(await copy(segment, segment), segment);
});

test('a sound segment of another time, or a corrupt one, under the same key is no copy of it', async () => {
  const named = await segmentOf('new');
  const corrupted = Buffer.from(named);
  corrupted.writeUint8(corrupted.readUint8(100) ^ 1, 100);
  for (const lying of [await segmentOf('old'), corrupted]) {
    await assert.rejects(copy(named, lying), withCode('ERR_MILLRACE_SEGMENT_CORRUPT'));
  }
});

function segmentOfRuns(runs: number, bytes: number): Promise<Buffer> {
  return segmentOf(...Array.from({ length: runs }, () => randomBytes(bytes).toString('base64')));
}

test('the reads of a copy follow its bytes, not its runs', async (t) => {
  for (const [runs, bytes] of [
    [500, 10],
    [500, 5_000],
    [60, 40_000],
  ] as const) {
    const [segment, from] = [await segmentOfRuns(runs, bytes), new MemoryObjectStore()];
    const { mock } = t.mock.method(from, 'read');
    assert.deepEqual(await copy(segment, segment, from), segment);
    const mebibytes = Math.ceil(segment.length / 2 ** 20);
    assert.ok(mock.callCount() <= (mebibytes === 1 ? 1 : mebibytes + 4), `${mock.callCount()} reads`);
  }
});

test('a footer that is corrupt only in its second read is not copied', async (t) => {
  const [segment, from] = [await segmentOfRuns(40, 40_000), new MemoryObjectStore()];
  const { footer } = await SegmentReader.open(new MemorySource(segment), EXPECTED);
  t.mock.method(from, 'read', async (_key: string, position: number, length: number) => {
    const bytes = Buffer.from(segment.subarray(position, position + length));
    if (position === footer.position) bytes.writeUint8(bytes.readUint8(100) ^ 1, 100);
    return bytes;
  });
  await assert.rejects(copy(segment, segment, from), withCode('ERR_MILLRACE_SEGMENT_CORRUPT'));
});
