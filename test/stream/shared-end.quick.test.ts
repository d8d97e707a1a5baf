import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { StreamContext } from '../../src/stream/context.ts';
import { sharedEnd } from '../../src/stream/shared-end.ts';
import { SimulatedTime } from '../../src/testing/simulated-time.ts';

test('an empty append does not wait for a coordinator that hangs, or beyond its signal', async () => {
  const timers = new SimulatedTime();
  const context = { timers, coordinator: { findRuns: () => new Promise(() => undefined) } } as unknown as StreamContext;
  const caller = new AbortController();
  const [patient, hasty] = [sharedEnd(context, 1, 7), sharedEnd(context, 1, 8, caller.signal)];
  caller.abort();
  assert.equal(await hasty, 8);
  timers.advance(2_000);
  assert.equal(await patient, 7);
});
