/** A directory whose WAL has lost records that its replica holds must not continue that replica. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { test, type TestContext } from 'node:test';
import { warningsOf } from '../support/coded-warnings.ts';
import { coded, listing } from '../support/test-store.ts';
import { append, outage, ROOMY, Scene, valuesOf } from './scene.ts';

const VALUES = Array.from({ length: 8 }, (_, index) => `record-number-${index}`);
const SALVAGE = { ...ROOMY, salvage: true };
const isLost = coded('ERR_MILLRACE_NOT_OWNER', 'has lost records', 'empty directory');

/** Leaves `killed` as a kill would, with the first `sent` values in the replica, and corrupts the one at `offset`. */
async function corruptedScene(t: TestContext, sent: number, offset: number, how: 'zero' | 'flip'): Promise<Scene> {
  const scene = new Scene(t);
  warningsOf(t, 'MILLRACE_REPLICA_WAITING');
  const store = await scene.open('live', {}, ROOMY);
  for (const [index, value] of VALUES.entries()) {
    await append(store, value);
    if (index + 1 === sent) await store.replicated();
  }
  scene.copy('live', 'killed');
  scene.steer = () => assert.fail('the writer is dead');
  await store.close();
  scene.steer = undefined;
  const path = scene.path('killed/wal/lane-000-slot-000.wal');
  const bytes = readFileSync(path);
  const at = bytes.indexOf(VALUES[offset]!);
  writeFileSync(path, how === 'zero' ? bytes.fill(0, at) : bytes.fill(255, at, at + 1));
  return scene;
}

for (const [what, offset, how, options] of [
  ['a zeroed tail', 3, 'zero', ROOMY],
  ['a corrupt last block', 7, 'flip', ROOMY],
  ['a salvage of replicated records', 3, 'flip', SALVAGE],
] as const) {
  test(`${what} is refused, also in an outage, and an empty directory gets every record`, async (t) => {
    const scene = await corruptedScene(t, 8, offset, how);
    const before = listing(scene.target);
    for (const steer of [outage, undefined, outage]) {
      scene.steer = steer;
      await assert.rejects(scene.open('killed', {}, options), isLost);
    }
    scene.steer = undefined;
    assert.deepEqual(listing(scene.target), before);
    assert.deepEqual(await valuesOf(await scene.open('empty')), VALUES);
  });
}

test('appends without the option do not hide the loss', async (t) => {
  const scene = await corruptedScene(t, 8, 7, 'zero');
  const store = await scene.folder.open({ dir: scene.path('killed') });
  for (const value of ['a', 'b']) await append(store, value);
  await store.close();
  await assert.rejects(scene.open('killed'), isLost);
});

test('such a directory begins a new replica, and stays out of the old one', async (t) => {
  const scene = await corruptedScene(t, 8, 3, 'zero');
  warningsOf(t, 'MILLRACE_REPLICA_EMPTY');
  for (const offset of [3, 4]) {
    await using store = await scene.open('killed', { target: scene.path('other') });
    assert.equal(await append(store, 'a'), offset);
    await store.replicated();
  }
  await assert.rejects(scene.open('killed'), coded('ERR_MILLRACE_NOT_OWNER'));
});

for (const how of ['zero', 'flip'] as const) {
  test(`corruption of records that the replica lacks does not stop it (${how})`, async (t) => {
    const scene = await corruptedScene(t, 3, 3, how);
    await (await scene.open('killed', {}, SALVAGE)).replicated();
    const kept = how === 'zero' ? VALUES.slice(0, 3) : VALUES.toSpliced(3, 1);
    assert.deepEqual(await valuesOf(await scene.restored()), kept);
  });
}
