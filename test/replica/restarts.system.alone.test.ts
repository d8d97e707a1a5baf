/** The first change after a restart, a disk that others have opened meanwhile, and the last point. */
import assert from 'node:assert/strict';
import { readdirSync, rmSync } from 'node:fs';
import { test, type TestContext } from 'node:test';
import { ChangeGate } from '../../src/base/change-gate.ts';
import { Signal } from '../../src/base/signal.ts';
import { QUIET_LOOKS_MAX, StallWatch } from '../../src/base/stall-watch.ts';
import { MillraceError, type ReplicaOptions, type Store } from '../../src/index.ts';
import { consume } from '../../src/products/consume/index.ts';
import { atEnd } from '../support/at-end.ts';
import { until } from '../support/child-processes.ts';
import { warningsOf } from '../support/coded-warnings.ts';
import type { Steer } from '../support/steered-object-store.ts';
import { coded, numbered, StoreFolder } from '../support/test-store.ts';
import { append, fenced, HOUR, outage, Scene, valuesOf, write } from './scene.ts';

const refusal: Steer = () => Promise.reject(new MillraceError('ERR_MILLRACE_REFUSED', 'no'));
const failingWrites: Steer = (call) => (call === 'create' ? outage() : undefined);

/** A store on `disk` whose first append waits at its gate, beside a target that behaves as `steer`, or hangs. */
async function restarted(t: TestContext, disk: string, replica: Partial<ReplicaOptions>, steer?: Steer) {
  const [scene, answers, warnings] = [new Scene(t), new Signal(), warningsOf(t, 'MILLRACE_REPLICA_UNCLAIMED')];
  await write(scene, 'old', 'a');
  const store = await scene.open(disk, replica);
  scene.steer = steer ?? (() => answers.wait());
  const { mock } = t.mock.method(ChangeGate.prototype, 'ask');
  const appended = append(store, 'b');
  appended.catch(() => undefined);
  await until('the wait of the edit', async () => mock.callCount() > 0);
  const recover = (): Promise<void> => {
    scene.steer = undefined;
    answers.notify();
    return scene.pass(10_000);
  };
  atEnd(t, recover);
  return { scene, store, appended, warnings, recover, gate: mock.calls[0]!.this as ChangeGate };
}

function createMany(store: Store): Promise<unknown> {
  return Promise.all(numbered(700).map((name) => store.stream(name, { metadata: { text: 'm'.repeat(1_000) } })));
}

for (const disk of ['old', 'successor']) {
  test(`the ${disk} disk goes on with a warning after 5 s without an answer`, async (t) => {
    const { scene, store, appended, warnings, gate, recover } = await restarted(t, disk, {});
    assert.equal(gate.isAsked, true);
    await scene.pass(5_000);
    assert.deepEqual([gate.isOpen, await appended, warnings().length], [true, 1, 1]);
    await recover().then(() => store.replicated());
    assert.deepEqual(await valuesOf(await scene.restored()), ['a', 'b']);
  });
}

test('by default, a failed attempt ends the wait at once', async (t) => {
  const { scene, gate, warnings } = await restarted(t, 'old', {}, refusal);
  await until('the attempt', async () => scene.failures.length > 0);
  assert.deepEqual([gate.isOpen, warnings().length], [true, 1]);
});

test('a restart on its own disk waits while a slow target is answering', async (t) => {
  const answers = new Signal();
  atEnd(t, () => answers.notify());
  const { scene, gate, appended, warnings, recover } = await restarted(t, 'old', {}, () => answers.wait());
  await scene.pass(3_000);
  const requests = scene.requests.length;
  await until('the request after an answer', async () => (answers.notify(), scene.requests.length > requests + 1));
  await scene.pass(3_000);
  assert.equal(gate.isOpen, false);
  scene.steer = undefined;
  answers.notify();
  assert.deepEqual([await appended, warnings()], [1, []]);
  await recover();
});

test('with a claimTimeout, the first change waits while the target is answering, also during close()', async (t) => {
  const scene = new Scene(t);
  await write(scene, 'old', 'a');
  const back = await scene.open('old', { claimTimeout: 5_000 });
  const stream = await back.stream('s');
  await write(scene, 'next', 'b');
  scene.steer = () => scene.pass(3_000).then(() => scene.fire(10_000));
  await Promise.all([assert.rejects(stream.append('x'), fenced('outdated')), Promise.allSettled([back.close()])]);
});

