import assert from 'node:assert/strict';
import { test } from 'node:test';
import { problemOf, type Run } from './verdict.ts';

const PASSED = '=== Test 0081_admin PASSED ===\n';
const RUN: Run = { code: 0, output: `[ part:12: PASS (0.1s) ]\n${PASSED}`, connections: 1 };

test('a librdkafka test passes only if it ran to its end against the listener', () => {
  const judge = (change: Partial<Run>): string =>
    problemOf({ test: '0081', subtest: 'part' }, { ...RUN, ...change }) ?? 'pass';
  assert.equal(judge({}), 'pass');
  assert.match(judge({ output: 'ALL TESTS PASSED' }), /the test was skipped/);
  assert.match(judge({ output: `[ part:12: SKIP: too old ]\n${PASSED}` }), /the subtest was skipped/);
  assert.match(judge({ connections: 0 }), /never connected/);
  assert.match(judge({ code: null }), /crashed/);
  assert.equal(judge({ output: `### Test "x" failed at a.c:1 at noon: ###\nwhy\n${RUN.output}` }), 'a.c:1 why');
});
