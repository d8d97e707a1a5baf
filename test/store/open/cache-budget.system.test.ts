import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { KIB, MIB } from '../../../src/limits/limits.ts';
import { StoreFolder } from '../../support/test-store.ts';

const CACHE_BYTES = 8 * MIB;
/** Each record is a chunk of its own. */
const RECORD_BYTES = 64 * KIB;

/** Two streams, sized as shares of `cacheBytes`. `get` and `scan` read one each and return whether that fetched. */
async function start(t: TestContext, chunkShare: number, blockShare: number) {
  const folder = new StoreFolder(t);
  const objects = join(folder.parent, 'elsewhere');
  const wal = { slots: 2, slotBytes: 16 * MIB };
  const store = await folder.open({ objects, cacheBytes: CACHE_BYTES, wal, compaction: false });
  const reader = async (name: 'get' | 'scan', share: number) => {
    const stream = await store.stream(name, { compression: 'none' });
    const length = Math.floor((share * CACHE_BYTES) / RECORD_BYTES);
    await stream.appendMany(Array.from({ length }, (_, index) => Buffer.alloc(RECORD_BYTES, index)));
    await store.flush();
    const requests = () => {
      const { fetches = 0, bypassed = 0 } = store.stats().cache ?? {};
      return fetches + bypassed;
    };
    return async (times = 1) => {
      const before = requests();
      if (name === 'scan') for await (const { offset, value } of stream.read()) assert.equal(value?.[0], offset);
      else for (let read = 0; read < length * times; read += 1) assert.ok(await stream.get(Math.floor(read / times)));
      return requests() > before;
    };
  };
  return { get: await reader('get', chunkShare), scan: await reader('scan', blockShare) };
}

for (const { chunks, blocks, fits } of [
  { chunks: 0.01, blocks: 0.9, fits: true },
  { chunks: 0.3, blocks: 0.6, fits: true },
  { chunks: 0.7, blocks: 0.2, fits: true },
  { chunks: 0.3, blocks: 0.8, fits: false },
  { chunks: 0.7, blocks: 0.4, fits: false },
]) {
  test(`${chunks} of cacheBytes in chunks and ${blocks} in blocks ${fits ? 'fit' : 'do not fit'}`, async (t) => {
    const { get, scan } = await start(t, chunks, blocks);
    // A chunk is kept decoded from its second read on.
    await get(2);
    await scan();
    assert.equal(await scan(), !fits);
    assert.equal(await get(), false, 'scans evict no chunks');
  });
}

test('a growing chunk cache evicts blocks at once', async (t) => {
  const { get, scan } = await start(t, 0.3, 0.6);
  await scan();
  await get();
  assert.equal(await get(), false, 'the chunks are decoded from cached blocks');
  assert.equal(await scan(), true);
});

test('a full chunk cache leaves a quarter of cacheBytes to blocks', async (t) => {
  const { get, scan } = await start(t, 0.98, 0.2);
  await get(2);
  await scan();
  assert.equal(await scan(), false);
});
