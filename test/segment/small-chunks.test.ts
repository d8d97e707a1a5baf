/** Streams with `compression: 'lz4'` get small chunks, so that a point read decompresses little. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attachProducer, type Store, type Stream } from '../../src/index.ts';
import { KIB, MIB } from '../../src/limits/limits.ts';
import { useThreads } from '../support/single-thread.ts';
import { coded, numbered, StoreFolder, texts } from '../support/test-store.ts';

const VALUES = numbered(2_000).map((name) => name.padEnd(250, 'v'));
const WAYS: Record<string, (stream: Stream) => Promise<unknown>> = {
  'single appends': (stream) => Promise.all(VALUES.map((value) => stream.append(value))),
  'keyed text': (stream) => Promise.all(VALUES.map((value) => stream.append(value, { key: 'k' }))),
  'keyed bytes': (stream) => Promise.all(VALUES.map((value) => stream.append(Buffer.from(value), { key: 'k' }))),
  'a list of bytes': (stream) => stream.appendMany(VALUES.map((value) => Buffer.from(value))),
  'a list of records': (stream) => stream.appendMany(VALUES.map((value) => ({ value }))),
  lines: (stream) => stream.appendLines(VALUES.join('\n')),
  'small calls': async (stream) => {
    for (let at = 0; at < VALUES.length; at += 20) await stream.appendMany(VALUES.slice(at, at + 20));
  },
};

/** The KiB of user bytes in an average chunk. */
async function chunkKib(store: Store): Promise<number> {
  await store.flush();
  const described = await Promise.all((await store.objects()).map(({ key }) => store.describeObject(key)));
  const runs = described.flatMap(({ runs: each }) => each);
  return runs.reduce((sum, run) => sum + run.userBytes, 0) / runs.reduce((sum, run) => sum + run.chunks, 0) / KIB;
}

const isSmall = (kib: number): boolean => kib > 13 && kib < 21;

for (const walCompression of ['never', 'always'] as const) {
  test(`every way to append makes small chunks for lz4 alone (WAL compression ${walCompression})`, async (t) => {
    for (const [name, append] of Object.entries(WAYS)) {
      for (const compression of ['lz4', 'zstd'] as const) {
        const wal = { slots: 2, slotBytes: 2 * MIB, compression: walCompression };
        await using store = await new StoreFolder(t).open({ wal, compaction: false });
        const stream = await store.stream('s', { compression });
        await append(stream);
        const kib = await chunkKib(store);
        assert.ok(compression === 'lz4' ? isSmall(kib) : kib > 45, `${name}, ${compression}: ${kib} KiB`);
        assert.deepEqual(await texts(stream.read()), VALUES);
      }
    }
  });
}

test('a producer makes small chunks too', async (t) => {
  useThreads(t);
  const store = await new StoreFolder(t).open();
  const producer = await attachProducer(await store.producer());
  await (await producer.stream('s', { compression: 'lz4' })).appendMany(VALUES);
  await producer.close();
  assert.ok(isSmall(await chunkKib(store)));
});

test('merges keep chunks small, and packing makes them large', async (t) => {
  const store = await new StoreFolder(t).open();
  const stream = await store.stream('s', { compression: 'lz4' });
  for (let at = 0; at < VALUES.length; at += 100) {
    await stream.appendMany(VALUES.slice(at, at + 100));
    await store.flush();
  }
  await store.compact({ force: true });
  assert.equal((await store.objects()).length, 1);
  assert.ok((await chunkKib(store)) < 21);
  await stream.configure({ compression: 'zstd' });
  await store.compact({ force: true });
  assert.ok((await chunkKib(store)) > 40);
  assert.deepEqual(await texts(stream.read()), VALUES);
});

test('the largest batch of a stream with full frames fits one with small frames too', async (t) => {
  const largest = async (compression: 'lz4' | 'zstd'): Promise<number> => {
    const store = await new StoreFolder(t).open({ wal: { slots: 2, slotBytes: MIB } });
    const stream = await store.stream('s', { compression });
    for (let count = 4_100; ; count -= 1) {
      const lines = `{"k":"a","v":"${'v'.repeat(227)}"}\n`.repeat(count);
      const stored = stream.appendLines(lines, { keyField: 'k', expectedOffset: 0 });
      if ((await stored.catch(coded('ERR_MILLRACE_BATCH_TOO_LARGE'))) === 0) return count;
    }
  };
  const count = await largest('zstd');
  assert.ok(count < 4_100);
  assert.equal(await largest('lz4'), count);
});

test('small frames do not divide an atomic call between two slots', async (t) => {
  const store = await new StoreFolder(t).open({ wal: { slots: 2, slotBytes: MIB }, compaction: false });
  const stream = await store.stream('s', { compression: 'lz4' });
  const records = new Array(4_060).fill(Buffer.alloc(244));
  await stream.append('first');
  await stream.appendMany(records);
  await store.flush();
  const described = await Promise.all((await store.objects()).map(({ key }) => store.describeObject(key)));
  assert.deepEqual(
    described.map(({ runs }) => runs[0]!.records),
    [1, 4_060],
  );
});
