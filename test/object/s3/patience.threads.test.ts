import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MIB } from '../../../src/limits/limits.ts';
import { Patience } from '../../../src/backends/s3/patience.ts';
import { allocateStoreMemory, StoreMemory } from '../../../src/backends/s3/store-memory.ts';

const TIMEOUT = 30_000;
const LARGE = 8 * MIB;

function limitsAfterTimeouts(bytes: number, count: number): number[] {
  const patience = new Patience(TIMEOUT, new StoreMemory());
  return Array.from({ length: count }, () => {
    const limit = patience.limitOf(bytes);
    patience.timedOut(bytes, limit);
    return limit / TIMEOUT;
  });
}

test('timeouts double the limit: of an upload up to an hour, of a small request up to four times', () => {
  assert.deepEqual(limitsAfterTimeouts(LARGE, 7), [4, 8, 16, 32, 64, 120, 120]);
  assert.deepEqual(limitsAfterTimeouts(0, 4), [1, 2, 4, 4]);
});

test('timeouts of small uploads give reads no more than four times the limit', () => {
  const patience = new Patience(100, new StoreMemory());
  patience.timedOut(10_000, 1_000);
  assert.deepEqual([patience.limitOf(10_000), patience.limitOf(0)], [2_000, 400]);
});

test('threads that time out together double the limit once, for all of them', () => {
  const shared = allocateStoreMemory();
  const thread = (): Patience => new Patience(TIMEOUT, new StoreMemory(shared));
  const limit = thread().limitOf(LARGE);
  thread().timedOut(LARGE, limit);
  thread().timedOut(LARGE, limit);
  assert.equal(thread().limitOf(LARGE), 2 * limit);
});

test('only quick requests of the same size take the limit back', () => {
  const patience = new Patience(TIMEOUT, new StoreMemory());
  patience.timedOut(LARGE, 4 * TIMEOUT);
  patience.succeeded(0, 1);
  patience.succeeded(MIB, 1);
  patience.succeeded(LARGE, TIMEOUT);
  assert.equal(patience.limitOf(LARGE), 8 * TIMEOUT);
  patience.succeeded(LARGE, 100);
  assert.equal(patience.limitOf(LARGE), TIMEOUT);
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