test('an outage that ends before the first change does not let it pass', async (t) => {
  const scene = new Scene(t);
  await write(scene, 'old', 'a');
  await write(scene, 'next', 'b');
  scene.steer = refusal;
  const back = await scene.open('old');
  await until('the attempt', async () => scene.failures.length > 0);
  scene.steer = () => scene.pass(100);
  await assert.rejects(append(back, 'x'), fenced('outdated'));
});

test('a store that goes on without its replica replaces a long manifest log as it closes', async (t) => {
  const scene = new Scene(t);
  await write(scene, 'old', 'a');
  const plain = await scene.folder.open({ dir: scene.path('old') });
  await createMany(plain).then(() => plain.close());
  assert.ok(readdirSync(scene.path('old/manifest')).includes('0000000000000002.snapshot'));
});

test('a claimTimeout outlasts failed attempts, whose answers do not extend it', async (t) => {
  const { scene, gate, appended } = await restarted(t, 'old', { claimTimeout: HOUR }, failingWrites);
  for (const failures of [0, 1]) {
    await until('an attempt', async () => scene.failures.length > failures);
    assert.equal(gate.isAsked, true);
    await scene.pass(HOUR / 2);
  }
  assert.equal(await appended, 1);
});

for (const steer of [undefined, outage]) {
  test(`with Infinity, nothing is acknowledged while the target ${steer ? 'is down' : 'hangs'}`, async (t) => {
    const { scene, gate, appended, recover, warnings } = await restarted(t, 'old', { claimTimeout: Infinity }, steer);
    await until('three attempts', async () => {
      await scene.pass(HOUR).then(() => scene.fire(10_000));
      return scene.failures.length > 2;
    });
    assert.equal(gate.isAsked, true);
    await recover();
    assert.deepEqual([await appended, warnings()], [1, []]);
  });
}

test('with Infinity, a refusal or a close() in an outage rejects the change', async (t) => {
  const replica = { claimTimeout: Infinity };
  await assert.rejects((await restarted(t, 'old', replica, refusal)).appended, fenced('unclaimed'));
  const { scene, store, appended } = await restarted(t, 'old', replica, outage);
  await until('the attempt', async () => scene.failures.length > 0);
  const closed = Promise.allSettled([store.close()]);
  await scene.pass(0).then(() => scene.fire(10_000));
  await Promise.all([assert.rejects(appended, fenced('unclaimed')), closed]);
});

test('a claimTimeout is refused where it cannot hold', async (t) => {
  const scene = new Scene(t);
  for (const replica of [{ claimTimeout: -1 }, { claimTimeout: 2 ** 31 }, { claimTimeout: '5' }])
    await assert.rejects(scene.open('old', replica), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'claimTimeout'));
});

test('an old disk catches up after a program without the option has read it, backed it up and expired records', async (t) => {
  const scene = new Scene(t);
  const old = await scene.open('old');
  await (await old.stream('brief', { ifNew: { retention: { maxAge: HOUR } } })).append('gone');
  await Promise.all([append(old, 'a'), createMany(old)]);
  await (await old.stream('s')).storeOffset('reader', 0);
  await old.close();
  await write(scene, 'next', 'b');
  scene.skew += 2 * HOUR;
  const plain = await scene.folder.open({ dir: scene.path('old') });
  await (await plain.stream('s')).offsets();
  await plain.backup(scene.path('backups'));
  await plain.close();
  const reader = await scene.folder.open({ dir: scene.path('old'), readOnly: true });
  assert.equal((await (await reader.stream('brief')).info()).firstOffset, 1);
  assert.deepEqual(await valuesOf(await scene.open('old')), ['a', 'b']);
});

test('an old disk catches up after retention has deleted a stream with its consumer', async (t) => {
  const scene = new Scene(t);
  const old = await scene.open('old');
  const brief = await old.stream('brief', { ifNew: { retention: { maxAge: HOUR, deleteWhenEmpty: true } } });
  await brief.append('gone');
  await consume(brief, 'reader', () => undefined, { untilIdle: true });
  await old.close();
  await write(scene, 'next', 'b');
  scene.skew += 3 * HOUR;
  const plain = await scene.folder.open({ dir: scene.path('old') });
  await until('the deletion', async () => {
    scene.skew += 2 * HOUR;
    scene.fire(10_000);
    return (await plain.streams()).length === 0;
  });
  await plain.close();
  assert.deepEqual(await valuesOf(await scene.open('old')), ['b']);
});

