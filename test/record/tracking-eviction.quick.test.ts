import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { OVERTAKEN_DAYS } from '../../src/limits/limits.ts';
import { ageOvertaken, isEvictionMarker, surplusDateMarkers } from '../../src/record/tracking-eviction.ts';

function age(offsets: Map<string, number>, firstOffset: number, today: number): void {
  for (const [reference, offset] of ageOvertaken(offsets, firstOffset, today)) {
    if (offset === undefined) offsets.delete(reference);
    else offsets.set(reference, offset);
  }
}

test('a consumer goes on the eighth day after it was overtaken, and markers stay few', async () => {
  const steps = fc.array(fc.record({ days: fc.nat(3), trim: fc.nat(3) }), { minLength: 20, maxLength: 60 });
  await fc.assert(
    fc.property(steps, (history) => {
      const offsets = new Map(Array.from({ length: 50 }, (_, offset) => [`at ${offset}`, offset]));
      const overtakenOn: number[] = [];
      let [today, firstOffset] = [20_000, 0];
      for (const { days, trim } of history) {
        today += days;
        firstOffset += trim;
        while (overtakenOn.length < firstOffset - 1) overtakenOn.push(today);
        age(offsets, firstOffset, today);
        for (let offset = 0; offset < 50; offset += 1) {
          assert.equal(offsets.has(`at ${offset}`), today - (overtakenOn[offset] ?? today) <= OVERTAKEN_DAYS);
        }
        assert.ok([...offsets.keys()].filter(isEvictionMarker).length <= OVERTAKEN_DAYS + 1);
        assert.equal(ageOvertaken(offsets, firstOffset, today).size, 0, 'nothing is left to do');
      }
    }),
    { seed: 18 },
  );
});

test('a date from a clock that was years ahead does not keep a consumer', () => {
  const offsets = new Map([['slow', 1]]);
  age(offsets, 5, 30_000);
  age(offsets, 5, 20_000);
  age(offsets, 5, 20_000 + OVERTAKEN_DAYS);
  assert.ok(offsets.has('slow'));
  age(offsets, 5, 20_001 + OVERTAKEN_DAYS);
  assert.equal(offsets.size, 0);
});

test('date markers go with their records, and the lowest go when room is short', () => {
  const markers = new Map(Object.entries({ middle: 6, low: 4, high: 9 }));
  assert.deepEqual(surplusDateMarkers(markers, 6, 3), ['low']);
  assert.deepEqual(surplusDateMarkers(markers, 0, 1), ['middle', 'low']);
  assert.equal(surplusDateMarkers(markers, 0, -1).length, 3);
});
