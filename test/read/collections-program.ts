/**
 * Usage: DIR. Runs each kind of reader beside a live heap, and prints the full collections of each as JSON. Clients and
 * other writers are threads, which have heaps of their own.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { get, type IncomingMessage, request } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import { constants, type PerformanceNodeEntry, PerformanceObserver } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { cachedDataVersionTag } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { isMainThread, Worker, workerData } from 'node:worker_threads';
import { gzipSync } from 'node:zlib';
import { open, type Stream } from '../../src/index.ts';
import { storeAccessOf } from '../../src/products/cli/directory-access.ts';
import { copyRecords } from '../../src/products/cli/export/copy.ts';
import { NdjsonEncoder } from '../../src/products/cli/export/ndjson.ts';
import { consume } from '../../src/products/consume/index.ts';
import { serveKafka } from '../../src/products/kafka/index.ts';
import { serve } from '../../src/server.ts';
import { produce } from '../kafka/produce/requests.ts';
import { batchOf } from '../kafka/records/batches.ts';
import { until } from '../support/child-processes.ts';
import { collectGarbage } from '../support/garbage.ts';
import { RawClient } from '../support/kafka.ts';

const VALUE = JSON.stringify('x'.repeat(4_094));
/** 128 MiB. Three passes are counted. A reader that leaves them to full collections has one for every 100 MB. */
const RECORDS = 32_768;
const LARGE = Buffer.alloc(300_000);
const LARGE_RECORDS = 450;
const PASSES = 3;
/** About 400 MiB. V8 allows buffers a tenth of that. */
const LIVE_OBJECTS = 5_000_000;
/** A reader copies the slots, and the first copies of large ones are worth a collection each. */
const SHORT_WAL = { slotBytes: 2 * 2 ** 20 };

async function fill(streams: readonly Stream[]): Promise<void> {
  const values = new Array<Buffer>(64).fill(Buffer.from(VALUE));
  let next = 0;
  const append = async (): Promise<void> => {
    while (next < RECORDS / values.length) await streams[next++ % streams.length]!.appendMany(values);
  };
  await Promise.all(Array.from({ length: 16 }, append));
}

async function readAll(items: AsyncIterable<object>): Promise<void> {
  let records = 0;
  for await (const item of items) records += (item as { length?: number }).length ?? 1;
  assert.equal(records, RECORDS);
}

async function bytesOf(response: IncomingMessage): Promise<number> {
  assert.equal(response.statusCode, 200);
  let bytes = 0;
  for await (const chunk of response) bytes += (chunk as Buffer).length;
  return bytes;
}

async function withClient(address: string, use: (client: RawClient) => Promise<void>): Promise<void> {
  const client = new RawClient(connect({ host: '127.0.0.1', port: Number(address.split(':').at(-1)) }));
  await use(client);
  client.socket.destroy();
}

function produceAll(address: string, batch: Buffer, records: number): Promise<void> {
  return withClient(address, async (client) => {
    let left = RECORDS * PASSES;
    const send = async (): Promise<void> => {
      while ((left -= records) >= 0) {
        const { errorCode } = (await produce(client, batch)) as { errorCode: number };
        assert.equal(errorCode, 0);
      }
    };
    await Promise.all(Array.from({ length: 5 }, send));
  });
}

/** What other threads do. */
const OTHERS = {
  async get(url: string) {
    for (let pass = 0; pass < PASSES; pass += 1) {
      const response = await new Promise<IncomingMessage>((resolve) => get(url, resolve));
      assert.ok((await bytesOf(response)) > RECORDS * VALUE.length);
    }
  },
  async post(url: string) {
    const body = `${VALUE}\n`.repeat(1_024);
    for (let left = RECORDS * PASSES; left > 0; left -= 1_024) {
      await bytesOf(await new Promise((resolve) => request(url, { method: 'POST' }, resolve).end(body)));
    }
  },
  produce: (address: string) => produceAll(address, batchOf(new Array<string>(200).fill(VALUE)), 200),
  gzip: (address: string) =>
    produceAll(address, batchOf(new Array<string>(16).fill(VALUE), { attributes: 1, body: gzipSync }), 16),
  fetch: (address: string) =>
    withClient(address, async (client) => {
      for (let read = 0; read < RECORDS * PASSES; read += 128) {
        const partitions = [{ fetchOffset: read % RECORDS, partitionMaxBytes: 129 * VALUE.length }];
        const fields = { maxBytes: 2 ** 20, topics: [{ topic: 's', partitions }] };
        const { responses } = await client.call<{ responses: { partitions: { errorCode: number }[] }[] }>(
          'Fetch',
          12,
          fields,
        );
        assert.equal(responses[0]!.partitions[0]!.errorCode, 0);
      }
    }),
  async write(dir: string) {
    const store = await open({ dir, wal: SHORT_WAL });
    for (let pass = 0; pass < PASSES; pass += 1) await fill([await store.stream('s')]);
    await store.close();
  },
};

async function elsewhere(work: keyof typeof OTHERS, place: string): Promise<void> {
  assert.deepEqual(await once(new Worker(import.meta.filename, { workerData: [work, place] }), 'exit'), [0]);
}

