import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { SAME_WORKERS } from './child-options.ts';
import { parseSeed, SEED } from './seed.ts';

function casesOfNewProcess(seed: string) {
  const preload = `--import=${new URL('property-settings.ts', import.meta.url).href}`;
  const program = 'import * as fc from "fast-check"; console.log((await fc.sample(fc.nat(), { numRuns: 20 })).join())';
  return execFileSync(process.execPath, [preload, '--input-type=module', '-e', program], {
    cwd: import.meta.dirname,
    env: { ...process.env, MILLRACE_SEED: seed },
    encoding: 'utf8',
  });
}

const skip = SAME_WORKERS.length === 0 && 'this file was not started by npm test';
test('the test runner gives properties the seed of the run', { skip }, async () => {
  assert.deepEqual(await fc.sample(fc.nat(), { numRuns: 20 }), await fc.sample(fc.nat(), { numRuns: 20, seed: SEED }));
});

test('every process draws the same cases unless MILLRACE_SEED changes them', () => {
  const cases = casesOfNewProcess('');
  assert.equal(casesOfNewProcess(''), cases);
  assert.notEqual(casesOfNewProcess('77'), cases);
});

test('a negative seed from a fast-check report draws the cases of that report', async () => {
  assert.equal(casesOfNewProcess('-5').trim(), (await fc.sample(fc.nat(), { numRuns: 20, seed: -5 })).join());
});

test('a seed that is not a 32-bit integer is refused', () => {
  for (const text of ['abc', '1.5', ' ', '1e3', '4294967296', '-2147483649']) {
    assert.throws(() => parseSeed(text), /MILLRACE_SEED must be a 32-bit integer/);
  }
});
