/** The edge cases of a `StreamFilter` in both coordinators. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../src/base/clock.ts';
import type { Coordinator, StreamFilter } from '../../src/coordinator/coordinator.ts';
import { BENCH_START, BENCH_TIMES, type OpenCoordinator } from '../../src/testing/coordinator/bench.ts';
import { makeStream, PLAIN } from '../../src/testing/coordinator/samples.ts';

/** In order. Collations, LIKE patterns, byte escapes and UTF-8 would each put them in another. */
const NAMES = [
  ...['%', 'B', '\\', '\\356', '\\360', '_', 'a', 'a b', 'a%', 'a-2', 'aB', 'a_', 'ab', 'é', '\ud7ff'],
  ...['😀', '😀a', '\u{10ffff}', '\ue000', 'ﬁ', '\ufffd'],
];

async function names(coordinator: Coordinator, filter: StreamFilter): Promise<string[]> {
  return (await coordinator.streams(filter)).map(({ name }) => name);
}

export function streamFilters(open: OpenCoordinator): void {
  test('pages of streams follow the order of JavaScript strings, from any name and under any prefix', async (t) => {
    const opened = await open(new ManualClock(BENCH_START), BENCH_TIMES);
    t.after(() => opened.dispose());
    const { coordinator } = opened;
    assert.deepEqual(NAMES, NAMES.toSorted());
    for (const name of NAMES.toReversed()) await makeStream(coordinator, name);
    assert.deepEqual(await names(coordinator, {}), NAMES.toReversed());
    assert.deepEqual(await names(coordinator, { limit: 0 }), []);
    for (const text of ['', '\0', 'a\0', 'aa', '\ud83d', '\udc00', '\uffff', ...NAMES]) {
      const behind = NAMES.filter((name) => name > text);
      const under = NAMES.filter((name) => name.startsWith(text));
      assert.deepEqual(await names(coordinator, { after: text }), behind);
      assert.deepEqual(await names(coordinator, { after: text, limit: 2 }), behind.slice(0, 2));
      assert.deepEqual(await names(coordinator, { prefix: text, limit: 3 }), under.slice(0, 3));
      const both = behind.filter((name) => name.startsWith('a'));
      assert.deepEqual(await names(coordinator, { prefix: 'a', after: text, limit: 4 }), both.slice(0, 4));
    }
  });

  test('filters follow creations, deletions and changes of configs, also after reopening', async (t) => {
    let opened = await open(new ManualClock(BENCH_START), BENCH_TIMES);
    t.after(() => opened.dispose());
    const { coordinator } = opened;
    const reset = await makeStream(coordinator, 'f', { retention: { maxAge: 0 } });
    const gone = await makeStream(coordinator, 'e', { cleanup: 'compact' });
    const changed = await makeStream(coordinator, 'd');
    assert.deepEqual(await names(coordinator, { prefix: '' }), ['d', 'e', 'f']);
    await makeStream(coordinator, 'c', { deletionDeadline: 1 });
    await makeStream(coordinator, 'b', { retention: { maxBytes: 0 } });
    await makeStream(coordinator, 'a');
    await coordinator.deleteStream(gone);
    await coordinator.configureStream(reset, () => PLAIN);
    await coordinator.configureStream(changed, () => ({ ...PLAIN, compression: 'none' }));
    for (let round = 0; round < 2; round += 1) {
      const streamIds = [changed, gone, reset, changed, 99, 0.5];
      assert.deepEqual(await names(opened.coordinator, { prefix: '' }), ['a', 'b', 'c', 'd', 'f']);
      assert.deepEqual(await names(opened.coordinator, { configured: true }), ['d', 'c', 'b']);
      assert.deepEqual(await names(opened.coordinator, { configured: true, limit: 2 }), ['b', 'c']);
      assert.deepEqual(await names(opened.coordinator, { streamIds }), ['f', 'd']);
      assert.deepEqual(await names(opened.coordinator, { streamIds, limit: 1 }), ['d']);
      assert.deepEqual(await names(opened.coordinator, { streamIds, configured: true }), ['d']);
      assert.deepEqual(await names(opened.coordinator, { streamIds: [] }), []);
      opened = await opened.reopen();
    }
  });
}
