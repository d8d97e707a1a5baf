/** Consumers of a local store in processes that get SIGKILL. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { shortOrLong } from '../../support/length.ts';
import { StoreFolder, texts } from '../../support/test-store.ts';
import { keyed } from '../running.ts';
import { checkKills, runChild } from './kills.ts';

for (const kind of shortOrLong<('stream' | 'feed')[]>(['stream'], ['stream', 'feed'])) {
  test(`a ${kind} is consumed whole and in order through kills`, (t) =>
    checkKills(t, { dir: new StoreFolder(t).dir }, kind));
}

// Each takes up to six processes. The short form leaves this to the simulated machine.
for (const fuse of shortOrLong([], [0, 1_200])) {
  test(`a record that kills its process after ${fuse} ms is the only dead letter, with one attempt`, async (t) => {
    const [folder, handled] = [new StoreFolder(t), [] as string[]];
    const values = ['a0', 'slow', 'b0', 'fatal', 'follows', 'a1', 'c0'];
    const first = await folder.open();
    await (await first.stream('s')).appendMany(keyed(...values));
    await first.close();
    let kills = 0;
    while (await runChild(t, { place: { dir: folder.dir }, fuse }, handled)) assert.ok((kills += 1) <= 5);
    const store = await folder.open();
    assert.deepEqual(await texts((await store.stream('dead')).read()), ['fatal']);
    assert.deepEqual(new Set([...handled, 'fatal']), new Set(values));
    t.diagnostic(`${kills} kills`);
  });
}
