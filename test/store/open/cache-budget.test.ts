import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { KIB, MIB } from '../../../src/limits/limits.ts';
import { StoreFolder } from '../../support/test-store.ts';

const CACHE_BYTES = 4 * MIB;
/** Each record is a chunk of its own. */
const RECORD_BYTES = 64 * KIB;

for (const { share, fits } of [
  { share: 0.25, fits: true },
  { share: 0.75, fits: false },
]) {
  test(`decoded chunks and object blocks of ${share} cacheBytes each ${fits ? 'fit' : 'do not fit'}`, async (t) => {
    const folder = new StoreFolder(t);
    const objects = join(folder.parent, 'elsewhere');
    const store = await folder.open({ objects, cacheBytes: CACHE_BYTES, wal: { slots: 2, slotBytes: 8 * MIB } });
    const stream = await store.stream('s', { compression: 'none' });
    const count = (share * CACHE_BYTES) / RECORD_BYTES;
    await stream.appendMany(Array.from({ length: 2 * count }, (_, index) => Buffer.alloc(RECORD_BYTES, index)));
    await store.flush();
    const read = async (...starts: number[]) => {
      for (const start of starts) {
        for (let at = start; at < start + count; at += 1) assert.equal((await stream.get(at))?.value?.[0], at);
      }
      return store.stats().cache?.fetches;
    };
    // The first half is read twice, so it is kept decoded. The second half is kept as blocks.
    const fetches = await read(0, 0, count);
    assert.equal((await read(0, count)) === fetches, fits);
  });
}
