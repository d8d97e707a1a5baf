import assert from 'node:assert/strict';
import { test } from 'node:test';
import { queueFull } from '../../src/append/queue-bound.ts';
import { type RefusalOwner, refusalsOf, RefusedIds } from '../../src/publishers/refused-ids.ts';
import { PUBLISHERS_MAX } from '../../src/limits/limits.ts';
import { coded } from '../support/test-store.ts';

const FULL = queueFull(2, 1);
const SKIPPED = coded('ERR_MILLRACE_INVALID_ARGUMENT', 'is not stored');

function refusing(...ids: number[]): RefusedIds {
  const refusals = new RefusedIds('p');
  refusals.refused(ids, FULL, 0);
  return refusals;
}

test('a batch may hold other ids, but must leave out no refused one below its highest', () => {
  for (const ids of [[], [5], [10], [5, 10, 15], [10, 20, 30, 40]]) {
    assert.equal(refusing(10, 20, 30).missing(0, ids, 0), undefined);
  }
  assert.equal(refusing(10, 20, 30).missing(0, [10, 30], 0), 20);
  assert.equal(refusing(10, 20, 30).missing(20, [31], 0), 30);
});

test('a sender that sheds load is held back once, for five seconds, until it retries', () => {
  const refusals = refusing(1);
  assert.ok(refusals.missing(0, [2], undefined));
  refusals.answered(60_000);
  assert.ok(refusals.missing(0, [3], 60_000));
  assert.ok(refusals.missing(0, [4], 64_999));
  assert.equal(refusals.missing(0, [5], 65_000), undefined);
  refusals.accepted(0, [5]);
  refusals.refused([6], FULL, 65_000);
  assert.equal(refusals.missing(5, [7], 65_001), undefined);
  refusals.accepted(5, [7]);
  for (const id of [0, 5, 7]) refusals.checkDuplicate(id);
  for (const id of [1, 4, 6]) assert.throws(() => refusals.checkDuplicate(id), SKIPPED);
  refusals.refused([8], FULL, 65_001);
  assert.ok(refusals.missing(7, [9], 65_002));
});

test('the five seconds run from the refusal, also in the thread that has the stream next', () => {
  assert.equal(refusing(1, 2).missing(0, [3], 4_999), 1);
  assert.equal(refusing(1, 2).missing(0, [3], 5_000), undefined);
  for (const [now, missing] of [
    [4_999, 1],
    [5_000, undefined],
  ]) {
    const next = new RefusedIds('p');
    next.merge(refusing(1, 2).handOver());
    assert.equal(next.missing(0, [3], now), missing);
  }
});

test('a retry after a long backoff does not pass the lower ids', () => {
  for (const id of [2, 3]) assert.equal(refusing(1, 2, 3).missing(0, [id], 600_000), 1);
});

test('a stream forgets the refusals of the publisher that was refused least recently', () => {
  const stream: RefusalOwner = { streamId: 1, nextOffset: 0, epoch: 0, userBytes: 0, trackingBytes: 0 };
  for (let index = 0; index < PUBLISHERS_MAX; index += 1) refusalsOf(stream, `p${index}`);
  for (const reference of ['p0', 'new']) refusalsOf(stream, reference);
  const kept = ['p0', 'p1', 'p2', 'new'].filter((reference) => stream.refusals?.has(reference));
  assert.deepEqual([stream.refusals?.size, kept], [PUBLISHERS_MAX, ['p0', 'p2', 'new']]);
});

test('a gap that is filled after a truncation holds duplicates again', () => {
  const refusals = refusing(1, 2);
  refusals.dropAll();
  refusals.accepted(0, [3]);
  refusals.accepted(-1, [1, 3]);
  refusals.checkDuplicate(1);
  assert.throws(() => refusals.checkDuplicate(2), SKIPPED);
});

test('ids below a truncation stay stored or skipped', () => {
  const refusals = refusing(2);
  refusals.dropAll();
  refusals.accepted(1, [3, 4, 5]);
  refusals.refused([6], undefined, 0);
  refusals.accepted(-1, [7]);
  for (const id of [0, 1, 3, 4]) refusals.checkDuplicate(id);
  for (const id of [2, 6]) assert.throws(() => refusals.checkDuplicate(id), SKIPPED);
});

test('a sender that is seen to retry has two minutes for the missing id', () => {
  const refusals = refusing(1, 2, 3);
  assert.equal(refusals.missing(0, [2], 0), 1);
  assert.equal(refusals.missing(0, [4], 119_999), 1);
  assert.equal(refusals.missing(0, [2], 120_000), undefined);
});

test('ids that are held back are awaited too, and do not prolong the wait', () => {
  const refusals = refusing(1);
  assert.equal(refusals.block(1, [2]).code, FULL.code);
  assert.equal(refusals.missing(0, [3], 4_999), 1);
  assert.equal(refusals.missing(1, [3], 4_999), 2);
  assert.equal(refusals.missing(1, [3], 5_000), undefined);
});

test('a gap that another thread left is remembered if it holds a refused id', () => {
  const refusals = refusing(1, 6);
  refusals.passed([
    [1, 1],
    [3, 3],
    [5, 6],
  ]);
  for (const id of [0, 2, 3, 4, 7]) refusals.checkDuplicate(id);
  for (const id of [1, 6]) assert.throws(() => refusals.checkDuplicate(id), SKIPPED);
});
