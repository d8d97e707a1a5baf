import assert from 'node:assert/strict';
import { channel } from 'node:diagnostics_channel';
import { test, type TestContext } from 'node:test';
import { ManualClock } from '../../src/base/clock.ts';
import { noteUpload, QUIET_LOOKS_MAX, StallWatch } from '../../src/base/stall-watch.ts';
import { atEnd } from '../support/at-end.ts';
import { openStore } from '../support/test-store.ts';

function watched(t: TestContext) {
  const clock = new ManualClock();
  const watch = new StallWatch('mine', clock);
  atEnd(t, () => watch.stop());
  const stallsIn = (looks: number, before = (): void => undefined): boolean => {
    for (let look = 0; look < looks; look += 1) {
      before();
      watch.look();
    }
    return watch.isStalled;
  };
  const fail = (storeId = 'mine'): void => {
    clock.advance(1_000);
    channel('millrace:error').publish({ storeId, where: 'flush' });
  };
  return { clock, watch, stallsIn, fail };
}

test('only so many looks in a row without progress are a stall', (t) => {
  const { stallsIn } = watched(t);
  assert.equal(stallsIn(QUIET_LOOKS_MAX - 1), false);
  assert.equal(stallsIn(3 * QUIET_LOOKS_MAX, noteUpload), false);
  assert.equal(stallsIn(QUIET_LOOKS_MAX - 1), false);
  assert.equal(stallsIn(1), true);
});

test('transfers are no progress while flushes keep failing, until one is committed', (t) => {
  const { watch, stallsIn, fail } = watched(t);
  fail();
  fail('another');
  assert.equal(stallsIn(QUIET_LOOKS_MAX, noteUpload), false);
  fail();
  assert.deepEqual([watch.isFailing, stallsIn(QUIET_LOOKS_MAX, noteUpload)], [true, true]);
  channel('millrace:flush').publish({ storeId: 'mine' });
  assert.deepEqual([watch.isFailing, watch.isStalled], [false, false]);
});

for (const [failures, lapse] of [
  [2, 3_000],
  [60, 12_000],
] as const) {
  test(`${failures} failures a second apart count for ${lapse} ms, and then a slow upload is progress`, (t) => {
    const { clock, watch, stallsIn, fail } = watched(t);
    for (let failure = 0; failure < failures; failure += 1) fail();
    clock.advance(lapse - 1);
    assert.equal(watch.isFailing, true);
    clock.advance(1);
    assert.deepEqual([watch.isFailing, stallsIn(QUIET_LOOKS_MAX, noteUpload)], [false, false]);
    fail();
    assert.equal(watch.isFailing, true);
  });
}

test('what a worker thread transfers is progress', async (t) => {
  const { stallsIn } = watched(t);
  const store = await openStore(t);
  await (await store.stream('s')).append('a');
  stallsIn(1);
  assert.equal(stallsIn(QUIET_LOOKS_MAX), true);
  await store.flush();
  assert.equal(stallsIn(1), false);
});
