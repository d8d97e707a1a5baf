/** The indexes behind timers: they find what a walk would, and visit only streams that change. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { atOnce } from '../../src/base/slices.ts';
import * as fc from 'fast-check';
import { apply } from '../../src/coordinator/state/apply.ts';
import { State } from '../../src/coordinator/state/state.ts';
import { buildIndex, StreamIndex, type StreamKey } from '../../src/coordinator/state/stream-index.ts';
import { STREAM_CONFIG_DEFAULT } from '../../src/record/stream-config.ts';

test('an index answers as a map of the same keys does', async () => {
  const key = fc.oneof(fc.integer({ min: 0, max: 20 }), fc.constant(Infinity));
  const streamId = fc.constantFrom(1, 2, 255, 256, 257, 600, 2 ** 31);
  await fc.assert(
    fc.property(fc.array(fc.tuple(streamId, key, key), { minLength: 30 }), (steps) => {
      const [index, model] = [new StreamIndex(), new Map<number, number>()];
      for (const [id, value, bound] of steps) {
        index.set(id, value);
        model.set(id, value);
        const below = [...model].filter(([, known]) => known < bound).map(([known]) => known);
        assert.deepEqual(
          [...index.below(bound)],
          below.sort((left, right) => left - right),
        );
        assert.equal(index.least(), Math.min(...model.values()));
      }
    }),
    { seed: 1 },
  );
});

test('once an index is built, it visits only the streams of an event', () => {
  const state = new State();
  const config = { ...STREAM_CONFIG_DEFAULT, deletionDeadline: 50 };
  for (let streamId = 1; streamId <= 1_000; streamId += 1) {
    apply(state, { type: 'streamCreated', streamId, name: `s${streamId}`, config });
  }
  const visited: number[] = [];
  const deadline: StreamKey<State> = (_, stream) => {
    visited.push(stream.streamId);
    return stream.config.deletionDeadline ?? Infinity;
  };
  assert.equal(atOnce(buildIndex(state, deadline)).least(), 50);
  visited.length = 0;
  apply(state, { type: 'streamConfigured', streamId: 700, config: { ...config, deletionDeadline: 5 } });
  assert.deepEqual([...atOnce(buildIndex(state, deadline)).below(50)], [700]);
  apply(state, { type: 'streamDeleted', streamId: 700 });
  assert.equal(atOnce(buildIndex(state, deadline)).least(), 50);
  assert.deepEqual(visited, [700]);
});
