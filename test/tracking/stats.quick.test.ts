import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { StoreFolder } from '../support/test-store.ts';

const MODES = {
  'with a WAL': {},
  'without a WAL': { wal: false, diskless: { slots: 3, slotBytes: 64 * 1024, interval: 5 } },
} as const;

for (const [mode, options] of Object.entries(MODES)) {
  suite(`tracking statistics ${mode}`, () => {
    test('count each consumer once, from its first offset until it is deleted', async (t) => {
      const folder = new StoreFolder(t);
      let store = await folder.open(options);
      const references = () => store.stats().tracking?.references;
      const stream = await store.stream('orders');
      await stream.appendMany(['a', 'b', 'c', 'd']);
      await stream.storeOffset('slow', 0);
      assert.equal(references(), 1);
      await stream.storeOffset('gone', 3);
      await stream.storeOffset('fast', 2, { durable: true });
      assert.equal(references(), 3);
      assert.match(store.metrics(), /^millrace_tracking_references 3$/m);
      await stream.storeOffset('fast', 3);
      assert.equal(references(), 3);
      await stream.deleteOffset('gone');
      assert.equal(references(), 2);
      await store.flush();
      await stream.trim(2);
      assert.equal(references(), 2);
      await store.close();

      store = await folder.open(options);
      const reopened = await store.stream('orders');
      await reopened.append('e');
      // Without a WAL, neither opening nor appending lists the consumers.
      assert.equal(references(), 'wal' in options ? 0 : 2);
      await reopened.queryOffset('fast');
      assert.equal(references(), 2);
      await store.deleteStream('orders');
      assert.equal(references(), 0);
    });

    test('list streams that are named like properties of Object', async (t) => {
      const store = await new StoreFolder(t).open(options);
      const names = ['__proto__', 'constructor'];
      for (const name of names) {
        const stream = await store.stream(name);
        await stream.storeOffset('billing', await stream.append('a'), { durable: true });
      }
      assert.deepEqual(Object.keys(store.stats().tracking?.streams ?? {}), names);
    });
  });
}
