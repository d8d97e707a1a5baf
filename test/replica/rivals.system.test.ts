/** Second writers, older copies, lost answers and other stores at a replica's target. */
import assert from 'node:assert/strict';
import { cpSync } from 'node:fs';
import { suite, test } from 'node:test';
import { backups, MillraceError, restore, type Store, verifyBackup } from '../../src/index.ts';
import { steered } from '../support/steered-object-store.ts';
import { coded, listing } from '../support/test-store.ts';
import { play, stepsOf } from './model.ts';
import { fenced, HOUR, outage, ROOMY, Scene } from './scene.ts';

const NOT_OWNER = coded('ERR_MILLRACE_NOT_OWNER');
const FOREIGN = coded('ERR_MILLRACE_FOREIGN_FILE');

suite('the history of a replica', () => {
  test('is closed to a former writer, though pruning has freed its next number', async (t) => {
    const scene = new Scene(t);
    const first = await scene.open('first', { retain: 0 });
    await play(first, 0, 4, () => first.replicated());
    const second = await scene.open('second', { retain: 0 });
    await play(second, 4, 8, () => second.replicated());
    const before = listing(scene.target);
    await play(first, 4, 12);
    await assert.rejects(first.replicated(), NOT_OWNER);
    await assert.rejects(first.stream('refused'), fenced('replaced'));
    await first.close();
    await assert.rejects(scene.open('first'), NOT_OWNER);
    assert.deepEqual(listing(scene.target), before);
    assert.deepEqual(await scene.history(), [8]);
  });

  test('is closed to an older copy, however far that has come since', async (t) => {
    const scene = new Scene(t);
    const store = await scene.open('store', {}, ROOMY);
    await play(store, 0, 3, () => store.replicated());
    scene.copy('store', 'snapshot');
    await restore(scene.target, { dir: scene.path('moved'), sameStore: true });
    await play(store, 3, 4, () => store.replicated());
    const before = listing(scene.target);
    for (const name of ['snapshot', 'moved']) {
      scene.steer = outage;
      const older = await scene.open(name, { retain: 0 }, ROOMY);
      await play(older, 3, 12);
      scene.steer = undefined;
      await assert.rejects(older.replicated(), NOT_OWNER);
    }
    assert.deepEqual(listing(scene.target), before);
    await play(store, 4, 5, () => store.replicated());
  });

  test('survives a point that arrives after the takeover, and releases what the successor needs', async (t) => {
    const scene = new Scene(t);
    const first = await scene.open('first');
    await (await first.stream('s')).append('kept');
    await first.flush();
    await first.replicated();
    await first.deleteStream('s');
    let second: Store | undefined;
    scene.steer = async (call, key) => {
      if (call !== 'create' || !key.endsWith('.backup')) return;
      scene.steer = undefined;
      await (await scene.open('second')).close();
      second = await scene.open('second', { retain: HOUR });
      await second.compact();
      await second.replicated();
    };
    await assert.rejects(first.replicated(), NOT_OWNER);
    assert.deepEqual(
      (await backups(scene.target)).map(({ records }) => records),
      [0, 1, 0, 1],
    );
    scene.skew = 2 * HOUR;
    await second!.deleteStream('s');
    await second!.replicated();
    assert.equal((await backups(scene.target)).length, 2);
    const { records, problems } = await verifyBackup(scene.target, { backup: 4 });
    assert.deepEqual([records, problems], [1, []]);
  });

  test('needs no conditional write, as neither rivals nor retries send a number twice', async (t) => {
    const scene = new Scene(t);
    const first = await scene.open('first');
    await play(first, 0, 1, () => first.replicated());
    let third: Store | undefined;
    const once = (suffix: string, action: () => Promise<unknown>): void => {
      scene.steer = async (call, key) => {
        if (call !== 'create' || !key.endsWith(suffix)) return;
        scene.steer = undefined;
        await action();
      };
    };
    once('.term', () => play(first, 1, 3, () => first.replicated()));
    await assert.rejects((await scene.open('second')).stream('early'), fenced('outdated'));
    once('.backup', async () => {
      third = await scene.open('third');
      await third.stream('claimed');
      await third.replicated();
    });
    await first.stream('late');
    await assert.rejects(first.replicated(), NOT_OWNER);
    await play(third!, 3, 4);
    once('.backup', () => Promise.reject(new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'it may still arrive')));
    await third!.replicated();
    const sent = scene.requests.filter((request) => /^create .*backup$/.test(request));
    assert.deepEqual(sent, [...new Set(sent)]);
    assert.equal(await stepsOf(await scene.restored()), 4);
  });

  test('keeps what a copy needs whose files are older than its lineage', async (t) => {
    const scene = new Scene(t);
    const store = await scene.open('store');
    await (await store.stream('s')).append('kept');
    await store.flush();
    await store.replicated();
    scene.copy('store', 'torn');
    await store.deleteStream('s');
    await store.replicated();
    await store.stream('more');
    await store.close();
    cpSync(scene.path('store/REPLICA'), scene.path('torn/REPLICA'));
    await (await scene.open('torn', { retain: 0 })).replicated();
    const { records, problems } = await verifyBackup(scene.target);
    assert.deepEqual([records, problems], [1, []]);
  });

  test('goes on whichever request fails, or loses its answer', async (t) => {
    const scene = new Scene(t);
    const store = await scene.open('store', { retain: 0 }, ROOMY);
    for (let failing = 0; failing < 12; failing += 1) {
      let requests = 0;
      await play(store, 3 * failing, 3 * failing + 2);
      scene.steer = () => {
        if (requests++ === failing) throw new MillraceError('ERR_MILLRACE_REFUSED', 'not now');
      };
      await store.replicated().catch(coded('ERR_MILLRACE_REFUSED'));
      scene.steer = undefined;
      for (const { backup } of await backups(scene.target))
        assert.deepEqual((await verifyBackup(scene.target, { backup })).problems, []);
      await play(store, 3 * failing + 2, 3 * failing + 3, () => store.replicated());
    }
    assert.ok(scene.failures.length >= 6);
    assert.deepEqual(await scene.history(), [36]);
  });

  test('goes on after a start with a wrong target', async (t) => {
    const scene = new Scene(t);
    for (const [round, name] of ['target', 'mistyped', 'target'].entries()) {
      const store = await scene.open('store', { target: steered(scene.path(name)) });
      await play(store, round * round, (round + 1) ** 2, () => store.replicated());
      await store.close();
    }
    assert.equal(await stepsOf(await scene.restored()), 9);
  });

  test('outlasts a clock that jumps ahead', async (t) => {
    const scene = new Scene(t);
    const store = await scene.open('store', { retain: HOUR });
    await play(store, 0, 2, () => store.replicated());
    scene.jump = 2 * HOUR;
    await play(store, 2, 3, () => store.replicated());
    assert.equal((await backups(scene.target)).length, 4);
  });

  test('prunes nothing of a store that has put its objects into the target', async (t) => {
    const scene = new Scene(t);
    await (await scene.open('store')).close();
    await assert.rejects(scene.restored({ objects: scene.target }), coded('ERR_MILLRACE_OBJECT_EXISTS'));
    const other = await scene.folder.open({ dir: scene.path('other'), objects: scene.target });
    await play(other, 0, 1, () => other.flush());
    await assert.rejects(
      scene.open('store', { retain: 0 }).then((store) => store.replicated()),
      FOREIGN,
    );
    assert.equal(await stepsOf(other), 1);
  });

  test('is never mixed with another store, its objects, or backups', async (t) => {
    const scene = new Scene(t);
    const store = await scene.open('store', {}, { objects: scene.path('objects') });
    await play(store, 0, 3, () => store.replicated());
    await assert.rejects(store.backup(scene.target, { keep: 1 }), FOREIGN);
    await store.backup(scene.path('backups'));
    await (await scene.folder.open({ dir: scene.path('other') })).close();
    for (const target of ['target', 'backups', 'objects'].map((name) => scene.path(name))) {
      const before = listing(target);
      await assert.rejects(scene.open('other', { target, retain: 0 }), FOREIGN);
      if (target !== scene.target) await assert.rejects(scene.open('missing', { target }), FOREIGN);
      assert.deepEqual(listing(target), before);
    }
    assert.equal(await stepsOf(await scene.restored()), 3);
  });
});
