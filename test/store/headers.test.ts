/** Headers through a record's life: the WAL, segments, compaction and backups. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { PAGE_BYTES } from '../../src/base/bytes.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { type OpenOptions, restore, type Store } from '../../src/index.ts';
import { BLOCK_MAGIC } from '../../src/ring/block-format.ts';
import { CHUNK_FIELD } from '../../src/segment/chunk-format.ts';
import { describeChunk } from '../../src/segment/describe.ts';
import { SegmentReader } from '../../src/segment/reader.ts';
import { verifySegment } from '../../src/segment/verify.ts';
import { FACTS, MemorySource, recordsChunk, writeSegment } from '../segment/fixture.ts';
import { encodeFrame } from '../support/frames.ts';
import { checkContent, type Content, mixedRecords } from '../support/headers.ts';
import { SINGLE_THREAD } from '../support/single-thread.ts';
import { collect, StoreFolder, SMALL_WAL } from '../support/test-store.ts';

const WAL = { ...SMALL_WAL, slotBytes: 1024 * 1024 };
const PLAIN = 'compressible '.repeat(2_000);

function blockVersions(dir: string): number[] {
  const file = readFileSync(join(dir, 'wal', 'lane-000-slot-000.wal'));
  const versions: number[] = [];
  for (let at = PAGE_BYTES; at < file.length; at += PAGE_BYTES) {
    if (file.readUInt32LE(at + 8) === BLOCK_MAGIC) versions.push(file.readUInt16LE(at + 12));
  }
  return versions;
}

/** Of all chunks, in the order of their objects. */
async function chunkVersions(folder: StoreFolder, store: Store): Promise<number[]> {
  const versions: number[] = [];
  for (const { key } of await store.objects()) {
    const bytes = readFileSync(folder.path('objects', key));
    const { footer } = await SegmentReader.open(new MemorySource(bytes), { storeId: 'any', objectKey: key });
    for (let index = 0; index < footer.chunks; index += 1) {
      versions.push(bytes.readUInt16LE(footer.chunk(index).position + CHUNK_FIELD.version));
    }
  }
  return versions;
}

async function checkStore(store: Store, expected: readonly Content[]): Promise<void> {
  await checkContent(await store.stream('s'), expected);
  await store.flush();
  await checkContent(await store.stream('s'), expected);
  assert.deepEqual((await store.verify()).problems, []);
}

