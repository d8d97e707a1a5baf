import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { InlineFlushes } from '../../src/flush/inline-flushes.ts';
import { ManualClock } from '../../src/testing/index.ts';

test('a failed count of the inline objects is reported, and commits stay inline', async () => {
  const refusal = new Error('denied');
  const totals = [{ objects: 0, runs: 0, bytes: 0 }];
  const coordinator = {
    enableInline: () => nextTurn(),
    inlineTotals: async () => totals.pop() ?? assert.fail(refusal),
  };
  const clock = new ManualClock();
  const failures: unknown[] = [];
  const failed = (error: unknown) => failures.push(error);
  const flushes = await InlineFlushes.open({ coordinator, clock, waiting: () => undefined, failed } as never);
  clock.advance(1_000);
  assert.equal(flushes.takes({ ring: new SharedArrayBuffer(0) } as never, []), true);
  await nextTurn();
  assert.deepEqual(failures, [refusal]);
});
