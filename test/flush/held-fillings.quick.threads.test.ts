/** A filling of many streams waits for the next one; those of few do not, nor any where the ring has no room. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HeldFillings } from '../../src/flush/held-fillings.ts';
import { HELD_STREAMS_MAX } from '../../src/limits/limits.ts';
import type { SealedSlot } from '../../src/ring/producer.ts';

const MANY = 100;

function filling(slotSequence: number): SealedSlot {
  return { slotSequence, endPosition: 4_096, lastBlock: slotSequence };
}

/** Slot sequences that go together, of five fillings. */
function groups(slots: number, streams: number): number[][] {
  const held = new HeldFillings(slots, MANY);
  const gone: number[][] = [];
  for (let index = 0; index < 5; index += 1) {
    if (held.add(filling(index), streams)) continue;
    gone.push(held.take().map(({ slotSequence }) => slotSequence));
    assert.ok(held.isEmpty);
  }
  return gone;
}

test('fillings of many streams go in pairs, whatever else the ring has room for', () => {
  const pairs = [
    [0, 1],
    [2, 3],
  ];
  assert.deepEqual([groups(4, MANY), groups(64, MANY)], [pairs, pairs]);
});

test('fillings go one by one where they have few streams, or more than two together may have, or the ring few slots', () => {
  const alone = [[0], [1], [2], [3], [4]];
  assert.deepEqual([groups(4, MANY - 1), groups(4, HELD_STREAMS_MAX + 1), groups(3, MANY)], [alone, alone, alone]);
});
