/** A store that follows a clean close, one that was restored on purpose, and one whose target answers late. */
import assert from 'node:assert/strict';
import { readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { ChangeGate } from '../../src/base/change-gate.ts';
import { Signal } from '../../src/base/signal.ts';
import { type OpenOptions, restore, type Store } from '../../src/index.ts';
import { until } from '../support/child-processes.ts';
import { coded } from '../support/test-store.ts';
import { append, fenced, HOUR, outage, Scene, ticks, valuesOf, write } from './scene.ts';

async function closedWithObjects(t: TestContext): Promise<[Scene, OpenOptions]> {
  const scene = new Scene(t);
  const options = { objects: scene.path('objects'), requireOwner: true };
  await write(scene, 'old', 'a', options);
  return [scene, options];
}

/** Waits until a new file counts as later than all of the target's. A time in whole seconds stands for its second. */
async function afterLastUpload(scene: Scene): Promise<void> {
  const names = readdirSync(scene.target, { recursive: true, encoding: 'utf8' });
  const last = Math.max(...names.map((name) => statSync(join(scene.target, name)).mtimeMs));
  await until('a later file time', async () => {
    writeFileSync(scene.path('probe'), 'x');
    return statSync(scene.path('probe')).mtimeMs > last + (Math.round(last) % 1_000 <= 1 ? 1_000 : 1);
  });
}

/** Opens a store whose first request gets no answer for 3.5 s, which is longer than an open usually waits. */
async function openUnanswered(scene: Scene, disk: string, answers: Signal): Promise<{ opening: Promise<Store> }> {
  const requests = scene.requests.length;
  scene.steer = () => answers.wait();
  const opening = scene.open(disk);
  await until('a request', async () => scene.requests.length > requests);
  await scene.pass(3_500);
  return { opening };
}

function isOwner(store: Store): boolean {
  return /^millrace_owner 1/m.test(store.metrics());
}

test('a successor owns its objects at once, and a later start neither waits for it nor replaces it', async (t) => {
  const [scene, options] = await closedWithObjects(t);
  const next = await scene.open('next', {}, options);
  await (await scene.open('failed', { wait: 0 }, options)).close();
  assert.ok(isOwner(next));
  await append(next, 'b');
  await next.close();
  assert.deepEqual(await valuesOf(await scene.restored()), ['a', 'b']);
  await scene.folder.open({ dir: scene.path('next'), ...options });
});

test('a standby takes the objects over once the writer beside it has closed', async (t) => {
  const [scene, options] = await closedWithObjects(t);
  const old = await scene.open('old', {}, options);
  await append(old, 'b').then(() => old.replicated());
  const next = await scene.open('next', {}, options);
  assert.equal(isOwner(next), false);
  await old.close();
  await ticks(scene, next);
  assert.ok(isOwner(next));
});

test('after a start without a change, the first of the two disks to use the objects is their only owner', async (t) => {
  for (const [first, second] of [
    ['old', 'next'],
    ['next', 'old'],
  ] as const) {
    const [scene, options] = await closedWithObjects(t);
    await (await scene.open('next', {}, options)).close();
    const store = await scene.open(first, { restoreIfMissing: false }, options);
    await append(store, 'b').then(() => store.close());
    assert.deepEqual(await valuesOf(await scene.restored()), ['a', 'b']);
    await assert.rejects(scene.folder.open({ dir: scene.path(second), ...options }), coded('ERR_MILLRACE_NOT_OWNER'));
  }
});

test('the disk of a failed start is no owner once the old one has written or deleted without the replica', async (t) => {
  for (const isBefore of [true, false]) {
    const [scene, options] = await closedWithObjects(t);
    const plain = (disk: string) =>
      scene.folder.open({ dir: scene.path(disk), ...options, compaction: { deleteGrace: 0 } });
    const old = await plain('old');
    if (isBefore)
      await afterLastUpload(scene)
        .then(() => append(old, 'b'))
        .then(() => old.flush());
    await (await scene.open('failed', {}, options)).close();
    if (!isBefore) await old.deleteStream('s').then(() => old.compact());
    await assert.rejects(plain('failed'), coded('ERR_MILLRACE_NOT_OWNER'));
  }
});

test('an upload that hangs is reported although listings are answered', async (t) => {
  const [scene, answers] = [new Scene(t), new Signal()];
  const store = await scene.open('old');
  await append(store, 'a');
  scene.steer = (call) => (call === 'create' ? answers.wait() : undefined);
  const sent = store.replicated();
  const listings = () => scene.requests.filter((request) => request.startsWith('list')).length;
  let seen = listings();
  // Time passes only between listings, each of which follows the answer to the one before.
  await until('the report', async () => {
    if (listings() > seen) scene.skew += 10_000;
    seen = listings();
    scene.fire(10_000);
    return scene.failures.length > 0;
  });
  scene.steer = undefined;
  answers.notify();
  await sent;
  assert.match(String(scene.failures[0]), /has taken nothing/);
});

test('an idle successor notices another writer at its next tick', async (t) => {
  const scene = new Scene(t);
  await write(scene, 'old', 'a');
  const idle = await scene.open('idle');
  await write(scene, 'next', 'b');
  scene.fire(HOUR);
  await until('the stop', async () => idle.failure !== undefined);
  scene.steer = outage;
  await assert.rejects(append(idle, 'x'), fenced('outdated'));
});

test('an outdated successor is no owner', async (t) => {
  const [scene, options] = await closedWithObjects(t);
  const idle = await scene.open('idle', {}, options);
  assert.equal(isOwner(idle), true);
  await write(scene, 'next', 'b', options);
  await assert.rejects(append(idle, 'x'), fenced('outdated'));
  assert.equal(isOwner(idle), false);
});

test('a target that answers slowly never counts as down', async (t) => {
  const scene = new Scene(t);
  await write(scene, 'old', 'a');
  const idle = await scene.open('idle');
  await write(scene, 'next', 'b');
  scene.steer = () => {
    scene.skew += 40_000;
    scene.fire(10_000);
  };
  await assert.rejects(append(idle, 'x'), fenced('outdated'));
});

test('a restore of the latest point catches up, and one of an earlier point begins a new replica', async (t) => {
  const scene = new Scene(t);
  await write(scene, 'old', 'a');
  const { backup } = await restore(scene.target, { dir: scene.path('latest'), at: Date.now(), sameStore: true });
  await write(scene, 'old', 'mistake');
  assert.deepEqual(await valuesOf(await scene.open('latest')), ['a', 'mistake']);
  await restore(scene.target, { dir: scene.path('earlier'), backup, sameStore: true });
  for (const steer of [outage, undefined]) {
    scene.steer = steer;
    await assert.rejects(scene.open('earlier'), coded('ERR_MILLRACE_NOT_OWNER', 'give it a new, empty target'));
  }
  const target = scene.path('new-target');
  const earlier = await scene.open('earlier', { target });
  await append(earlier, 'b').then(() => earlier.close());
  assert.deepEqual(await valuesOf(await scene.open('next', { target })), ['a', 'b']);
});

test('a disk that was told it is behind takes no edit in an outage, and waits for a slow target', async (t) => {
  const scene = new Scene(t);
  await write(scene, 'old', 'a');
  const old = await scene.open('old');
  await write(scene, 'next', 'b');
  await assert.rejects(append(old, 'x'), fenced('outdated'));
  await old.close();
  scene.steer = outage;
  scene.failures.length = 0;
  const back = await scene.open('old');
  const refused = assert.rejects(append(back, 'x'), fenced('outdated'));
  await until('three attempts', async () => scene.failures.length > 2);
  scene.steer = undefined;
  await refused;
  await back.close();
  const answers = new Signal();
  const { opening } = await openUnanswered(scene, 'old', answers);
  scene.steer = undefined;
  answers.notify();
  assert.deepEqual(await valuesOf(await opening), ['a', 'b']);
});

test('a store that has opened without an answer takes edits after 5 s more', async (t) => {
  const [scene, answers] = [new Scene(t), new Signal()];
  await write(scene, 'old', 'a');
  const back = await (await openUnanswered(scene, 'old', answers)).opening;
  const { mock } = t.mock.method(ChangeGate.prototype, 'ask');
  const appended = append(back, 'b');
  await until('the wait of the edit', async () => mock.callCount() > 0);
  await scene.pass(5_000);
  assert.equal((mock.calls[0]!.this as ChangeGate).isOpen, true);
  await appended;
  scene.steer = undefined;
  answers.notify();
  await back.replicated();
  assert.deepEqual(await valuesOf(await scene.restored()), ['a', 'b']);
});
