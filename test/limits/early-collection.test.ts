import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { EarlyCollection } from '../../src/limits/early-collection.ts';

/** For each size of the old generation in turn, whether a collection was started. */
function starts(limitBytes: number, sizes: readonly number[]): boolean[] {
  let [bytes, isStarted] = [0, false];
  const collection = new EarlyCollection({ usedBytes: () => bytes, startCollection: () => (isStarted = true) });
  return sizes.map((size) => {
    [bytes, isStarted] = [size, false];
    collection.look(limitBytes);
    return isStarted;
  });
}

test('a collection starts when the heap has grown by the limit and by half, and not again while it runs', () => {
  assert.deepEqual(starts(100, [100, 199, 200, 210, 110, 210]), [false, false, true, false, false, true]);
  assert.deepEqual(starts(100, [4_000, 5_999, 6_000]), [false, false, true]);
  assert.deepEqual(starts(Infinity, [0, 2 ** 40]), [false, false]);
});

test('V8 then collects the old generation, unless the heap is small, and the trigger takes no memory', () => {
  const program = `
    import { mock } from 'node:test';
    import { setImmediate as nextTurn } from 'node:timers/promises';
    import { EarlyCollection } from ${JSON.stringify(import.meta.resolve('../../src/limits/early-collection.ts'))};
    const collection = new EarlyCollection();
    collection.look(1);
    let isCollected = false;
    const registry = (globalThis.registry = new FinalizationRegistry(() => (isCollected = true)));
    // The growth stays live, so that it does not depend on when V8 collects by itself.
    globalThis.growth = new Array(2_000_000).fill(0);
    registry.register((globalThis.garbage = {}));
    for (let count = 0; count < 2; count += 1) gc();
    await nextTurn();
    globalThis.garbage = undefined;
    const before = process.memoryUsage.rss();
    const allocations = mock.method(Buffer, 'allocUnsafeSlow').mock;
    collection.look(Number(process.argv[1]));
    const rss = process.memoryUsage.rss();
    if (allocations.callCount() === 0) process.exit();
    // After eight idle seconds, V8 collects by itself.
    for (let waits = 0; waits < 50 && !isCollected; waits += 1) await new Promise((wake) => setTimeout(wake, 100));
    console.log(isCollected, rss - before < 2 ** 25);`;
  const outcome = (limit: string, ...flags: string[]): string =>
    execFileSync(process.execPath, [...flags, '--expose-gc', '--input-type=module', '-e', program, limit], {
      encoding: 'utf8',
    });
  assert.deepEqual([outcome('1'), outcome('Infinity')], ['true true\n', '']);
  assert.equal(outcome('1', '--max-old-space-size=128'), '');
});
