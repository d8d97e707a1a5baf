/** What a replica does without being asked: at exit, in a quiet store, and to keep its points easy to list. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { backupKey, decodeHead, encodeHead } from '../../src/backup/target/format.ts';
import { SeededRandom } from '../../src/base/random.ts';
import { backups, MillraceError } from '../../src/index.ts';
import { filesBelow } from '../golden/fixtures.ts';
import { steered } from '../support/steered-object-store.ts';
import { append, HOUR, Scene, ticks, valuesOf } from './scene.ts';

suite('a replica, by itself,', () => {
  test('sends the last point of a program that ends without close(), and lets the next one start at once', async (t) => {
    const scene = new Scene(t);
    const program = `
      const { open } = await import(${JSON.stringify(new URL('../../dist/bundle/index.js', import.meta.url))});
      const [dir, target] = process.argv.slice(1);
      const store = await open({ dir, replica: { target, interval: ${HOUR}, wait: 0 } });
      const stream = await store.stream('s');
      await stream.storeOffset('reader', await stream.append('early'));
      process.once('beforeExit', () => process.once('beforeExit', () => stream.append('late')));`;
    for (const name of ['first', 'second'])
      execFileSync(process.execPath, ['--input-type=module', '-e', program, scene.path(name), scene.target]);
    const restored = await scene.restored();
    assert.deepEqual(await valuesOf(restored), ['early', 'late', 'early', 'late']);
    assert.equal(await (await restored.stream('s')).queryOffset('reader'), 2);
  });

  for (const where of ['a segment', 'the WAL', 'the WAL of an earlier process']) {
    test(`drops a deleted record in ${where} from the target of a quiet store, and then rests`, async (t) => {
      const scene = new Scene(t);
      const secret = Buffer.from(new SeededRandom(1).bytes(32));
      const isKept = (): boolean =>
        filesBelow(scene.target).some((key) => readFileSync(join(scene.target, key)).includes(secret));
      let store = await scene.open('store', { retain: HOUR });
      await (await store.stream('s')).append(secret);
      if (where === 'a segment') await store.flush();
      await store.replicated();
      await store.deleteStream('s');
      await store.replicated();
      await store.flush();
      if (where.endsWith('process')) store = await store.close().then(() => scene.open('store', { retain: HOUR }));
      assert.ok(isKept());
      for (let round = 0; round < 3; round += 1) {
        scene.skew += 1.2 * HOUR;
        await ticks(scene, store);
      }
      assert.ok(!isKept());
      scene.requests.length = 0;
      scene.skew += 10 * HOUR;
      await ticks(scene, store);
      assert.deepEqual([scene.requests.filter((request) => !request.startsWith('list')), scene.failures], [[], []]);
    });
  }

  test('is pruned by a newcomer that takes no write, as far as the last writer would', async (t) => {
    const scene = new Scene(t);
    const lost = await scene.open('lost', { retain: 3 * HOUR, interval: 2 * HOUR });
    await append(lost, 'a');
    await lost.replicated();
    const [all, next] = [await backups(scene.target), await scene.open('next', { retain: HOUR })];
    for (const left of [all, all.slice(-1)]) {
      scene.skew += 2 * HOUR;
      await ticks(scene, next);
      assert.deepEqual(await backups(scene.target), left);
    }
  });

  test('is not left behind by upkeep during the last upload', async (t) => {
    const scene = new Scene(t);
    const store = await scene.open('store');
    await (await store.stream('s', { ifNew: { retention: { maxAge: HOUR } } })).append('a');
    const trimmed = new Promise((resolve) => store.once('trim', resolve));
    scene.steer = async (call, key) => {
      if (call !== 'create' || !key.endsWith('.backup')) return;
      scene.skew += 2 * HOUR;
      scene.fire(10_000);
      await trimmed;
    };
    await store.close();
    assert.equal(store.hasLeftReplicaBehind, false);
  });

  test('needs no permission to delete with retain: Infinity', async (t) => {
    const scene = new Scene(t);
    scene.steer = (call) => {
      if (call === 'delete') throw new MillraceError('ERR_MILLRACE_REFUSED', 'access denied');
    };
    for (const name of ['store', 'store', 'next']) {
      const store = await scene.open(name, { retain: Infinity, wait: 0 });
      for (const value of ['a', 'b', 'c']) await append(store, value).then(() => store.replicated());
      await store.close();
    }
    assert.deepEqual(scene.failures, []);
    assert.equal(scene.requests.filter((request) => request.startsWith('delete')).length, 2);
    assert.equal((await valuesOf(await scene.restored())).length, 9);
  });

  test('indexes its points, so that a list of them takes few requests', async (t) => {
    const scene = new Scene(t);
    await (await scene.open('store')).close();
    const first = readFileSync(join(scene.target, backupKey(1)));
    const head = decodeHead(first.subarray(0, 128), backupKey(1), first.length);
    for (let number = 2; number < 380; number += 1)
      writeFileSync(
        join(scene.target, backupKey(number)),
        Buffer.concat([encodeHead({ ...head, number }), first.subarray(128)]),
      );
    const store = await scene.open('store', { retain: HOUR });
    while ((store.stats().replica?.point ?? 0) < 384) await append(store, 'a').then(() => store.replicated());
    let requests = 0;
    const listed = await backups(steered(scene.target, () => void (requests += 1)));
    assert.ok(listed.length > 380 && requests <= 6, `${requests} requests for ${listed.length} points`);
    const indexes = (): string[] => filesBelow(scene.target).filter((key) => key.endsWith('.heads'));
    const [torn = '', , lost = ''] = indexes();
    writeFileSync(join(scene.target, torn), 'torn');
    rmSync(join(scene.target, lost));
    assert.deepEqual(await backups(scene.target), listed);
    scene.skew += 2 * HOUR;
    for (let step = 0; step < 7; step += 1) await ticks(scene, store);
    assert.deepEqual(indexes(), []);
  });
});
