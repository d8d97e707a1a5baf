import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MIB } from '../../../src/limits/limits.ts';
import { StallLimit } from '../../../src/backends/s3/stall-limit.ts';
import { allocateStoreMemory, StoreMemory } from '../../../src/backends/s3/store-memory.ts';

const TIMEOUT = 30_000;
const LARGE = 8 * MIB;

function limitsAfterTimeouts(bytes: number, count: number): number[] {
  const stallLimit = new StallLimit(TIMEOUT, new StoreMemory());
  return Array.from({ length: count }, () => {
    const limit = stallLimit.limitOf(bytes);
    stallLimit.timedOut(bytes, limit);
    return limit / TIMEOUT;
  });
}

test('timeouts double the limit: of an upload up to an hour, of a small request up to four times', () => {
  assert.deepEqual(limitsAfterTimeouts(LARGE, 7), [4, 8, 16, 32, 64, 120, 120]);
  assert.deepEqual(limitsAfterTimeouts(0, 4), [1, 2, 4, 4]);
});

test('timeouts of small uploads give reads no more than four times the limit', () => {
  const stallLimit = new StallLimit(100, new StoreMemory());
  stallLimit.timedOut(10_000, 1_000);
  assert.deepEqual([stallLimit.limitOf(10_000), stallLimit.limitOf(0)], [2_000, 400]);
});

test('threads that time out together double the limit once, for all of them', () => {
  const shared = allocateStoreMemory();
  const thread = (): StallLimit => new StallLimit(TIMEOUT, new StoreMemory(shared));
  const limit = thread().limitOf(LARGE);
  thread().timedOut(LARGE, limit);
  thread().timedOut(LARGE, limit);
  assert.equal(thread().limitOf(LARGE), 2 * limit);
});

test('only quick requests of the same size take the limit back', () => {
  const stallLimit = new StallLimit(TIMEOUT, new StoreMemory());
  stallLimit.timedOut(LARGE, 4 * TIMEOUT);
  stallLimit.succeeded(0, 1);
  stallLimit.succeeded(MIB, 1);
  stallLimit.succeeded(LARGE, TIMEOUT);
  assert.equal(stallLimit.limitOf(LARGE), 8 * TIMEOUT);
  stallLimit.succeeded(LARGE, 100);
  assert.equal(stallLimit.limitOf(LARGE), TIMEOUT);
});

test('the shared memory keeps the layout that the descriptors of releases have', () => {
  const cells = new Int32Array(new SharedArrayBuffer(24 * Int32Array.BYTES_PER_ELEMENT));
  const memory = new StoreMemory(cells.buffer);
  memory.accepted();
  memory.setLimit(0, 500);
  memory.learn('isDirectoryBucket');
  memory.isSilent = true;
  memory.setLimit(2 ** 32 - 1, 700);
  assert.deepEqual([cells[0], cells[1], cells[23], memory.isSilent, memory.isBucket], [1, 500, 1, true, false]);
});
