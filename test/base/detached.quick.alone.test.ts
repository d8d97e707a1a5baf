import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';

const MODULE = JSON.stringify(new URL('../../src/base/detached.ts', import.meta.url));

// Node keeps contexts in frames, or with this flag on resources.
for (const flags of [[], ['--no-async-context-frame']]) {
  test(`detached work does not belong to the request that imports the library ${flags.join()}`.trim(), () => {
    const program = `
      import { AsyncLocalStorage, executionAsyncId } from 'node:async_hooks';
      const storages = [new AsyncLocalStorage(), new AsyncLocalStorage()];
      const stores = () => storages.map((storage) => storage.getStore());
      await storages[0].run({ user: 'a' }, () => storages[1].run(7, async () => {
        const { detached } = await import(${MODULE});
        const later = await detached(() => new Promise((resolve) => setTimeout(() => resolve(stores()))));
        console.log(JSON.stringify([detached(stores), later, stores(), detached(executionAsyncId) > 0]));
      }));`;
    const output = execFileSync(process.execPath, [...flags, '--input-type=module', '--eval', program]);
    assert.deepEqual(JSON.parse(String(output)), [[null, null], [null, null], [{ user: 'a' }, 7], true]);
  });
}
