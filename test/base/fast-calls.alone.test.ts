/** Node 26 aborts if a collection inside a fast API call discards the calling code, so such calls must not allocate. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { bytesEqual } from '../../src/base/bytes.ts';

test('writing concatenated text survives the collection of what its optimized caller refers to', () => {
  const program = `
    import { writeText } from '${import.meta.resolve('../../src/base/write-text.ts')}';
    const [bytes, start] = [Buffer.alloc(200_000), 'x'.repeat(60_000)];
    let written = 0;
    for (let round = 0; round < 20; round += 1) {
      const make = new Function('writeText', 'bytes', 'start', \`return (count, doomed) => { // \${round}
        let sum = doomed ? doomed.a : 0;
        while (count-- > 0) sum += writeText(bytes, 0, start + (count % 10));
        return sum;
      };\`);
      const write = make(writeText, bytes, start);
      let doomed = Object.assign(Object.create({}), { a: 1 });
      %PrepareFunctionForOptimization(writeText);
      %PrepareFunctionForOptimization(write);
      write(50, doomed);
      write(50, null);
      %OptimizeFunctionOnNextCall(write);
      write(2, doomed);
      doomed = null;
      written = write(200, null);
    }
    console.log(written);`;
  const flags = ['--allow-natives-syntax', '--gc-global', '--max-semi-space-size=1', '--retain-maps-for-n-gc=0'];
  const output = execFileSync(process.execPath, [...flags, '--input-type=module', '--eval', program]);
  assert.equal(Number(output), 200 * 60_001);
});

test('comparing short arrays gives them no buffer', () => {
  const id = new Uint8Array(64).fill(7);
  const copies = Array.from({ length: 50_000 }, () => id.slice());
  const before = process.memoryUsage().arrayBuffers;
  assert.ok(copies.every((copy) => bytesEqual(copy, id)));
  assert.ok(process.memoryUsage().arrayBuffers - before < 1_000_000);
  for (const other of [id.with(63, 8), id.subarray(1), new Uint8Array(65).fill(7)]) assert.ok(!bytesEqual(id, other));
});
