/** Bloom chunks in runs that need several, and what `verify` makes of wrong ones. */
import assert from 'node:assert/strict';
import { before, test } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import { bloomOf } from '../../src/codec/bloom-filter.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { KIB, MIB } from '../../src/limits/limits.ts';
import { MemoryObjectStore } from '../../src/object/memory-object-store.ts';
import { ReadFilter } from '../../src/read/read-filter.ts';
import { SegmentAccess } from '../../src/read/segment-access.ts';
import { CHUNK_TYPE } from '../../src/segment/chunk-format.ts';
import { chunkBody, chunkTracking, type StoredChunk } from '../../src/segment/chunk-reader.ts';
import { SegmentReader } from '../../src/segment/reader.ts';
import { verifySegment } from '../../src/segment/verify.ts';
import type { SegmentWriter } from '../../src/segment/writer.ts';
import { FACTS, MemorySource, recordsChunk, text, writeSegment } from './fixture.ts';

before(loadChecksum);

async function written(fill: (writer: SegmentWriter) => Promise<void>) {
  const { content } = await writeSegment(async (writer) => {
    writer.beginRun(1, 0);
    await fill(writer);
    await writer.writeBlooms();
    writer.endRun();
  });
  const reader = await SegmentReader.open(new MemorySource(content), FACTS);
  const problems = (await verifySegment(new MemorySource(content), FACTS)).problems.map(({ message }) => message);
  return { content, reader, problems, chunks: await Array.fromAsync(reader.chunks(reader.footer.run(0))) };
}

async function storeWith(content: Buffer) {
  const objects = new MemoryObjectStore();
  const sink = await objects.create(FACTS.objectKey);
  await sink.write(content);
  await sink.commit();
  return objects;
}

const isBloom = ({ header }: StoredChunk) => header.type === CHUNK_TYPE.blooms;
const chunkAt = (offset: number) =>
  recordsChunk(1, offset, [text(`{"id":"id-${offset}","text":"${'ab'.repeat(4_000)}"}`)], { compression: 'zstd' });

/** Returns packed chunks of one record each. */
async function packed(count: number) {
  const { chunks } = await written(async (writer) => {
    for (let offset = 0; offset < count; offset += 1) await writer.addChunk(chunkAt(offset));
  });
  return chunks.filter((chunk) => !isBloom(chunk));
}

/** Stretches a chunk's filter to 32 KiB, so that a few fill a Bloom chunk. Each bit keeps its share of the whole. */
function largeBloomOf(chunk: StoredChunk) {
  const bloom = bloomOf(chunkBody(chunk), chunk.header)!;
  const bitOf = (at: number) => (bloom[1 + (at >> 12)]! >> ((at >> 9) & 7)) & 1;
  assert.equal(bloom.length, 9);
  return Uint8Array.from({ length: 1 + 32 * KIB }, (_, at) => (at === 0 ? bloom[0]! : 255 * bitOf(at - 1)));
}

