/** Reads that skip chunks by their Bloom filters find what a scan finds, and unpack little. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { suite, test, type TestContext } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import { bloomOf } from '../../src/codec/bloom-filter.ts';
import { CODEC } from '../../src/codec/compression.ts';
import { columnMemory } from '../../src/codec/packed-frames.ts';
import type { Feed, Store, Stream, StreamRecord } from '../../src/index.ts';
import { MIB } from '../../src/limits/limits.ts';
import type { FilterOptions } from '../../src/read/read-filter.ts';
import { visitBlooms } from '../../src/segment/bloom-chunk.ts';
import { CHUNK_TYPE } from '../../src/segment/chunk-format.ts';
import { chunkBody } from '../../src/segment/chunk-reader.ts';
import { SegmentReader } from '../../src/segment/reader.ts';
import { MemorySource } from '../segment/fixture.ts';
import { SEED } from '../support/seed.ts';
import { steered } from '../support/steered-object-store.ts';
import { collect, StoreFolder } from '../support/test-store.ts';

const START = 1_700_000_000_000;
const FORCE = { force: true };
const WAL = { wal: { slots: 2, slotBytes: 4 * MIB, flushInterval: 3_600_000 } };
const ODD_IDS = ['', 'caf\\u00e9', 'café \\ud83d\\ude00', '\\ud83d', 'a\\"b\\\\', 'x'.repeat(64), 'x'.repeat(65)];

/** Returns a record of about 1 KB. Most have an id and a key of their own. */
function recordAt(index: number, random: SeededRandom) {
  const text = `${Buffer.from(random.bytes(120)).toString('hex')}${'ab'.repeat(380)}`;
  const json = (members: string) => `{${members},"user":{"name":"u${index % 500}"},"n":${index},"text":"${text}"}`;
  const odd = [
    ...ODD_IDS.map((id) => json(`"id":"${id}"`)),
    json('"id":"first","id":"second"'),
    Buffer.from(json('"id":"bad \xff"'), 'latin1'),
    `not JSON: "id":"id-5" ${text}`,
    null,
  ];
  const value = index % 53 === 1 ? odd[Math.floor(index / 53) % odd.length]! : json(`"id":"id-${index}"`);
  const key = value !== null && index % 400 === 7 ? null : index % 7 === 0 ? Buffer.of(0xff, index) : `key-${index}`;
  return { key, value, timestamp: START + index, headers: index % 3 === 0 ? [['trace', `t${index}`] as const] : [] };
}

async function fill(store: Store, stream: Stream, from: number, to: number) {
  const random = new SeededRandom(SEED + from);
  await stream.appendMany(Array.from({ length: to - from }, (_, index) => recordAt(from + index, random)));
  await store.flush();
  await store.compact(FORCE);
}

async function filled(t: TestContext, count: number, hasBucket = false) {
  const folder = new StoreFolder(t);
  const store = await folder.open({ ...WAL, ...(hasBucket && { objects: steered(`${folder.parent}/objects`) }) });
  const feed = await store.feed('all', { prefix: '' });
  const stream = await store.stream('logs');
  await fill(store, stream, 0, count);
  return { folder, store, stream, feed };
}

/** Returns a function that tells how many chunks this thread has unpacked since it was last called. */
function countUnpacked(t: TestContext) {
  const sets = t.mock.method(columnMemory().columns, 'set');
  return () => {
    const count = sets.mock.callCount();
    sets.mock.resetCalls();
    return count;
  };
}

const offsetsOf = async (records: AsyncIterable<{ offset: number }>) =>
  (await collect(records)).map(({ offset }) => offset);

function idOf({ value }: StreamRecord) {
  try {
    return (JSON.parse(String(value)) as { id?: string } | null)?.id;
  } catch {
    return undefined;
  }
}

/** Checks filtered reads of the odd records and of some others against a read without a filter. */
async function checkReads(stream: Stream, feed?: Feed) {
  const read = (options: FilterOptions & { reverse?: boolean }) => offsetsOf(stream.read(options));
  const all = await collect(stream.read());
  const ids = all.map(idOf);
  const random = new SeededRandom(SEED);
  const check = async (options: FilterOptions, matches: (record: StreamRecord, index: number) => boolean) => {
    const expected = all.filter(matches).map(({ offset }) => offset);
    assert.deepEqual(await read(options), expected, JSON.stringify(options));
    assert.deepEqual(await read({ ...options, reverse: true }), expected.toReversed(), JSON.stringify(options));
    if (feed !== undefined) assert.deepEqual(await offsetsOf(feed.read(options)), expected, JSON.stringify(options));
  };
  for (const record of all.filter(({ offset }) => (offset % 53 === 1 && offset < 600) || random.below(150) === 0)) {
    const id = idOf(record) ?? 'first';
    const { key } = record;
    await check({ where: { id: [id, 'id-5'] } }, (_, index) => ids[index] === id || ids[index] === 'id-5');
    await check({ key }, (other) => (key === null ? other.key === null : other.key?.equals(key) === true));
  }
  await check({ key: null }, ({ key }) => key === null);
  await check({ where: { id: ['id-9', 9] } }, (_, index) => ids[index] === 'id-9');
  await check({ where: { id: [] } }, () => false);
}

