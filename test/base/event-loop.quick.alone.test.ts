import assert from 'node:assert/strict';
import { test } from 'node:test';
import { run } from '../support/child-processes.ts';

test('one object of nextTick outlives full collections, and with it their hidden class', async () => {
  const program = `
    const ticks = [];
    const init = (id, type, trigger, tick) => type === 'TickObject' && ticks.push(new WeakRef(tick));
    require('node:async_hooks').createHook({ init }).enable();
    import(${JSON.stringify(new URL('../../dist/bundle/index.js', import.meta.url))}).then(() => setTimeout(() => {
      gc();
      console.log(String(ticks.filter((tick) => tick.deref()).length));
    }));`;
  assert.equal((await run(process.execPath, ['--expose-gc', '-e', program])).trim(), '1');
});
