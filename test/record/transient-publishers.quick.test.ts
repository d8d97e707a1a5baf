import assert from 'node:assert/strict';
import { it } from 'node:test';
import { PUBLISHERS_MAX } from '../../src/limits/limits.ts';
import { TRANSIENT_PUBLISHER_PREFIX } from '../../src/record/tracking-eviction.ts';
import { TrackingState } from '../../src/record/tracking-state.ts';

const transient = (index: number): string => `${TRANSIENT_PUBLISHER_PREFIX}${index}`;

it("forgets Kafka's producers before an older publisher of the application", () => {
  const state = new TrackingState();
  state.published('till', 0, 0);
  for (let index = 1; index < PUBLISHERS_MAX; index += 1) state.published(transient(index), 0, index);
  const forgotten = [transient(1), transient(0), 'another till'].map((name) =>
    state.published(name, 1, PUBLISHERS_MAX),
  );
  assert.deepEqual(forgotten, [undefined, transient(2), transient(3)]);
});

it('keeps the one that has just published, even if it is the only transient one', () => {
  const state = new TrackingState();
  for (let index = 0; index < PUBLISHERS_MAX; index += 1) state.published(`till ${index}`, 0, index);
  const forgotten = [transient(0), 'a', 'b'].map((name) => state.published(name, 0, PUBLISHERS_MAX));
  assert.deepEqual(forgotten, ['till 0', transient(0), 'till 1']);
});
