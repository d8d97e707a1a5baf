/** What `open` does with a replica that has nothing but a target, and with `restoreIfMissing: false`. */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, renameSync } from 'node:fs';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { replicaSettings } from '../../src/store/config/replica-options.ts';
import { until } from '../support/child-processes.ts';
import { warningsOf } from '../support/coded-warnings.ts';
import { coded, listing } from '../support/test-store.ts';
import { append, fenced, HOUR, outage, Scene, ticks, valuesOf, write } from './scene.ts';

const NEVER_RESTORES = { restoreIfMissing: false };

test('a new disk continues the offsets of the lost one', async (t) => {
  const { folder, target } = new Scene(t);
  for (const [offset, disk] of ['first', 'first', 'second'].entries()) {
    await using store = await folder.open({ dir: `${target}-${disk}`, replica: { target: pathToFileURL(target) } });
    assert.equal(await append(store, 'a'), offset);
  }
});

test('without restoreIfMissing, a store starts and restarts, and is refused where it would be restored', async (t) => {
  const scene = new Scene(t);
  for (const value of ['a', 'b']) {
    await using store = await scene.open('old', NEVER_RESTORES);
    await append(store, value);
  }
  await write(scene, 'next', 'c');
  const look = (): unknown => [listing(scene.target), listing(scene.path('old')), existsSync(scene.path('missing'))];
  const before = look();
  await assert.rejects(scene.open('missing', NEVER_RESTORES), coded('ERR_MILLRACE_STORE_NOT_FOUND', 'remove replica.'));
  await assert.rejects(scene.open('old', NEVER_RESTORES), coded('ERR_MILLRACE_NOT_OWNER', 'remove replica.'));
  assert.deepEqual(look(), before);
  assert.deepEqual(await valuesOf(await scene.open('old')), ['a', 'b', 'c']);
});

for (const restoreIfMissing of [true, false]) {
  test(`an unmounted volume stops a new disk, but no restart (restoreIfMissing: ${restoreIfMissing})`, async (t) => {
    const [scene, warnings] = [new Scene(t), warningsOf(t, 'MILLRACE_REPLICA_UNCLAIMED')];
    const replica = { target: scene.path('mount/orders'), restoreIfMissing };
    mkdirSync(replica.target, { recursive: true });
    const first = await scene.open('old', replica);
    await append(first, 'a').then(() => first.close());
    renameSync(replica.target, scene.target);
    await assert.rejects(scene.open('new', replica), coded('ERR_MILLRACE_DIRECTORY_UNUSABLE', 'mount its volume'));
    const back = await scene.open('old', replica);
    assert.deepEqual([await append(back, 'b'), warnings().length, existsSync(replica.target)], [1, 1, false]);
    renameSync(scene.target, replica.target);
    await back.close();
    assert.deepEqual(await valuesOf(await scene.open('new', { target: replica.target })), ['a', 'b']);
  });
}

test("a store that learns only after open that its target is another's takes no change", async (t) => {
  const scene = new Scene(t);
  await write(scene, 'old', 'a');
  await (await scene.folder.open({ dir: scene.path('other') })).close();
  scene.steer = outage;
  const other = await scene.open('other');
  await until('the attempt', async () => scene.failures.length > 0);
  scene.steer = undefined;
  await assert.rejects(append(other, 'b'), fenced('unclaimed', 'another store'));
});

test('an idle writer that was replaced waits for the answer of a slow target', async (t) => {
  const scene = new Scene(t);
  const old = await scene.open('old');
  await append(old, 'a').then(() => old.replicated());
  await ticks(scene, old);
  await write(scene, 'next', 'b');
  scene.steer = () => scene.pass(3_000);
  await assert.rejects(append(old, 'forked'), fenced('replaced'));
});

test('a silent target holds back only the first change after a pause', async (t) => {
  const scene = new Scene(t);
  const store = await scene.open('old');
  await append(store, 'a').then(() => store.replicated());
  await ticks(scene, store);
  const silence = Promise.withResolvers<void>();
  scene.steer = () => silence.promise;
  scene.requests.length = 0;
  const first = append(store, 'b');
  await until('the check', async () => scene.requests.length > 0);
  await scene.pass(5_000);
  await first;
  for (const value of ['c', 'd', 'e']) {
    for (let tick = 0; tick < 3; tick += 1) await scene.pass(20_000).then(() => scene.fire(HOUR));
    const offset = append(store, value);
    assert.equal(await Promise.race([offset.then(() => value), sleep(4_000, 'held', { ref: false })]), value);
  }
  silence.resolve();
});

test('the durations of a replica may have units', () => {
  const given = { interval: '1s', retain: Temporal.Duration.from({ hours: 2 }), wait: '1m', claimTimeout: '30s' };
  assert.deepEqual(replicaSettings({ target: 'replica', ...given }), {
    target: 'replica',
    restoreIfMissing: true,
    interval: 1_000,
    retain: 2 * HOUR,
    wait: 60_000,
    claimTimeout: 30_000,
  });
});
