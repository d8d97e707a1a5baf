import assert from 'node:assert/strict';
import { test } from 'node:test';
import { YoungObjects } from '../../src/base/young-objects.ts';
import { KIB, MIB } from '../../src/limits/limits.ts';

/** Does 1,000 steps of work in an old space of 100 MiB, each of which leaves `garbage` bytes. */
function worked(live: number, garbage: number, work = 1_024) {
  const seen = { looks: 0, requests: 0, most: 0 };
  let used = live;
  const objects = new YoungObjects({
    oldSpaceBytes: () => 100 * MIB,
    usedBytes: () => ((seen.looks += 1), used),
    collectYoung: () => void ((seen.requests += 1), (used = live)),
  });
  for (let step = 0; step < 1_000; step += 1) {
    used += garbage;
    seen.most = Math.max(seen.most, used);
    objects.spent(work);
  }
  return seen;
}

test('a heap with room gets no request', () => {
  assert.equal(worked(10 * MIB, 64 * KIB).requests, 0);
});

test('garbage is collected as soon as both generations exceed 80% of the old space', () => {
  const { requests, most } = worked(61 * MIB, MIB);
  assert.deepEqual({ requests, most }, { requests: 50, most: 81 * MIB });
});

test('a heap whose live objects exceed that gets one request for each MiB of garbage', () => {
  assert.equal(worked(90 * MIB, 0).requests, 1);
  assert.equal(worked(90 * MIB, MIB / 8).requests, 125);
});

test('small steps share one look at the heap', () => {
  assert.equal(worked(10 * MIB, 0, 16).looks, 15);
});
