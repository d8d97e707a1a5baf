import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import { attachProducer, type Publisher, type Stream } from '../../src/index.ts';
import { KIB } from '../../src/limits/limits.ts';
import { withRival } from '../support/rival-writers.ts';
import { coded, collect, openStore, StoreFolder, texts } from '../support/test-store.ts';

const INVALID = 'ERR_MILLRACE_INVALID_ARGUMENT';
const FIELDS = { keyField: 'user.id', timestampField: 'at', timestampUnit: 'ms' } as const;
const ring = { slots: 2, slotBytes: 256 * KIB };

// The kernel leaves a time with an exponent to the reader.
const lineOf = (id: number) =>
  `{"user":{"id":${id}},"at":${2e12 + id}${id % 50 === 0 ? 'e0' : ''},"pad":"${'é'.repeat(id % 99)}"}`;
const linesOf = (from: number, to: number) => Array.from({ length: to - from }, (_, index) => lineOf(from + index));

const KINDS: Record<string, (t: TestContext) => Promise<[Stream, Publisher]>> = {
  'a store with a WAL': async (t) => {
    const stream = await (await openStore(t, { wal: ring })).stream('s');
    return [stream, stream.publisher('p')];
  },
  'a diskless store': async (t) => {
    const stream = await (await openStore(t, { wal: false, diskless: { ...ring, interval: 1 } })).stream('s');
    return [stream, stream.publisher('p')];
  },
  'a producer': async (t) => {
    const store = await openStore(t, { wal: ring });
    const producer = await attachProducer(await store.producer());
    return [await store.stream('s'), (await producer.stream('s')).publisher('p')];
  },
};

for (const [kind, start] of Object.entries(KINDS)) {
  for (const options of [{}, FIELDS]) {
    test(`overlapping chunks are stored once by ${kind}, ${options === FIELDS ? 'with' : 'without'} fields`, async (t) => {
      const [stream, publisher] = await start(t);
      const random = new SeededRandom(7);
      let end = 0;
      for (let round = 0; round < 4; round += 1) {
        const calls = Array.from({ length: 6 }, async () => {
          const from = Math.max(0, end - random.below(2) * random.below(300));
          const to = from + random.below([3, 200, 3_000][random.below(3)]!);
          const records = Math.max(0, to - end);
          const firstOffset = records > 0 ? end : undefined;
          end += records;
          const chunk = Buffer.from(linesOf(from, to).join('\n'));
          const published = publisher.appendLines(from, chunk, options);
          chunk.fill(10);
          const expected = { records, duplicates: to - from - records, firstOffset, nextPublishingId: to };
          assert.deepEqual(await published, expected);
        });
        await Promise.all(calls);
      }
      assert.equal(await publisher.lastPublishingId(), end - 1);
      const records = await collect(stream.read());
      assert.deepEqual(
        records.map(({ value }) => String(value)),
        linesOf(0, end),
      );
      if (options === FIELDS)
        assert.ok(records.every(({ key, timestamp }, id) => String(key) === String(id) && timestamp === 2e12 + id));
    });
  }
}

test('lines that another process has stored meanwhile are duplicates', async (t) => {
  const options = await withRival(t, (rival) => rival.publisher('p').appendLines(0, linesOf(0, 5).join('\n'), FIELDS));
  const stream = await (await openStore(t, options)).stream('s');
  const published = await stream.publisher('p').appendLines(0, linesOf(0, 9).join('\n'), FIELDS);
  assert.deepEqual(published, { records: 4, duplicates: 5, firstOffset: 5, nextPublishingId: 9 });
  assert.deepEqual(await texts(stream.read()), linesOf(0, 9));
});

test('the ids of lines outlast a kill, and are those of the other appends', async (t) => {
  const folder = new StoreFolder(t);
  await (await (await folder.open()).stream('s')).publisher('p').appendLines(10, 'a\n\nb\n');
  const stream = await (await folder.openKilled()).stream('s');
  assert.deepEqual(await stream.publisher('p').append(12, 'b'), { offset: 2, duplicate: true });
  assert.equal((await stream.publisher('p').appendLines(11, '\nb\nc')).duplicates, 2);
  assert.deepEqual(await texts(stream.read()), ['a', '', 'b', 'c']);
});

test('blank lines take no id where they are skipped', async (t) => {
  const publisher = (await (await openStore(t)).stream('s')).publisher('p');
  const published = await publisher.appendLines(3, `\r\n${lineOf(1)}\r\n \n${lineOf(2)}\n\n`, FIELDS);
  assert.deepEqual(published, { records: 2, duplicates: 0, firstOffset: 0, nextPublishingId: 5 });
  const nothing = { records: 0, duplicates: 0, firstOffset: undefined, nextPublishingId: 5 };
  assert.deepEqual(await publisher.appendLines(5, '\n', FIELDS), nothing);
  assert.equal(await publisher.lastPublishingId(), 4);
});

test('a refused chunk stores nothing, and its ids never pass for duplicates', async (t) => {
  const stream = await (await openStore(t, { maxRecordBytes: 100 })).stream('s');
  const publisher = stream.publisher('p');
  await publisher.appendLines(0, linesOf(0, 2).join('\n'), FIELDS);
  const overlapping = linesOf(1, 5);
  await assert.rejects(publisher.appendLines(1, overlapping.with(2, '{').join('\n'), FIELDS), coded(INVALID, 'line 3'));
  await publisher.appendLines(5, lineOf(5), FIELDS);
  await assert.rejects(publisher.appendLines(1, overlapping.join('\n'), FIELDS), coded(INVALID, 'id 2 ', 'not stored'));

  await assert.rejects(publisher.appendLines(6, `a\n${'b'.repeat(101)}`), coded('ERR_MILLRACE_RECORD_TOO_LARGE'));
  await assert.rejects(publisher.appendLines(-1, 'a'), coded(INVALID, 'publishingId'));
  await assert.rejects(publisher.appendLines(Number.MAX_SAFE_INTEGER, 'a\nb'), coded(INVALID, 'publishingId'));
  await assert.rejects(publisher.appendLines(6, ['a'] as never), coded(INVALID));
  await assert.rejects(publisher.appendLines(6, 'a', { expectedOffset: 3 } as never), coded(INVALID, 'expectedOffset'));
  assert.deepEqual(await texts(stream.read()), [0, 1, 5].map(lineOf));
});

test('lines wait for a truncation that was called before them', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  const publisher = stream.publisher('p');
  await publisher.appendLines(0, 'a\nb');
  await Promise.all([
    stream.truncate({ after: -1 }),
    publisher.appendLines(0, 'c\nd'),
    publisher.appendLines(1, 'd\ne'),
  ]);
  assert.deepEqual(await texts(stream.read()), ['c', 'd', 'e']);
});
