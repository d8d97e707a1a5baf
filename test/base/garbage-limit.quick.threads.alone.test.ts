import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { collectGarbage } from '../../src/base/collect-garbage.ts';
import {
  budgetRule,
  fullHeapRule,
  GarbageLimit,
  type GarbageRule,
  limitGarbage,
  READ_RULE,
} from '../../src/base/garbage-limit.ts';
import { KIB, MIB } from '../../src/limits/limits.ts';

/** A heap whose watched part has `live` bytes, and whose other part has `other`. */
function watched(rule: GarbageRule, live = 0, other = 0) {
  const heap = { live, garbage: 0, most: 0, measures: 0, collections: [] as string[] };
  const limit = new GarbageLimit(rule, {
    measure: () => {
      heap.measures += 1;
      return { bufferBytes: other, objectBytes: other, [rule.watches]: heap.live + heap.garbage };
    },
    collect: (collection) => {
      heap.garbage = 0;
      heap.collections.push(collection);
    },
  });
  limit.look();
  /** Each step leaves `bytes` behind, and is followed by a look. Returns the number of collections so far. */
  const grow = (steps: number, bytes: number, kind: 'live' | 'garbage' = 'garbage'): number => {
    for (let step = 0; step < steps; step += 1) {
      heap[kind] += bytes;
      heap.most = Math.max(heap.most, heap.live + heap.garbage);
      limit.spent(rule.workPerLook);
    }
    return heap.collections.length;
  };
  return { heap, limit, grow };
}

const smallHeapRule = fullHeapRule(() => 100 * MIB);

test('reads get a minor collection for each 8 MiB of buffers, whatever was there before', () => {
  const { heap, grow } = watched(READ_RULE, 100 * MIB);
  assert.deepEqual([grow(7, MIB), grow(1, MIB), grow(7, MIB), grow(1, MIB)], [0, 1, 1, 2]);
  assert.deepEqual(heap.collections, ['minor', 'minor']);
});

test('they get none while the allocations of the application make V8 collect by itself', () => {
  const { heap, grow } = watched(READ_RULE, 100 * MIB);
  for (let round = 0; round < 100; round += 1) {
    grow(7, MIB);
    heap.garbage = 0;
  }
  assert.deepEqual(heap.collections, []);
});

test('buffers that the application keeps cause one collection for each limit, and none after that', () => {
  const { grow } = watched(READ_RULE);
  assert.deepEqual([grow(80, MIB, 'live'), grow(100, 0)], [10, 10]);
});

test('small steps of work share one look at the heap', () => {
  for (const [rule, work, looks] of [
    [READ_RULE, 4 * KIB, 10],
    [smallHeapRule, 16, 20],
  ] as const) {
    const { heap, limit } = watched(rule);
    for (let step = 0; step < 1_280; step += 1) limit.spent(work);
    assert.equal(heap.measures, 1 + looks);
  }
});

test('objects get a minor collection as soon as both generations exceed 80% of the old space', () => {
  assert.equal(watched(smallHeapRule, 10 * MIB).grow(1_000, 64 * KIB), 0);
  const { heap, grow } = watched(smallHeapRule, 61 * MIB);
  assert.deepEqual([grow(1_000, MIB), heap.most, heap.collections[0]], [50, 81 * MIB, 'minor']);
});

test('a heap whose live objects exceed that gets one for each MiB of garbage', () => {
  const { grow } = watched(smallHeapRule, 90 * MIB);
  assert.deepEqual([grow(1_000, 0), grow(1_000, MIB / 8)], [0, 125]);
});

test('under a budget, a full collection follows when buffers have grown by the limit, and once for live ones', () => {
  const { heap, grow } = watched(budgetRule(100));
  assert.deepEqual([grow(1, 99), grow(1, 1), grow(1, 0)], [0, 1, 1]);
  assert.deepEqual([grow(1, 500, 'live'), grow(1, 0), grow(1, 99), grow(1, 1)], [2, 2, 2, 3]);
  assert.equal(heap.collections[0], 'major');
});

test('a large heap is collected less often, and one without a budget never', () => {
  const { grow } = watched(budgetRule(100), 0, 2_000);
  assert.deepEqual([grow(1, 999), grow(1, 1)], [0, 1]);
  assert.equal(limitGarbage(Infinity), undefined);
});

test('a budget collects the garbage of its thread on a timer, without giving the program a global gc', () => {
  const url = new URL('../../src/base/garbage-limit.ts', import.meta.url).href;
  const script = `import('${url}').then(({ limitGarbage }) => {
    limitGarbage(2 ** 20);
    const dropped = new WeakRef({});
    globalThis.kept = new Uint8Array(2 ** 24);
    setTimeout(() => console.log(dropped.deref(), globalThis.gc), 200);
  });`;
  const env = { NO_COLOR: '1' };
  assert.equal(execFileSync(process.execPath, ['--eval', script], { encoding: 'utf8', env }), 'undefined undefined\n');
});

test('a collection leaves on the flag that the application has set', (t) => {
  setFlagsFromString('--expose-gc');
  t.after(() => setFlagsFromString('--no-expose-gc'));
  collectGarbage('major');
  assert.equal(runInNewContext('typeof gc'), 'function');
});

test('flags that the application has fixed are left alone, also by a thread that was not given them', () => {
  const url = new URL('../../src/base/collect-garbage.ts', import.meta.url).href;
  const collect = `import('${url}').then((module) => module.collectGarbage('minor'))`;
  const script = `${collect}
    .then(() => events.once(new worker_threads.Worker("${collect}", { eval: true, execArgv: [] }), 'exit'))
    .then(([code]) => console.log(code, vm.runInNewContext('[typeof gc, typeof sweep].join()')));`;
  const run = (flag: string): string => execFileSync(process.execPath, [flag, '--eval', script], { encoding: 'utf8' });
  assert.equal(run('--freeze-flags-after-init'), '0 undefined,undefined\n');
  assert.equal(run('--expose-gc-as=sweep'), '0 undefined,function\n');
});

test('a worker that alone has loaded millrace collects only if the command line shows that flags may be set', () => {
  const url = new URL('../../src/base/collect-garbage.ts', import.meta.url).href;
  const inWorker = `const v8 = require('node:v8'), set = v8.setFlagsFromString;
    v8.setFlagsFromString = (flag) => (set(flag), (process.exitCode = 7));
    import('${url}').then((module) => module.collectGarbage('minor'));`;
  const start = `new worker_threads.Worker(process.env.CODE, { eval: true, execArgv: [] }).on('exit', console.log)`;
  const run = (...args: string[]): string =>
    execFileSync(process.execPath, args, { encoding: 'utf8', env: { CODE: inWorker } });
  assert.equal(run('--freeze-flags-after-init', '--eval', start), '0\n');
  assert.equal(run('--freeze-flags-after-init', '--eval', `process.title = 'service'; ${start}`), '0\n');
  assert.equal(run('--eval', start), process.platform === 'linux' ? '7\n' : '0\n');
});