function passes(pass: (index: number) => Promise<unknown>): () => Promise<void> {
  return async () => {
    for (let index = 0; index < PASSES; index += 1) await pass(index);
  };
}

async function readersIn(dir: string) {
  const store = await open({ dir: join(dir, 'store'), compaction: false });
  const feed = await store.feed('all', { prefix: 'part-' });
  const stream = await store.stream('s');
  await fill([stream]);
  await fill(await Promise.all([0, 1, 2, 3].map((part) => store.stream(`part-${part}`))));
  const large = await store.feed('large', { prefix: 'big' });
  await (await store.stream('big')).appendMany(new Array<Buffer>(LARGE_RECORDS).fill(LARGE));
  await store.flush();
  const followed = await store.stream('followed');
  const server = await serve(store, { port: 0 });
  const broker = await serveKafka(store, { port: 0 });
  await store.stream('t');
  const written = await open({ dir: join(dir, 'other'), wal: SHORT_WAL });
  await written.stream('s');
  await written.close();
  const other = await open({ dir: join(dir, 'other'), readOnly: true });
  const [seen, base] = [await other.stream('s'), new URL('/v1', server.url).href];
  const following = (source: Stream, pass: number) =>
    readAll(source.read({ from: pass * RECORDS, limit: RECORDS, follow: true }));
  const exported = { name: 's', isPrefix: false, range: { from: 'first' } } as const;
  const nowhere = () => ({ encoder: new NdjsonEncoder(), write: async () => undefined, isTerminal: true });
  const readers = {
    records: passes(() => readAll(stream.read())),
    batches: passes(() => readAll(stream.readBatches())),
    reverse: passes(() => readAll(stream.read({ reverse: true }))),
    json: passes(() => readAll(stream.json().read())),
    'json batches': passes(() => readAll(stream.json().readBatches())),
    follower: passes((pass) => Promise.all([following(followed, pass), fill([followed])])),
    feed: passes(() => readAll(feed.read())),
    'feed of large records': passes(async () => {
      let bytes = 0;
      for await (const batch of large.readBatches()) for (const { value } of batch) bytes += value!.length;
      assert.equal(bytes, LARGE.length * LARGE_RECORDS);
    }),
    // Each chunk is asked for twice, and so enters the cache.
    get: passes(async () => {
      for (let offset = 0; offset < RECORDS; offset += 8) assert.equal((await stream.get(offset))?.offset, offset);
    }),
    consume: passes(async (pass) => {
      let handled = 0;
      await consume(stream, `pass-${pass}`, () => void (handled += 1), { concurrency: 32, untilIdle: true });
      assert.equal(handled, RECORDS);
    }),
    export: passes(async () =>
      assert.equal((await copyRecords(storeAccessOf(store), exported, nowhere())).records, RECORDS),
    ),
    'http range': () => elsewhere('get', `${base}/streams/s/records?limit=${RECORDS}`),
    'http events': () => elsewhere('get', `${base}/streams/s/follow?from=0&limit=${RECORDS}`),
    'http append': () => elsewhere('post', `${base}/streams/t/records?format=lines`),
    'kafka fetch': () => elsewhere('fetch', broker.address),
    'kafka produce': () => elsewhere('produce', broker.address),
    'kafka gzip': () => elsewhere('gzip', broker.address),
    'read-only follower': () =>
      Promise.all([passes((pass) => following(seen, pass))(), elsewhere('write', join(dir, 'other'))]),
  };
  const close = async (): Promise<void> => {
    for (const part of [broker, server, other, store]) await part.close();
  };
  return { readers, close };
}

async function countCollections(dir: string): Promise<void> {
  const before = { flags: cachedDataVersionTag(), globals: Object.getOwnPropertyNames(globalThis) };
  const { readers, close } = await readersIn(dir);
  const live = Array.from({ length: LIVE_OBJECTS }, (_, id) => ({ id, seen: { at: id } }));
  collectGarbage();
  let collections = 0;
  new PerformanceObserver((list) => {
    const kinds = list.getEntries().map((entry) => ((entry as PerformanceNodeEntry).detail as { kind: number }).kind);
    collections += kinds.filter((kind) => kind === constants.NODE_PERFORMANCE_GC_MAJOR).length;
  }).observe({ entryTypes: ['gc'] });
  const counts: Record<string, number> = {};
  for (const [name, read] of Object.entries(readers)) {
    // The growth of a first window, or of the cache, is worth a collection to V8.
    if (name.startsWith('feed') || name === 'get') await read();
    // The observer is told in a later turn.
    await sleep(10);
    collections = 0;
    await read();
    await sleep(10);
    counts[name] = collections;
  }
  await close();
  // The closed store's WAL worker collects now, and has the flag set for a moment if that is its first time.
  const isRestored = async () =>
    cachedDataVersionTag() === before.flags && runInNewContext('typeof gc') === 'undefined';
  await until('the reset of the flags', isRestored, 10_000);
  assert.deepEqual([Object.getOwnPropertyNames(globalThis), live.length], [before.globals, LIVE_OBJECTS]);
  process.stdout.write(JSON.stringify(counts));
}

if (isMainThread) await countCollections(process.argv[2]!);
else {
  const [work, place] = workerData as Parameters<typeof elsewhere>;
  await OTHERS[work](place);
}
