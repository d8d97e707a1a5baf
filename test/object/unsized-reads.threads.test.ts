/** The block cache, reading objects whose size it has not asked for. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { CachingObjectStore } from '../../src/object/caching-object-store.ts';
import { MemoryObjectStore } from '../../src/object/memory-object-store.ts';
import { coded } from '../support/test-store.ts';

const CONTENT = Uint8Array.from({ length: 200 }, (_, index) => index);

async function start(blockBytes: number, maxBytes: number): Promise<CachingObjectStore> {
  const inner = new MemoryObjectStore();
  const writer = await inner.create('a');
  await writer.write(CONTENT);
  await writer.commit();
  return new CachingObjectStore(inner, { maxBytes, blockBytes, unsizedFetches: 3 });
}

test('however reads overlap, each gets its bytes, and only those beyond the end fail', async () => {
  const reads = fc.array(fc.tuple(fc.nat(199), fc.nat(40), fc.nat(30)), { maxLength: 20, size: 'max' });
  const property = fc.property(fc.constantFrom(16, 64, 256), fc.nat(400), reads, async (block, max, ranges) => {
    const cache = await start(block, max);
    const checks = ranges.map(async ([position, length, ticks]) => {
      for (let tick = 0; tick < ticks; tick += 1) await Promise.resolve();
      const read = cache.read('a', position, length);
      if (position + length > CONTENT.length) await assert.rejects(read, coded('ERR_MILLRACE_SEGMENT_CORRUPT'));
      else assert.deepEqual(await read, CONTENT.slice(position, position + length));
    });
    await Promise.all(checks);
    assert.equal(await cache.size('a'), CONTENT.length);
    assert.ok(cache.cachedBytes <= max);
  });
  await fc.assert(property, { numRuns: 500 });
});

test('an object that is read piece by piece is soon fetched in whole blocks', async () => {
  const cache = await start(256, 1_000);
  for (const position of CONTENT) await cache.read('a', position, 1);
  assert.equal(cache.counters.fetches, 4);
});

test('a written object is served from memory until it is deleted', async () => {
  const cache = await start(64, 1_000);
  cache.keep('a', CONTENT);
  assert.deepEqual([await cache.read('a', 0, 200), cache.counters.fetches], [CONTENT, 0]);
  await cache.delete(['a']);
  assert.equal(cache.cachedBytes, 0);
});