suite('headers', () => {
  for (const [compression, versions] of [
    ['never', [1, 3, 1]],
    ['always', [2, 4, 2]],
  ] as const) {
    test(`raise the version of only their own block and chunk, and survive a kill (${compression})`, async (t) => {
      const folder = new StoreFolder(t, SINGLE_THREAD);
      const store = await folder.open({ wal: { ...WAL, compression } });
      const [plain, stream] = [await store.stream('plain'), await store.stream('s')];
      const records = mixedRecords(24, 2_000);
      await plain.append(PLAIN, { key: 'k' });
      await stream.appendMany(records);
      await plain.append(PLAIN, { headers: [] });
      assert.deepEqual(blockVersions(folder.dir), versions);
      await checkStore(await folder.open({ dir: folder.kill(), wal: WAL }), records);
      await checkStore(store, records);
      assert.deepEqual([...new Set(await chunkVersions(folder, store))], [1, 2]);
    });
  }

  test('survive a salvage of the block in front of them', async (t) => {
    const folder = new StoreFolder(t, SINGLE_THREAD);
    const stream = await (await folder.open({ wal: { ...WAL, compression: 'never' } })).stream('s');
    const records = mixedRecords(12);
    await stream.appendMany(records);
    await stream.appendMany(records);
    const dir = folder.kill();
    const path = join(dir, 'wal', 'lane-000-slot-000.wal');
    writeFileSync(path, readFileSync(path).fill(0xee, PAGE_BYTES + 100, PAGE_BYTES + 108));
    await checkStore(await folder.open({ dir, wal: WAL, salvage: true }), records);
  });

  test('survive a truncation inside their frame', async (t) => {
    const store = await new StoreFolder(t, SINGLE_THREAD).open();
    const stream = await store.stream('s');
    await stream.appendMany(mixedRecords(12));
    await stream.truncate({ after: 6 });
    await checkStore(store, mixedRecords(7));
  });

  const MODES: Readonly<Record<string, Partial<OpenOptions>>> = {
    local: { wal: WAL },
    diskless: { wal: false, diskless: { slots: 2, slotBytes: WAL.slotBytes, interval: 1 } },
  };
  const merged = Object.entries(MODES).flatMap(([mode, options]) => [
    { mode, options, compression: 'lz4' as const, versions: [2, 2, 2, 2] },
    { mode, options, compression: 'zstd' as const, versions: [3, 4] },
  ]);
  for (const { mode, options, compression, versions } of merged) {
    test(`survive a merge of small and large chunks, a backup and a restore (${mode}, ${compression})`, async (t) => {
      const folder = new StoreFolder(t, SINGLE_THREAD);
      const store = await folder.open(options);
      const stream = await store.stream('s', { compression });
      const groups = [mixedRecords(12), mixedRecords(12), mixedRecords(12, 5_000), mixedRecords(12)];
      for (const group of groups) {
        await stream.appendMany(group);
        await store.flush();
      }
      await store.compact({ force: true });
      assert.deepEqual(await chunkVersions(folder, store), versions);
      await checkStore(store, groups.flat());
      const [backup, dir] = [join(folder.parent, 'backup'), join(folder.parent, 'restored')];
      await store.backup(backup);
      await restore(backup, dir);
      await checkStore(await folder.open({ ...options, dir }), groups.flat());
    });
  }

  test("are no part of a key's identity, and stay with what key compaction keeps", async (t) => {
    const store = await new StoreFolder(t, SINGLE_THREAD).open();
    const stream = await store.stream('s', { cleanup: 'compact' });
    const record = (key: string | null, value: string | null, ...names: string[]): Content => ({
      key: key === null ? null : Buffer.from(key),
      value: value === null ? null : Buffer.from(value),
      headers: names.map((name) => [name, Buffer.from('x')]),
    });
    const history = [
      record(null, 'kept', 'same'),
      record('a', 'old', 'one'),
      record('b', 'old'),
      record(null, 'kept', 'same'),
      record('c', 'old', 'one'),
      record('d', 'old', 'one'),
      record('', 'kept', 'same'),
      record('a', 'kept', 'two'),
      record('b', 'kept', 'one', 'two'),
      record('c', 'kept'),
      record('d', null, 'why'),
    ];
    await stream.appendMany(history);
    await store.flush();
    await store.compact({ force: true });
    const kept = history.filter(({ value }) => String(value) !== 'old');
    await checkStore(store, kept);
  });

  test('are shown by dump and checked by verify, in a segment whose checksums hold', async () => {
    await loadChecksum();
    const body = encodeFrame([{ key: null, value: null, headers: [['a', 'b']], timestamp: 0 }]);
    const inspect = async (hasHeaders: boolean): Promise<string> => {
      const { content } = await writeSegment(async (writer) => {
        writer.beginRun(1, 0);
        await writer.addChunk(recordsChunk(1, 0, [Buffer.from('ab')], { body, hasHeaders }));
        writer.endRun();
      });
      const source = new MemorySource(content);
      const chunk = await (await SegmentReader.open(source, FACTS)).chunk(0);
      assert.equal(describeChunk(chunk).headers, hasHeaders || undefined);
      return (await verifySegment(source, FACTS)).problems.join();
    };
    assert.equal(await inspect(true), '');
    assert.match(await inspect(false), /a frame with headers in a chunk without/);
    // The length of the header's name.
    body[60] = 2;
    assert.match(await inspect(true), /headers that do not end with their key field/);
  });

  test('count for retention', async (t) => {
    const store = await new StoreFolder(t, SINGLE_THREAD).open();
    const stream = await store.stream('s');
    for (let index = 0; index < 3; index += 1) {
      await stream.append('', { headers: [['h', Buffer.alloc(999)]] });
      await store.flush();
    }
    await stream.configure({ retention: { maxBytes: 2_000 } });
    await store.compact();
    assert.deepEqual(
      (await collect(stream.read())).map(({ offset }) => offset),
      [1, 2],
    );
  });
});
