import assert from 'node:assert/strict';
import { test } from 'node:test';
import { lackedDescriptors } from '../../../src/store/threads/thread-shortage.ts';

test('an installed package that fails to load is retried after the shortage is over, but not for ever', () => {
  const failure = (name: string) => new Error(`Cannot find package '${name}' imported from /app/worker.js`);
  assert.equal(lackedDescriptors(failure('xxhash-wasm')), false);
  const verdicts = Array.from({ length: 30 }, () =>
    lackedDescriptors(failure('/app/node_modules/xxhash-wasm/index.js')),
  );
  assert.equal(verdicts.indexOf(false), 20);
});