/** Checks that the stored filters are exactly those of the packed chunks that are there. Returns their number. */
async function checkStored(folder: StoreFolder, store: Store) {
  const stored: string[] = [];
  const built: string[] = [];
  for (const { key: objectKey } of await store.objects()) {
    const source = new MemorySource(readFileSync(folder.path('objects', objectKey)));
    for await (const chunk of (await SegmentReader.open(source, { storeId: 'any', objectKey })).allChunks()) {
      const { header } = chunk;
      if (header.type === CHUNK_TYPE.blooms) visitBlooms(chunk, (at, bloom) => stored.push(`${at} ${bloom.toHex()}`));
      if (header.codec === CODEC.packed)
        built.push(`${header.firstOffset} ${bloomOf(chunkBody(chunk), header)?.toHex()}`);
    }
  }
  assert.deepEqual(stored.sort(), built.sort());
  assert.deepEqual((await store.verify()).problems, []);
  return stored.length;
}

for (const [name, count, hasBucket] of [
  ['a directory', 1_200, false],
  ['a directory, from a run that is read whole', 130, false],
  ['a bucket', 600, true],
] as const) {
  test(`reads by key and by string find every match in ${name}, and unpack only its chunk`, async (t) => {
    const { store, stream, feed } = await filled(t, count, hasBucket);
    await checkReads(stream, feed);
    const unpacked = countUnpacked(t);
    for (const options of [{ where: { id: 'id-100' } }, { key: 'key-100', since: START + 50 }]) {
      const latest = stream.read({ ...options, reverse: true, limit: 1 });
      for (const read of [stream.read(options), latest, feed.read(options), store.search({ prefix: '', ...options })]) {
        assert.deepEqual(await offsetsOf(read), [100]);
        // Another chunk is allowed for a false positive, or for the feed's search for its first position.
        assert.ok([1, 2].includes(unpacked()), JSON.stringify(options));
      }
    }
  });
}

suite('a chunk that is skipped', () => {
  test('does not hide the record at which a read starts by its time', async (t) => {
    const { store, stream } = await filled(t, 600);
    await stream.append('{"id":"late"}', { timestamp: START });
    await fill(store, stream, 601, 700);
    const from = { timestamp: START + 300 };
    assert.deepEqual(await offsetsOf(stream.read({ from, where: { id: 'late' } })), [600]);
  });

  test('does not hide an expired tombstone from a consumer', async (t) => {
    const store = await new StoreFolder(t).open({ ...WAL, compaction: { tombstoneRetention: 0 } });
    const stream = await store.stream('table', { cleanup: 'compact' });
    const random = new SeededRandom(SEED);
    const value = () => `{"text":"${Buffer.from(random.bytes(500)).toString('hex')}"}`;
    await stream.appendMany(
      Array.from({ length: 300 }, (_, at) => ({ key: `${at}`, value: at === 150 ? null : value() })),
    );
    await stream.storeOffset('mail', 0, { durable: true });
    await store.flush();
    for (let round = 0; round < 3; round += 1) await store.compact(FORCE);
    const gaps: number[][] = [];
    const unpacked = countUnpacked(t);
    const options = {
      key: '299',
      onTrimmed: 'skip',
      skipped: (from: number, to: number) => gaps.push([from, to]),
    } as const;
    assert.deepEqual(await offsetsOf(stream.read({ from: { reference: 'mail' }, ...options })), [299]);
    assert.deepEqual(gaps, [[150, 151]]);
    assert.ok(unpacked() <= 2);
  });
});

test('filters go with copied chunks, and those of removed records go away', async (t) => {
  const { folder, store, stream } = await filled(t, 600);
  await stream.storeOffset('mail', 3, { durable: true });
  await fill(store, stream, 600, 1_000);
  const count = await checkStored(folder, store);
  assert.ok(count >= 15);
  await stream.trim(100);
  await stream.truncate({ after: 899 });
  await fill(store, stream, 900, 950);
  assert.ok((await checkStored(folder, store)) < count);
  await checkReads(stream);
  await stream.configure({ cleanup: 'compact' });
  await stream.append(null, { key: 'key-200' });
  await stream.storeOffset('mail', 500, { durable: true });
  await store.flush();
  await store.compact(FORCE);
  assert.equal(await stream.get(200), undefined);
  await checkStored(folder, store);
  await store.close();
  assert.equal(await (await (await folder.open(WAL)).stream('logs')).queryOffset('mail'), 500);
});
