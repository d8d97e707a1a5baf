import assert from 'node:assert/strict';
import { test } from 'node:test';
import { YoungBuffers, youngBytesMax } from '../../src/base/young-buffers.ts';
import { KIB, MIB } from '../../src/limits/limits.ts';

const YOUNG_BYTES_MAX = 8 * MIB;

function watched() {
  const heap = { live: 100 * MIB, garbage: 0, looks: 0, requests: 0 };
  const buffers = new YoungBuffers(YOUNG_BYTES_MAX, {
    bufferBytes: () => ((heap.looks += 1), heap.live + heap.garbage),
    collect: () => void Object.assign(heap, { garbage: 0, requests: heap.requests + 1 }),
  });
  const read = (mebibytes: number, kind: 'live' | 'garbage' = 'garbage'): number => {
    for (let step = 0; step < mebibytes; step += 1) {
      buffers.spent(MIB);
      heap[kind] += MIB;
    }
    return heap.requests;
  };
  return { heap, buffers, read };
}

const LIMIT = YOUNG_BYTES_MAX / MIB;

test('a collection is asked for once buffers have grown by the limit, whatever was there before', () => {
  const { read } = watched();
  assert.deepEqual([read(LIMIT), read(1), read(LIMIT), read(1)], [0, 1, 1, 2]);
});

test('none is asked for while the allocations of the application make V8 collect by itself', () => {
  const { heap, read } = watched();
  for (let round = 0; round < 100; round += 1) {
    read(LIMIT - 1);
    heap.garbage = 0;
  }
  assert.equal(heap.requests, 0);
});

test('buffers that the application keeps cause one request for each limit, and none after that', () => {
  const { buffers, heap, read } = watched();
  assert.equal(read(10 * LIMIT, 'live'), 9);
  for (let step = 0; step < 100; step += 1) buffers.spent(MIB);
  assert.equal(heap.requests, 10);
});

test('short reads share a look', () => {
  const { buffers, heap } = watched();
  for (let read = 0; read < 1_280; read += 1) buffers.spent(4 * KIB);
  assert.equal(heap.looks, 10);
});

test('only Node 26 needs it', () => {
  const versions = ['14.6.202', '15.0.1'];
  assert.deepEqual(
    versions.map((v8) => youngBytesMax({ v8 })),
    [8 * MIB, undefined],
  );
  for (const other of [{ v8: '13.6.233', bun: '1.5.0' }, { v8: '14.0.1', deno: '2.5.0' }, {}])
    assert.equal(youngBytesMax(other), undefined);
});
