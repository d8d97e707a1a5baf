import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import type { FoundRun } from '../../src/coordinator/coordinator.ts';
import { MIB } from '../../src/limits/limits.ts';
import type { ObjectStore } from '../../src/object/object-store.ts';
import { Fetcher, FETCHES_MAX, WINDOW_BYTES } from '../../src/read/fetch.ts';

function start(answer: () => Promise<Uint8Array> = () => new Promise(() => undefined)) {
  const asked: string[] = [];
  const objects: Pick<ObjectStore, 'read'> = { read: (key) => (asked.push(key), answer()) };
  const fetcher = new Fetcher(objects as ObjectStore, new Uint8Array(16), 'bucket');
  const reader = (name: string, byteLength = 100) => {
    const runs = Array.from({ length: 64 }, (_, firstOffset) => {
      const place = { objectKey: `${name}/${firstOffset}`, byteOffset: 0, byteLength };
      return { ...place, firstOffset, endOffset: firstOffset + 1, records: 1 } as FoundRun;
    });
    const prefetch = fetcher.prefetch(runs, { from: 0, to: Infinity, limit: Infinity })!;
    return (index: number): boolean => prefetch.take(runs[index]!, MIB) !== undefined;
  };
  return { asked, reader };
}

test('the window is bounded in bytes, and large runs are left to the reader', () => {
  const { asked, reader } = start();
  assert.equal(reader('large', MIB + 8)(1), false);
  assert.equal(reader('a', MIB)(1), true);
  assert.equal(asked.length, WINDOW_BYTES / MIB);
});

test('readers share fetches, and beyond the bound of the store read for themselves', () => {
  const { asked, reader } = start();
  assert.deepEqual(
    ['a', 'a', 'b', 'c', 'd', 'e', 'a'].map((name) => reader(name)(0)),
    [true, true, true, true, true, false, true],
  );
  assert.equal(asked.length, FETCHES_MAX);
});

test('a fetch that failed before it was needed is left to the reader', async () => {
  const take = start(() => Promise.reject(new Error('down'))).reader('a');
  take(0);
  await turn();
  assert.equal(take(1), false);
});
