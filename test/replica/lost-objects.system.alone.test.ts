/** A target loses objects, as to a lifecycle rule or a cleaning job, while its writer runs. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test, type TestContext } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import { MillraceError, type Store, verifyBackup } from '../../src/index.ts';
import { filesBelow } from '../golden/fixtures.ts';
import { SEED } from '../support/seed.ts';
import { coded } from '../support/test-store.ts';
import { play, stepsOf } from './model.ts';
import { append, HOUR, outage, ROOMY, Scene, ticks, valuesOf } from './scene.ts';

function keysOf(scene: Scene, ending: RegExp): string[] {
  return filesBelow(scene.target).filter((key) => ending.test(key));
}

function lose(scene: Scene, keys: readonly string[]): void {
  for (const key of keys) rmSync(join(scene.target, key));
}

/** Returns a function that counts the warnings of a loss. */
function lossWarnings(t: TestContext): () => number {
  const { mock } = t.mock.method(process, 'emitWarning', () => undefined);
  return () => mock.calls.filter((call) => JSON.stringify(call.arguments).includes('REPLICA_LOST_OBJECTS')).length;
}

/** Its latest point needs a segment, and pieces of the manifest and of the WAL. */
async function replicatedStore(scene: Scene, retain: number = 24 * HOUR): Promise<Store> {
  const store = await scene.open('store', { retain }, ROOMY);
  await append(store, 'flushed');
  await store.flush();
  await append(store, 'logged');
  await store.replicated();
  return store;
}

suite('a replica whose target loses objects', () => {
  for (const [kind, ending] of Object.entries({ segments: /seg$/, pieces: /piece$/, points: /backup$/ })) {
    test(`sends lost ${kind} again within an hour, although the store is idle`, async (t) => {
      const [scene, warnings] = [new Scene(t), lossWarnings(t)];
      const store = await replicatedStore(scene);
      lose(scene, keysOf(scene, ending));
      scene.skew += HOUR;
      await ticks(scene, store);
      assert.deepEqual(await valuesOf(await scene.restored()), ['flushed', 'logged']);
      assert.deepEqual([warnings(), scene.failures, store.stats().replica?.lag], [1, [], 0]);
    });
  }

  test('restores every point that it confirms after the next check', async (t) => {
    const [scene, random, retain] = [new Scene(t), new SeededRandom(SEED), HOUR / 10];
    const warnings = lossWarnings(t);
    const store = await scene.open('store', { retain }, ROOMY);
    for (let steps = 0; steps < 60;) {
      await play(store, steps, (steps += 8));
      if (random.below(2) === 0) await store.flush();
      if (random.below(3) === 0) await store.compact({ force: true });
      await store.replicated();
      const keys = keysOf(scene, /(seg|piece|backup)$/).filter(() => random.below(3) === 0);
      lose(scene, keys);
      scene.skew += retain;
      if (random.below(2) === 0) await play(store, steps, (steps += 2));
      await store.replicated();
      assert.equal(await stepsOf(await scene.restored()), steps);
    }
    assert.ok(warnings() > 0);
  });

  test('confirms nothing, and has a lag, until the target has taken the lost objects', async (t) => {
    const [scene, warnings] = [new Scene(t), lossWarnings(t)];
    const store = await replicatedStore(scene);
    lose(scene, keysOf(scene, /seg$/));
    scene.skew += HOUR;
    scene.steer = (call) => {
      if (call === 'create') throw new MillraceError('ERR_MILLRACE_REFUSED', 'no room');
    };
    for (let attempt = 0; attempt < 2; attempt += 1)
      await assert.rejects(store.replicated(), coded('ERR_MILLRACE_REFUSED'));
    assert.ok(store.stats().replica!.lag > 0);
    scene.steer = undefined;
    await store.replicated();
    assert.deepEqual([await valuesOf(await scene.restored()), warnings()], [['flushed', 'logged'], 1]);
  });

  test('does not take the pruning of a later writer for a loss', async (t) => {
    const [scene, warnings] = [new Scene(t), lossWarnings(t)];
    const old = await replicatedStore(scene);
    const next = await scene.open('next', { retain: 0 }, ROOMY);
    await next.deleteStream('s');
    await next.replicated();
    scene.skew += HOUR;
    await assert.rejects(old.replicated(), coded('ERR_MILLRACE_NOT_OWNER'));
    await old.close();
    assert.deepEqual([warnings(), old.hasLeftReplicaBehind], [0, false]);
  });

  test('closes an idle store without a check', async (t) => {
    const scene = new Scene(t);
    const store = await replicatedStore(scene);
    scene.skew += HOUR;
    scene.steer = outage;
    await store.close();
    assert.deepEqual([scene.failures, store.hasLeftReplicaBehind], [[], false]);
  });

  test('does not check at every call under a retain of 0, but within seconds', async (t) => {
    const scene = new Scene(t);
    const store = await replicatedStore(scene, 0);
    const listingsAfter = async (milliseconds: number): Promise<number> => {
      scene.requests.length = 0;
      scene.skew += milliseconds;
      for (let call = 0; call < 5; call += 1) await append(store, 'a').then(() => store.replicated());
      return scene.requests.filter((request) => request === 'list segments/').length;
    };
    assert.deepEqual([await listingsAfter(6_000), await listingsAfter(0), await listingsAfter(6_000)], [1, 0, 1]);
  });

  test('checks once an hour with four listings and no read, also with ten times the segments', async (t) => {
    for (const segments of [3, 30]) {
      const scene = new Scene(t);
      const store = await scene.open('store');
      for (let count = 0; count < segments; count += 1) await append(store, 'a').then(() => store.flush());
      await store.replicated();
      assert.equal(keysOf(scene, /seg$/).length, segments);
      scene.requests.length = 0;
      for (let half = 0; half < 3; half += 1) {
        scene.skew += HOUR / 2;
        await store.replicated();
      }
      const lists = ['backups/terms/', 'backups/options/', 'pieces/', 'segments/'].map((prefix) => `list ${prefix}`);
      assert.deepEqual(scene.requests, lists);
    }
  });
});

test('a backup sends again the segments that its target has lost', async (t) => {
  const scene = new Scene(t);
  const store = await scene.folder.open({ compaction: false });
  await append(store, 'one');
  await store.backup(scene.target);
  lose(scene, keysOf(scene, /seg$/));
  assert.equal((await store.backup(scene.target)).copiedObjects, 1);
  assert.deepEqual((await verifyBackup(scene.target)).problems, []);
  assert.deepEqual(await valuesOf(await scene.restored({ backup: 1 })), ['one']);
});
