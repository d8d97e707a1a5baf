import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { totalmem } from 'node:os';
import { test } from 'node:test';
import type { WorkerOptions } from 'node:worker_threads';
import { oldSpaceBytes } from '../../src/limits/heap.ts';
import { MIB } from '../../src/limits/limits.ts';

const MODULE = JSON.stringify(new URL('../../src/limits/heap.ts', import.meta.url));
const PRINT = `import(${MODULE}).then(({ oldSpaceBytes }) => console.log(oldSpaceBytes() / ${MIB}))`;

/** In a process with these flags, on its main thread or in a worker. */
function oldSpaceMib(flags: string[], worker?: WorkerOptions): number {
  const start = `new worker_threads.Worker(${JSON.stringify(PRINT)}, ${JSON.stringify({ ...worker, eval: true })})`;
  return Number(execFileSync(process.execPath, [...flags, '--eval', worker === undefined ? PRINT : start]));
}

test('a worker finds its old space, whatever the size of its young generation', () => {
  for (const young of [{}, ...[3, 100, 192].map((size) => ({ maxYoungGenerationSizeMb: size }))]) {
    assert.equal(oldSpaceMib([], { resourceLimits: { maxOldGenerationSizeMb: 40, ...young } }), 40);
  }
});

test('flags override the limits that a worker reports, also if it has not inherited them', () => {
  const resourceLimits = { maxOldGenerationSizeMb: 96, maxYoungGenerationSizeMb: 192 };
  assert.equal(oldSpaceMib(['--max-old-space-size=300'], { resourceLimits, execArgv: [] }), 300);
  assert.equal(oldSpaceMib(['--max-semi-space-size=100'], { resourceLimits, execArgv: [] }), 96);
});

test('the main thread takes the size of its generations from its flags', () => {
  assert.equal(oldSpaceBytes(2432 * MIB, '--max-semi-space-size=128'), 2048 * MIB);
  const memoryBytes = Math.min(process.constrainedMemory() || Infinity, totalmem());
  for (const flag of ['--max-old-space-size-percentage=2.5', '--max-old-space-size-percentage 2.5']) {
    const found = oldSpaceBytes(memoryBytes, `${flag} --max-old-space-size=9000`);
    assert.equal(found, Math.floor(memoryBytes / MIB / 40) * MIB);
  }
});
