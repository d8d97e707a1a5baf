import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MemoryObjectStore } from '../../src/object/memory-object-store.ts';
import { objectStoreContract } from '../../src/testing/object-store-contract.ts';

test('a failed history of the contract reports the error of the store as its cause', async (t) => {
  const store = new MemoryObjectStore();
  const cause = new Error('reads fail');
  t.mock.method(store, 'read', () => Promise.reject(cause));
  const steps: (() => unknown)[] = [];
  objectStoreContract('unreadable', async () => ({ store, dispose: () => store.close() }), {
    describe: (_name, body) => body(),
    beforeEach: (body) => steps.push(body),
    afterEach: () => undefined,
    test: (name, body) => name.startsWith('any history') && steps.push(body),
  });
  await assert.rejects(
    async () => {
      for (const step of steps) await step();
    },
    { cause },
  );
});