test('only a program that has changed something replaces a long manifest log as it closes', async (t) => {
  const folder = new StoreFolder(t);
  const first = await folder.open();
  await Promise.all([append(first, 'a'), createMany(first)]);
  const snapshotAfter = async (work: (store: Store) => Promise<unknown>): Promise<number> => {
    rmSync(`${folder.parent}/killed`, { recursive: true, force: true });
    const dir = folder.kill();
    const store = await folder.open({ dir });
    await work(store).then(() => store.close());
    return parseInt(
      readdirSync(`${dir}/manifest`).find((name) => name.endsWith('.snapshot'))!,
      16,
    );
  };
  assert.equal(await snapshotAfter(valuesOf), 1);
  assert.equal(await snapshotAfter((store) => append(store, 'b')), 2);
  assert.equal(await snapshotAfter((store) => store.stream('new')), 2);
});

for (const [duration, kept] of [
  [5_000, ['a', 'b']],
  [Infinity, ['a']],
] as const) {
  test(`close() tries its last point for 10 s, in an outage of ${duration} ms`, async (t) => {
    const [scene, warnings] = [new Scene(t), warningsOf(t, 'MILLRACE_REPLICA_BEHIND')];
    const store = await scene.open('old');
    await append(store, 'a').then(() => store.replicated());
    await append(store, 'b');
    scene.steer = (...request) => (scene.skew < duration ? failingWrites(...request) : undefined);
    await store.close();
    assert.ok(scene.skew <= 11_000);
    assert.deepEqual([await valuesOf(await scene.restored()), warnings().length], [kept, 2 - kept.length]);
  });
}

/** What the first uploads take, and whether they then fail. */
for (const [how, uploads] of [
  [
    'throttles early and late',
    [
      [0, true],
      [6_000, false],
      [6_000, true],
    ],
  ],
  ['takes long to refuse an upload', [[19_000, true]]],
] as const) {
  test(`close() sends its last point to a target that ${how}`, async (t) => {
    const [scene, rest] = [new Scene(t), [...uploads]];
    const store = await scene.open('old');
    await append(store, 'a').then(() => store.replicated());
    await append(store, 'b');
    scene.steer = async (call) => {
      if (call !== 'create') return scene.pass(0);
      const [milliseconds, fails] = rest.shift() ?? [0, false];
      for (let passed = 0; passed < milliseconds; passed += 1_000) await scene.pass(1_000);
      if (fails) outage();
    };
    await store.close();
    assert.deepEqual([await valuesOf(await scene.restored()), rest], [['a', 'b'], []]);
  });
}

test('close() sends its last point to a target that takes 10 s for each upload', async (t) => {
  const [scene, warnings] = [new Scene(t), warningsOf(t, 'MILLRACE_REPLICA_BEHIND')];
  const store = await scene.open('old');
  await append(store, 'a').then(() => store.replicated());
  await append(store, 'b');
  // The worst case: each period of patience ends with one answer in it.
  scene.steer = (call) => (call === 'committed' ? scene.pass(10_000) : undefined);
  await store.close();
  assert.deepEqual([await valuesOf(await scene.restored()), warnings()], [['a', 'b'], []]);
});

test('the answers to a new term and to a last point are progress for a command that was told to stop', async (t) => {
  const [scene, watch] = [new Scene(t), new StallWatch()];
  atEnd(t, () => watch.stop());
  await write(scene, 'old', 'a');
  const store = await scene.open('old', { claimTimeout: Infinity });
  const stalls: boolean[] = [];
  scene.steer = async () => {
    for (let look = 0; look < QUIET_LOOKS_MAX / 5; look += 1) watch.look();
    stalls.push(watch.isStalled);
    await scene.pass(4_000);
  };
  await store.stream('last').then(() => store.close());
  assert.ok(stalls.length > 15);
  assert.equal(stalls.slice(0, 15).includes(true), false);
});
