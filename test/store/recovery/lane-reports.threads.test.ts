import assert from 'node:assert/strict';
import { test } from 'node:test';
import { withLanes } from '../../../src/store/recovery/lane-recovery.ts';

test("a store's report has the truncations that a salvage lost in a producer's lane", () => {
  const own = { lane: 0, blocks: 1, frames: 1, records: 1, endedBy: '', damages: [], lost: [], lostTruncations: [] };
  const lostTruncations = [{ streamId: 1, nextOffset: 5 }];
  assert.deepEqual(withLanes(own, [{ ...own, lane: 1, lostTruncations }]).lostTruncations, lostTruncations);
});
