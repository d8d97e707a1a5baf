import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { PAGE_BYTES } from '../../src/base/bytes.ts';
import { MIB, RING_BYTES_MAX, SLOTS_MAX } from '../../src/limits/limits.ts';
import { CompressedAreas } from '../../src/ring/compressed-areas.ts';
import { areaBytes, CONTROL_BYTES, ringBytes } from '../../src/ring/geometry.ts';
import { HandoverWords } from '../../src/ring/handover-words.ts';
import { LaneWords } from '../../src/ring/lane-words.ts';

const GEOMETRY = { slots: 3, slotBytes: 64 * 1024 };

test('a slot generation keeps its area until its flush is committed, and the next owner finds it empty', async () => {
  await fc.assert(
    fc.property(fc.array(fc.constantFrom('take', 'take', 'skip', 'release'), { maxLength: 40 }), (steps) => {
      const ring = new SharedArrayBuffer(ringBytes(GEOMETRY, true));
      const [areas, reader] = [new CompressedAreas(ring, GEOMETRY), new CompressedAreas(ring, GEOMETRY)];
      const owners: number[] = [-1, -1, -1];
      let [next, flushed] = [0, -1];
      for (const step of steps) {
        if (step === 'release' && flushed + 1 < next) areas.release((flushed += 1));
        if (step === 'take') {
          const free = owners.findIndex((owner) => owner <= flushed);
          const area = areas.take(next);
          assert.equal(area?.index ?? -1, free, 'the first free one');
          assert.equal(area?.end, area?.start);
          if (area !== undefined) areas.extend(area, area.start + next + 1, next);
          if (area !== undefined) owners[free] = next;
        }
        if (step !== 'release') next += 1;
        for (let slotGeneration = flushed + 1; slotGeneration < next; slotGeneration += 1) {
          const index = owners.indexOf(slotGeneration);
          const start = ringBytes(GEOMETRY, false) + index * GEOMETRY.slotBytes;
          const expected = {
            index,
            start,
            end: start + slotGeneration + 1,
            limit: start + GEOMETRY.slotBytes,
            reusedBytes: slotGeneration,
          };
          assert.deepEqual(reader.of(slotGeneration), index < 0 ? undefined : expected);
          if (index >= 0) assert.deepEqual(areas.take(slotGeneration), expected);
        }
      }
    }),
  );
});

test('a ring without room for areas gives none', () => {
  const areas = new CompressedAreas(new SharedArrayBuffer(ringBytes(GEOMETRY, false)), GEOMETRY);
  assert.deepEqual([areas.count, areas.take(0), areas.of(0)], [0, undefined, undefined]);
});

test('areas are whole pages, and shrink so that no ring exceeds the largest', () => {
  for (const [slots, slotMib] of [
    [2, 512],
    [3, 512],
    [4, 512],
    [7, 200],
    [64, 31],
  ] as const) {
    const geometry = { slots, slotBytes: slotMib * MIB };
    const bytes = areaBytes(geometry);
    assert.ok(bytes >= 0 && bytes <= geometry.slotBytes && bytes % PAGE_BYTES === 0);
    assert.ok(ringBytes(geometry, true) <= CONTROL_BYTES + RING_BYTES_MAX);
  }
});

test('the words of the lane, the handover and the areas do not overlap in a ring of the most slots', () => {
  const geometry = { ...GEOMETRY, slots: SLOTS_MAX };
  const ring = new SharedArrayBuffer(ringBytes(geometry, true));
  const [lane, handover, areas] = [new LaneWords(ring), new HandoverWords(ring), new CompressedAreas(ring, geometry)];
  const slots = Array.from({ length: SLOTS_MAX }, (_, index) => index);
  const next = { block: 2 ** 40, slotSequence: 2 ** 33, position: PAGE_BYTES };
  for (const slot of slots) lane.publishSlotEnd(slot, slot, 2 * PAGE_BYTES);
  assert.deepEqual([handover.served, handover.wanted, handover.busy, handover.nextBlock], [false, false, false, 0]);
  Object.assign(handover, { served: true, wanted: true, busy: true, next });
  assert.deepEqual(
    slots.map((slot) => areas.take(slot)?.index),
    slots,
  );
  assert.deepEqual(handover.next, next);
  for (const slot of slots) assert.equal(lane.slotEnd(slot, slot), 2 * PAGE_BYTES);
});
