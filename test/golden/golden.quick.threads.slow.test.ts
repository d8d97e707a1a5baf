/** Stores of every format version open and hold what they held, and today's engine stores the same in the newest. */
import assert from 'node:assert/strict';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test, type TestContext } from 'node:test';
import { BACKUP_HEAD_BYTES } from '../../src/backup/target/format.ts';
import { BLOCK_FIELD, blockBytes } from '../../src/coordinator/manifest/format.ts';
import { loadChecksum } from '../../src/codec/checksum.ts';
import { PAGE_BYTES, viewOf } from '../../src/base/bytes.ts';
import { open } from '../../src/index.ts';
import { BLOCK_MAGIC, readBlockHeader } from '../../src/ring/block-format.ts';
import { TAIL_BYTES, TAIL_FIELD } from '../../src/segment/format.ts';
import { findBlocks } from '../../src/wal/scan.ts';
import { readSlotHeader } from '../../src/wal/slot-format.ts';
import { BLOOM_CHUNK, codecsByStream, holdsChunk } from '../support/stored-codecs.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { assertIncludes, contentOfGolden } from './content.ts';
import { copyGolden, filesBelow, goldenContent, goldenPath, readBytes } from './fixtures.ts';
import { NEWEST_VERSION, RECIPES } from './recipes.ts';

/** What no test that changes every bit of a file can do without. */
const FILE_BYTES_MAX = 64 * 1024;

function scratch(t: TestContext, name: string): string {
  const directory = temporaryDirectory();
  t.after(() => directory.remove());
  return join(directory.path, name);
}

/** The highest version among the manifest blocks of a file; in a backup they follow its head. */
function blockVersion(path: string): number {
  const bytes = readFileSync(path);
  let version = 0;
  let at = path.endsWith('.backup') ? BACKUP_HEAD_BYTES : 0;
  for (; at < bytes.length; at += blockBytes(bytes.readUInt32LE(at + BLOCK_FIELD.payloadBytes))) {
    version = Math.max(version, bytes.readUInt16LE(at + BLOCK_FIELD.version));
  }
  return version;
}

function manifestVersions(
  dir: string,
  names: RegExp = /^(manifest|backups)\/(?!COMPACTION-OPTIONS|options\/)/,
): number[] {
  return filesBelow(dir)
    .filter((file) => names.test(file))
    .map((file) => blockVersion(join(dir, file)));
}

function slotVersions(dir: string): number[] {
  const slots = filesBelow(dir).filter((file) => file.endsWith('.wal'));
  return slots.map((file) => readSlotHeader(viewOf(readBytes(join(dir, file)))).version);
}

function tailVersions(dir: string): number[] {
  return filesBelow(dir)
    .filter((file) => file.endsWith('.seg'))
    .map((file) => readFileSync(join(dir, file)))
    .map((bytes) => bytes.readUInt16LE(bytes.length - TAIL_BYTES + TAIL_FIELD.version));
}

async function assertHolds(name: string, dir: string, content: unknown): Promise<void> {
  assertIncludes(await contentOfGolden(name, dir), content, name);
}

