/** What the merge gate does to save time must not hide a failure. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';

const PROGRAM = `
  import '${import.meta.resolve('./untracked-promises.ts')}';
  import { executionAsyncResource } from 'async_hooks';
  import { suite, test } from 'node:test';
  import { SeededRandom } from '${import.meta.resolve('../../src/base/random.ts')}';
  const waitsAfter = (action) => async () => {
    await null;
    action();
    await new Promise(() => {});
  };
  suite('outer', () => {
    test('throws', waitsAfter(() => setImmediate(() => new SeededRandom(1).bytes(-1))));
    test('rejects', waitsAfter(() => Promise.reject(new Error('unhandled'))));
    test('is not followed', async () => {
      await null;
      if (executionAsyncResource() instanceof Promise) throw new Error('followed');
    });
  });`;

test('an uncaught error fails the running test alone, and is reported with its position in the source', () => {
  const { NODE_TEST_CONTEXT: _, FORCE_COLOR: __, ...env } = process.env;
  const reporter = `--test-reporter=${import.meta.resolve('../../scripts/test-reporter.mjs')}`;
  const args = [reporter, '--input-type=module', '--eval', PROGRAM];
  const { status, stdout } = spawnSync(process.execPath, args, { env, encoding: 'utf8' });
  assert.equal(status, 1);
  assert.match(stdout, /✖ throws.*✖ rejects.*✔ is not followed/s);
  assert.match(stdout, /src.base.random\.ts:\d+/);
});

test('the summary shows the failures and the totals, but no test that passed', () => {
  const { NODE_TEST_CONTEXT: _, ...env } = process.env;
  const reporter = `--test-reporter=${import.meta.resolve('../../scripts/test-summary.mjs')}`;
  const args = [reporter, '--input-type=module', '--eval', PROGRAM];
  const { status, stdout } = spawnSync(process.execPath, args, { env, encoding: 'utf8' });
  assert.equal(status, 1);
  assert.match(stdout, /✖ throws.*✖ rejects.*ℹ fail 2/s);
  assert.doesNotMatch(stdout, /is not followed/);
});
