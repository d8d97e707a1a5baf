import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PagedOutput } from '../../src/segment/paged-output.ts';

test('an output whose write failed tells of that error, and writes nothing after it', async () => {
  let writes = 0;
  const sink = {
    write: async (): Promise<void> => {
      writes += 1;
      throw new Error(`write ${writes}`);
    },
    commit: async () => 0,
    abort: async () => undefined,
  };
  const output = new PagedOutput(sink, 4096);
  const page = new Uint8Array(4096);
  for (let count = 0; count < 3; count += 1) {
    output.put(page.subarray(0, Math.min(page.length, output.room)));
    await new Promise(setImmediate);
  }
  await assert.rejects(output.putAll(new Uint8Array(1_048_576)), /write 1/);
  await assert.rejects(output.settle(), /write 1/);
  assert.equal(writes, 1);
});
