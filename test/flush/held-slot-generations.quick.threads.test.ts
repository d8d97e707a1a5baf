/**
 * A slot generation of many streams waits for the next one; those of few do not, nor any where the ring has no room.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HeldSlotGenerations } from '../../src/flush/held-slot-generations.ts';
import { HELD_STREAMS_MAX } from '../../src/limits/limits.ts';
import type { SealedSlot } from '../../src/ring/producer.ts';

const MANY = 100;

function slotGeneration(slotSequence: number): SealedSlot {
  return { slotSequence, endPosition: 4_096, lastBlock: slotSequence };
}

/** Slot sequences that go together, of five slot generations. */
function groups(slots: number, streams: number): number[][] {
  const held = new HeldSlotGenerations(slots, MANY);
  const gone: number[][] = [];
  for (let index = 0; index < 5; index += 1) {
    if (held.add(slotGeneration(index), streams)) continue;
    gone.push(held.take().map(({ slotSequence }) => slotSequence));
    assert.ok(held.isEmpty);
  }
  return gone;
}

test('slot generations of many streams go in pairs, whatever else the ring has room for', () => {
  const pairs = [
    [0, 1],
    [2, 3],
  ];
  assert.deepEqual([groups(4, MANY), groups(64, MANY)], [pairs, pairs]);
});

test('slot generations go one by one where they have few streams, or more than two together may have, or the ring few slots', () => {
  const alone = [[0], [1], [2], [3], [4]];
  assert.deepEqual([groups(4, MANY - 1), groups(4, HELD_STREAMS_MAX + 1), groups(3, MANY)], [alone, alone, alone]);
});