test('a long run has a Bloom chunk for each MiB of filters, also after a copy, and a scan reads those it needs', async (t) => {
  const first = await written(async (writer) => {
    for (const chunk of await packed(80)) await writer.addStoredChunk(chunk, 0, largeBloomOf(chunk));
  });
  // Every seventh chunk is built again, so its filter comes before those of the copied chunks around it.
  const { content, reader, problems, chunks } = await written(async (writer) => {
    for (const chunk of first.chunks) {
      const { firstOffset } = chunk.header;
      if (isBloom(chunk)) await writer.carryBlooms(chunk);
      else await (firstOffset % 7 === 0 ? writer.addChunk(chunkAt(firstOffset)) : writer.addStoredChunk(chunk));
    }
  });
  assert.deepEqual([first.problems, problems], [[], []]);
  assert.deepEqual([first.chunks.filter(isBloom).length, chunks.filter(isBloom).length], [3, 3]);
  assert.ok(chunks.every((chunk, at) => chunk.bytes.length <= MIB && reader.footer.bloomChunkOf(at) !== undefined));

  const objects = await storeWith(content);
  const segments = new SegmentAccess(objects, FACTS.storeId, 0);
  const run = { ...reader.footer.run(0), objectKey: FACTS.objectKey, endOffset: 80, trackingSnapshot: false };
  await segments.index(run);
  const reads = t.mock.method(objects, 'read');
  const scan = async (id: string, reverse: boolean, from = 0, to = 80) => {
    const filter = ReadFilter.of({ where: { id } });
    reads.mock.resetCalls();
    const batches = await Array.fromAsync(segments.scan(run, from, { to, reverse, filter }));
    assert.equal(reverse ? batches.at(-1)?.firstOffset : batches.at(-1)?.nextOffset, reverse ? from : to);
    return [batches.flatMap((batch) => [...batch].map(({ offset }) => offset)), reads.mock.callCount()];
  };
  for (const reverse of [false, true]) {
    for (const offset of [0, 1, 35, 36, 79]) assert.deepEqual(await scan(`id-${offset}`, reverse), [[offset], 4]);
    assert.deepEqual(await scan('id-2', reverse, 1, 6), [[2], 2]);
  }
});

test('the tracking of a run is found in the last chunk before its Bloom chunk', async () => {
  const { content, reader, chunks } = await written(async (writer) => {
    for (const offset of [0, 1]) await writer.addChunk(chunkAt(offset));
    await writer.addChunk({ ...chunkAt(2), trailer: text('delta') });
  });
  assert.ok(isBloom(chunks.at(-1)!));
  const run = { ...reader.footer.run(0), objectKey: FACTS.objectKey, endOffset: 3, trackingSnapshot: false };
  for (const isShared of [false, true]) {
    const segments = new SegmentAccess(await storeWith(content), FACTS.storeId, 0, { isShared });
    assert.equal(Buffer.from(chunkTracking(await segments.trackingChunk(run))).toString(), 'delta');
  }
});

test('verify reports a filter that lacks a string, although its checksum holds', async () => {
  const all = await packed(3);
  const { problems } = await written(async (writer) => {
    for (const chunk of all) await writer.addStoredChunk(chunk, 0, bloomOf(chunkBody(all[0]!), chunk.header));
  });
  assert.equal(problems.length, 2);
  for (const problem of problems) assert.match(problem, /its Bloom filter in chunk 3 lacks one of its keys or strings/);
});

test('verify reads large runs with small Bloom chunks only once', async () => {
  const random = new SeededRandom(1);
  const { content } = await writeSegment(async (writer) => {
    for (let streamId = 1; streamId <= 20; streamId += 1) {
      const value = text(`{"id":"one","text":"${Buffer.from(random.bytes(40 * KIB)).toString('hex')}"}`);
      writer.beginRun(streamId, 0);
      await writer.addChunk(recordsChunk(streamId, 0, [value], { compression: 'zstd' }));
      await writer.writeBlooms();
      assert.equal(writer.endRun().chunks, 2);
    }
  });
  const source = new MemorySource(content);
  assert.deepEqual((await verifySegment(source, FACTS)).problems, []);
  const bytes = source.reads.reduce((sum, { length }) => sum + length, 0);
  assert.ok(bytes < 1.2 * content.length, `${bytes} bytes were read of ${content.length}`);
});

test('verify reports a corrupt Bloom chunk once, and counts the records before it', async () => {
  const { content, chunks } = await written(async (writer) => {
    for (let offset = 0; offset < 3; offset += 1) await writer.addChunk(chunkAt(offset));
  });
  const { position, bytes } = chunks.at(-1)!;
  content[position + bytes.length - 9]! ^= 1;
  const { problems, records } = await verifySegment(new MemorySource(content), FACTS);
  assert.deepEqual([problems.map(({ details }) => details['position']), records], [[position], 3]);
});