suite('golden stores', () => {
  for (const { name, version, holds, make } of RECIPES) {
    test(`version ${version}, ${name}: ${holds}`, async (t) => {
      const dir = scratch(t, name);
      copyGolden(name, dir, version);
      await assertHolds(name, dir, goldenContent(name, version));
    });

    test(`what is written today holds the same: version ${version}, ${name}`, async (t) => {
      const dir = scratch(t, name);
      await make(dir, scratch(t, 'scratch'));
      assert.deepEqual(new Set(manifestVersions(dir)), new Set([NEWEST_VERSION]), 'a new version needs golden stores');
      for (const written of slotVersions(dir)) assert.equal(written, 2);
      for (const written of tailVersions(dir)) assert.equal(written, 3);
      // Before version 11, the default compression was LZ4.
      const asBefore = (key: string, value: unknown): unknown =>
        version < 11 && key === 'compression' && value === 'zstd' ? 'lz4' : value;
      const content: unknown = JSON.parse(JSON.stringify(await contentOfGolden(name, dir), asBefore));
      assertIncludes(content, goldenContent(name, version), name);
    });
  }

  test('of version 3 have a raw block between writes of several compressed ones', async () => {
    await loadChecksum();
    const image = readBytes(join(goldenPath('killed', 3), 'wal', 'lane-000-slot-000.wal'));
    const blocks = findBlocks(image, { ...readSlotHeader(viewOf(image)), flushedSlotGeneration: 2 });
    const kindOf = ({ stored, writeStart }: (typeof blocks)[number]): string =>
      stored === undefined ? 'raw' : stored.position === writeStart ? 'first' : 'packed';
    assert.deepEqual(blocks.map(kindOf), ['first', 'packed', 'packed', 'raw', 'first', 'packed', 'first']);
  });

  test('of version 4 have a grown file, one whose growth was interrupted, and one as it was created', () => {
    const sizes = filesBelow(join(goldenPath('killed', 4), 'wal')).map((file) => {
      const image = readBytes(join(goldenPath('killed', 4), 'wal', file));
      const { version, fileBytes } = readSlotHeader(viewOf(image));
      return [version, fileBytes, image.length];
    });
    assert.deepEqual(sizes, [
      [1, 65_536, 65_536],
      [2, 24_576, 57_344],
      [2, 8_192, 8_192],
    ]);
  });

  test('of version 6 have headers in a raw and a compressed block, and metadata in a snapshot and a log', () => {
    const versions = filesBelow(join(goldenPath('killed', 6), 'wal')).flatMap((file) => {
      const view = viewOf(readBytes(join(goldenPath('killed', 6), 'wal', file)));
      const pages = Array.from({ length: view.byteLength / PAGE_BYTES }, (_, page) =>
        readBlockHeader(view, page * PAGE_BYTES),
      );
      return pages.filter(({ magic }) => magic === BLOCK_MAGIC).map(({ version }) => version);
    });
    assert.deepEqual(versions, [4, 4, 4, 3]);
    assert.deepEqual(manifestVersions(goldenPath('metadata', 6), /\.(log|snapshot)$/), [6, 6]);
  });

  test('of version 6 have a segment with several relative runs of a stream', () => {
    assert.deepEqual(tailVersions(goldenPath('diskless', 6)), [1, 2]);
  });

  test('of version 7 finish their merge, and can be backed up in the middle of it', async (t) => {
    const [dir, backup] = [scratch(t, 'stepped'), scratch(t, 'backup')];
    copyGolden('stepped', dir, 7);
    const inputs = filesBelow(join(dir, 'objects')).slice(0, -1);
    assert.equal(inputs.length, 2);
    const store = await open({ dir, compaction: { deleteGrace: 0 } });
    store.pauseCompaction();
    await store.backup(backup);
    await store.compact({ force: true });
    await store.close();
    assert.ok(filesBelow(join(dir, 'objects')).every((file) => !inputs.includes(file)));
    await assertHolds('stepped', dir, goldenContent('stepped', 7));
    await assertHolds('backup', backup, goldenContent('stepped', 7));
  });

  test('of version 8 have journals in a snapshot and a log', () => {
    assert.deepEqual(manifestVersions(goldenPath('diskless', 8), /\.(log|snapshot)$/), [8, 8]);
  });

  test('of version 11 have packed chunks beside others, and need no further job', async (t) => {
    const dir = scratch(t, 'packed');
    copyGolden('packed', dir, 11);
    await using store = await open({ dir, compaction: { maxAge: '36500d', tombstoneRetention: '36500d' } });
    assert.deepEqual(await codecsByStream(store, dir), { events: ['zstd'], fast: ['lz4'], users: ['zstd'] });
    assert.equal((await store.compact()).jobs, 0);
  });

  test('of version 12 have Bloom filters, through which each key and id is found', async (t) => {
    const dir = scratch(t, 'blooms');
    copyGolden('blooms', dir, 12);
    assert.ok(holdsChunk(dir, BLOOM_CHUNK));
    await using store = await open({ dir, compaction: { maxAge: '36500d' } });
    const events = await store.stream('events');
    for await (const { offset, key, value } of events.read()) {
      const { id } = JSON.parse(String(value)) as { id: string };
      const found = await Array.fromAsync(events.read({ key, where: { id } }), (record) => record.offset);
      assert.deepEqual(found, [offset]);
    }
    assert.equal((await store.compact({ force: true })).jobs, 0);
  });

  test('are small enough to have every bit changed', () => {
    for (const { name, version } of RECIPES) {
      for (const file of filesBelow(goldenPath(name, version))) {
        assert.ok(statSync(join(goldenPath(name, version), file)).size <= FILE_BYTES_MAX, `${name}/${file}`);
      }
    }
  });
});
