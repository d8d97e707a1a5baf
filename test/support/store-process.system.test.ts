import assert from 'node:assert/strict';
import { test } from 'node:test';
import { StoreProcess } from './store-process.ts';

test('a call to a store process that has died reports its end', async (t) => {
  const child = await StoreProcess.start(t);
  await child.kill();
  await assert.rejects(child.call('flush'), { code: 'ENDED' });
});
