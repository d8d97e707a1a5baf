import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PAGE_BYTES } from '../../src/base/bytes.ts';
import { slotGenerationsOf } from '../../src/wal/log-walk.ts';
import type { FoundBlock } from '../../src/wal/scan.ts';

function block(slotSequence: number, blockSequence: number, page: number): FoundBlock {
  return { slotSequence, blockSequence, position: page * PAGE_BYTES } as FoundBlock;
}

test('blocks that an older slot generation left in a slot neither come back nor replace those of other slots', () => {
  const [recycled, leftOver, other] = [block(2, 4, 1), block(0, 1, 2), [block(1, 2, 1), block(1, 3, 2)]];
  assert.deepEqual(slotGenerationsOf([[recycled, leftOver], other], 0), [
    { slotSequence: 1, blocks: other },
    { slotSequence: 2, blocks: [recycled] },
  ]);
});
