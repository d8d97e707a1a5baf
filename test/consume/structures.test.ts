import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { ManualClock } from '../../src/base/clock.ts';
import { decodeSpans, encodeSpans, extend, outside, type Span, within } from '../../src/products/consume/finished.ts';
import { Schedule } from '../../src/products/consume/schedule.ts';
import { countEntries, pushEntry, splitTree } from '../../src/products/consume/trees.ts';

test('trees are a queue in logarithmic memory', async () => {
  const moves = fc.array(fc.tuple(fc.constantFrom('push', 'push', 'shift', 'pop'), fc.nat(300)), { maxLength: 30 });
  await fc.assert(
    fc.property(moves, (list) => {
      const [trees, model, stored] = [[] as number[], [] as number[], [] as ReturnType<typeof pushEntry>[]];
      for (const [move, times] of list) {
        for (let left = times; left > 0; left -= 1) {
          const index = () => (move === 'shift' ? 0 : trees.length - 2);
          if (move === 'push') model.push(stored.push(pushEntry(trees, stored.length)) - 1);
          else if (model.length > 0) {
            while (trees[index() + 1] !== 1) splitTree(trees, index(), stored[trees[index()]!]!);
            assert.equal(trees.splice(index(), 2)[0], model[move]());
          }
        }
        assert.equal(countEntries(trees), model.length);
        assert.ok(trees.length / 2 <= 4 * Math.log2(stored.length + 2), String(trees));
      }
    }),
  );
});

test('a schedule gives its waiters by time, and those of one time in their order', async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(5), { size: 'medium' }), (delays) => {
      const schedule = new Schedule(new ManualClock(0));
      const waiters = delays.map((delay) => ({ delay, turn: 0 }));
      for (const waiter of waiters) schedule.add(waiter, waiter.delay);
      assert.deepEqual(
        waiters.map(() => schedule.take()),
        waiters.toSorted((left, right) => left.delay - right.delay),
      );
      assert.equal(schedule.firstTurn, Infinity);
    }),
  );
});

test('spans are a set of places', async () => {
  const placesOf = (spans: Span[]) =>
    spans.flatMap(([from, to]) => Array.from({ length: to - from }, (_, n) => from + n));
  await fc.assert(
    fc.property(fc.uniqueArray(fc.nat(30), { minLength: 1 }), fc.nat(30), fc.nat(30), (places, from, to) => {
      const [spans, all] = [[] as Span[], placesOf([[from, to]])];
      for (const place of places.sort((left, right) => left - right)) extend(spans, place, place + 1);
      assert.deepEqual(placesOf(decodeSpans(encodeSpans(spans))), places);
      assert.deepEqual(
        placesOf(within(spans, from, to)),
        all.filter((place) => places.includes(place)),
      );
      assert.deepEqual(
        placesOf(outside(spans, from, to)),
        all.filter((place) => !places.includes(place)),
      );
    }),
  );
});
