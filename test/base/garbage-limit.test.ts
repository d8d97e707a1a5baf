import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { collectGarbage, GarbageLimit } from '../../src/base/garbage-limit.ts';
import { systemTimers } from '../../src/base/timers.ts';
import { SimulatedTime } from '../../src/testing/simulated-time.ts';

function watched(limitBytes: number) {
  const heap = { bufferBytes: 0, objectBytes: 0, liveBytes: 0, collections: 0 };
  const time = new SimulatedTime();
  const collect = (): void =>
    void Object.assign(heap, { bufferBytes: heap.liveBytes, collections: heap.collections + 1 });
  new GarbageLimit(limitBytes, { measure: () => heap, collect }, time.process()).look();
  const grow = (bytes: number): number => {
    heap.bufferBytes += bytes;
    time.advance(50);
    return heap.collections;
  };
  return { heap, grow };
}

test('garbage is collected when buffers have grown by the limit, and live ones cause that only once', () => {
  const { heap, grow } = watched(100);
  assert.deepEqual([grow(99), grow(1), grow(0)], [0, 1, 1]);
  heap.liveBytes = 500;
  assert.deepEqual([grow(500), grow(0), grow(99), grow(1)], [2, 2, 2, 3]);
});

test('a large heap is collected less often, and one without a limit never', () => {
  const { heap, grow } = watched(100);
  heap.objectBytes = 2_000;
  assert.deepEqual([grow(999), grow(1)], [0, 1]);
  assert.equal(watched(Infinity).grow(2 ** 40), 0);
});

test('it collects the garbage of its thread without giving the program a global gc', async () => {
  const limit = new GarbageLimit(2 ** 20, undefined, { ...systemTimers, every: () => () => undefined });
  limit.look();
  const dropped = new WeakRef({});
  await new Promise((resolve) => setImmediate(resolve));
  const kept = new Uint8Array(2 ** 28);
  limit.look();
  assert.deepEqual([dropped.deref(), kept.length, globalThis.gc], [undefined, 2 ** 28, undefined]);
});

test('a collection leaves on the flag that the application has set', (t) => {
  setFlagsFromString('--expose-gc');
  t.after(() => setFlagsFromString('--no-expose-gc'));
  collectGarbage();
  assert.equal(runInNewContext('typeof gc'), 'function');
});

test('flags that the application has fixed are left alone, also by a thread that was not given them', () => {
  const url = new URL('../../src/base/garbage-limit.ts', import.meta.url).href;
  const collect = `import('${url}').then((module) => module.collectYoungGarbage())`;
  const script = `${collect}
    .then(() => events.once(new worker_threads.Worker("${collect}", { eval: true, execArgv: [] }), 'exit'))
    .then(([code]) => console.log(code, vm.runInNewContext('[typeof gc, typeof sweep].join()')));`;
  const run = (flag: string): string => execFileSync(process.execPath, [flag, '--eval', script], { encoding: 'utf8' });
  assert.equal(run('--freeze-flags-after-init'), '0 undefined,undefined\n');
  assert.equal(run('--expose-gc-as=sweep'), '0 undefined,function\n');
});

test('a worker that alone has loaded millrace collects only if the command line shows that flags may be set', () => {
  const url = new URL('../../src/base/garbage-limit.ts', import.meta.url).href;
  const inWorker = `const v8 = require('node:v8'), set = v8.setFlagsFromString;
    v8.setFlagsFromString = (flag) => (set(flag), (process.exitCode = 7));
    import('${url}').then((module) => module.collectYoungGarbage());`;
  const start = `new worker_threads.Worker(process.env.CODE, { eval: true, execArgv: [] }).on('exit', console.log)`;
  const run = (...args: string[]): string =>
    execFileSync(process.execPath, args, { encoding: 'utf8', env: { CODE: inWorker } });
  assert.equal(run('--freeze-flags-after-init', '--eval', start), '0\n');
  assert.equal(run('--freeze-flags-after-init', '--eval', `process.title = 'service'; ${start}`), '0\n');
  assert.equal(run('--eval', start), process.platform === 'linux' ? '7\n' : '0\n');
});
