/** Moves and truncations of a consumer's offset while records have finished beyond it, on a simulated machine. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { warningsOf } from '../support/coded-warnings.ts';
import { SEED } from '../support/seed.ts';
import { coded } from '../support/test-store.ts';
import { Machine, MODES } from './machine.ts';
import { countsOf, fail, hang } from './running.ts';
import { inTurns, type Scene, scenario, sceneOf, series } from './scene.ts';

const onlyB = (value: string, attempt: { signal: AbortSignal }) => value.startsWith('b') || hang(value, attempt);
/** What follows the first record of `Scene.overtake`. */
const REPLAY = inTurns('ab', 3).sort();

/** Leaves a0, a1 and a2 unfinished at the places 0, 2 and 4, so that the offset is -1. */
async function interruptFirst({ append, run }: Scene): Promise<void> {
  for (const value of inTurns('ab', 3)) await append([value]);
  await run(onlyB, 500);
}

function gapsIn() {
  const gaps: number[] = [];
  return { gaps, skipped: (...gap: number[]) => void gaps.push(...gap) };
}

for (const mode of MODES) {
  for (const kind of ['stream', 'feed'] as const) {
    scenario(mode, kind, 'a move into the finished records runs the first record, and applies once', async (scene) => {
      await interruptFirst(scene);
      await scene.source.storeOffset('c', 2, { durable: true });
      assert.deepEqual(await scene.run(onlyB, 500), ['b1', 'b2']);
      assert.deepEqual(await countsOf(scene.source), [
        { reference: 'c', offset: -1, lag: 3, waiting: 0, deadLetters: 0 },
      ]);
      assert.deepEqual(await scene.run(String), series('a', 3));
    });

    for (const way of ['buffered', 'durable', 'in a batch', 'away and back'] as const) {
      scenario(mode, kind, `the unchanged offset, stored ${way}, replays what follows once`, async (scene) => {
        const { store, source } = scene;
        await scene.overtake();
        for (let moves = 0; moves < 2; moves += 1) {
          if (way === 'away and back') await source.storeOffset('c', 5, { durable: true });
          if (way === 'in a batch') await store.batch().storeOffset(source, 'c', 0).commit();
          else await source.storeOffset('c', 0, { durable: way === 'durable' });
          if (way === 'durable') assert.equal((await source.offsets())[0]?.lag, 6);
          assert.deepEqual(await scene.run(onlyB, 500), series('b', 3));
        }
        assert.deepEqual(await scene.run(String), series('a', 3));
      });
    }

    scenario(mode, kind, 'an invalid offset, or that of another consumer, replays nothing', async (scene) => {
      await scene.overtake();
      await assert.rejects(scene.source.storeOffset('c', 99), coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE'));
      await scene.source.storeOffset('other', 0, { durable: true });
      assert.deepEqual(await scene.run(String), series('a', 3));
    });

    scenario(mode, kind, 'a move forward warns of the overtaken records that it drops', async (scene, t) => {
      const warnings = warningsOf(t, 'MILLRACE_CONSUMER_RESET');
      await scene.overtake();
      await scene.append(series('c', 2));
      await scene.source.storeOffset('c', 7, { durable: true });
      assert.deepEqual(await scene.run(String), ['c1']);
      assert.match(warnings().join(), /drops 3 waiting records/);
    });

    test(`${mode} ${kind}: closing keeps the replay that another process has just asked for`, async (t) => {
      const machine = new Machine(t, mode, SEED);
      const boot = async () => machine.finish(sceneOf((await machine.boot()).store, kind, machine));
      // In a shared store, it has opened before there was a consumer.
      const early = mode === 'shared' ? await boot() : undefined;
      const first = await boot();
      await machine.finish(first.overtake().then(() => first.store.close()));
      const { source, store } = early ?? (await boot());
      const stored = source.storeOffset('c', 0);
      // A shared store has to look up the end first.
      if (mode === 'shared') await machine.finish(stored);
      await machine.finish(Promise.all([stored, store.close()]));
      assert.deepEqual((await machine.finish((await boot()).run(String))).sort(), REPLAY);
    });
  }

  for (const step of ['the start after a move', 'a batch'] as const) {
    test(`${mode}: a power cut at any write of ${step} skips no record`, async (t) => {
      for (let writes = 0, isCut = true; isCut; writes += 1) {
        const machine = new Machine(t, mode, SEED + writes);
        const host = await machine.boot();
        const scene = await machine.finish(sceneOf(host.store, 'stream', machine));
        const { source, store } = scene;
        const audit = await machine.finish(store.stream('audit'));
        await machine.finish(step === 'a batch' ? scene.overtake() : interruptFirst(scene));
        if (step !== 'a batch') await machine.finish(source.storeOffset('c', 2, { durable: true }));
        let left = writes;
        machine.disk.onStep = () => (left -= 1) < 0 && host.kill(true);
        const batch = store.batch().append(audit, ['moved']).storeOffset(source, 'c', 0);
        await machine.race<unknown>(step === 'a batch' ? batch.commit() : scene.run(hang, 10), host);
        isCut = host.isDead;
        machine.disk.onStep = undefined;
        host.kill(true);
        const again = await machine.finish(sceneOf((await machine.boot()).store, 'stream', machine));
        const isAudited = (await machine.finish(again.store.stream('audit').then((each) => each.info()))).records > 0;
        const handled = (await machine.finish(again.run(String))).sort();
        if (step !== 'a batch') assert.deepEqual(handled, ['a0', 'a1', 'a2', 'b1', 'b2']);
        else assert.deepEqual(handled.slice(0, isAudited ? 6 : 3), isAudited ? REPLAY : series('a', 3));
      }
    });
  }

  scenario(mode, 'stream', 'a move back that is overtaken and forgotten keeps the waiting records', async (scene) => {
    const { gaps, skipped } = gapsIn();
    await scene.append(['a0', ...series('b', 5), 'c0']);
    await scene.run((value) => value.startsWith('b') || fail(), 500);
    await (await scene.streamOf('a')).trim(5);
    await scene.source.storeOffset('c', 2, { durable: true });
    await scene.target.removeOffset('c');
    assert.deepEqual(
      [(await scene.run(String, undefined, { skipped })).sort(), gaps],
      [
        ['a0', 'b4', 'c0'],
        [0, 5],
      ],
    );
  });

  scenario(mode, 'stream', 'a batch stores its offset only once the flag is durable', async (scene, t) => {
    const { store, source, time } = scene;
    const { coordinator } = (await scene.streamOf('a')).readParts().context;
    const configure = coordinator.configureStream.bind(coordinator);
    const audit = await store.stream('audit');
    const seen: number[] = [];
    await scene.overtake();
    t.mock.method(coordinator, 'configureStream', async (...given: Parameters<typeof configure>) => {
      await time.sleep(500);
      seen.push((await audit.info()).records);
      return configure(...given);
    });
    await store.batch().append(audit, ['moved']).storeOffset(source, 'c', 0).commit();
    assert.deepEqual(seen, [0]);
  });

  scenario(mode, 'stream', 'a trim into the last finished records ends an idle consumer', async (scene) => {
    const { gaps, skipped } = gapsIn();
    await scene.append(['a0', ...series('b', 3)]);
    await scene.run(onlyB, 500);
    await (await scene.streamOf('a')).trim(2);
    assert.deepEqual([await scene.run(fail, undefined, { skipped }), gaps], [[], [0, 1]]);
  });

  scenario(mode, 'stream', 'a trim between the start and the first read is reported', async (scene, t) => {
    const { gaps, skipped } = gapsIn();
    const stream = await scene.streamOf('a');
    const readWatched = stream.readWatched.bind(stream);
    await interruptFirst(scene);
    t.mock.method(stream, 'readWatched', async function* (...call: Parameters<typeof readWatched>) {
      await stream.trim(3);
      yield* readWatched(...call);
    });
    assert.deepEqual([await scene.run(String, undefined, { skipped }), gaps], [['a2'], [0, 1, 2, 3]]);
  });
}

for (const after of [-1, 0, 1, 3]) {
  scenario(
    'local',
    'stream',
    `a consumer starts after a truncation after ${after}, with its offset at 2`,
    async (scene) => {
      await scene.append(['b', 'b']);
      await scene.overtake();
      await (await scene.streamOf('a')).truncate({ after });
      assert.deepEqual(await scene.run(String), after === 3 ? ['a0'] : []);
      await scene.append(series('c', 9));
      assert.deepEqual(await scene.run(String), series('c', 9));
    },
  );
}

scenario('local', 'stream', 'a truncation does not turn a move back into a move forward', async (scene) => {
  await scene.overtake();
  await scene.source.storeOffset('c', 5, { durable: true });
  await (await scene.streamOf('a')).truncate({ after: 3 });
  assert.deepEqual(await scene.run(String), ['a0', 'a1']);
});

scenario('local', 'stream', 'a move to a record that has replaced a finished one is a move forward', async (scene) => {
  await scene.overtake();
  await (await scene.streamOf('a')).truncate({ after: 0 });
  await scene.append(series('c', 6));
  await scene.source.storeOffset('c', 4, { durable: true });
  assert.deepEqual(await scene.run(String), ['c4', 'c5']);
});

scenario('local', 'stream', 'a move does not hide a truncation from the copies', async (scene) => {
  await scene.append(series('a', 4));
  await scene.run(fail, 500);
  await (await scene.streamOf('a')).truncate({ after: 1 });
  await scene.append(series('c', 3));
  await scene.source.storeOffset('c', 3, { durable: true });
  assert.deepEqual((await scene.run(String)).sort(), ['a0', 'a1', 'c2']);
});

for (const [trim, values, reported] of [
  [1, ['a0', 'a1', 'c2'], []],
  [4, ['c2'], [0, 4]],
] as const) {
  scenario('local', 'stream', `no truncated record runs after a move and a trim to ${trim}`, async (scene) => {
    const [{ gaps, skipped }, stream] = [gapsIn(), await scene.streamOf('a')];
    await scene.append(series('a', 4));
    await scene.run(fail, 500);
    await stream.truncate({ after: 1 });
    await scene.append(series('c', 3));
    await stream.trim(trim);
    await scene.source.storeOffset('c', 3);
    assert.deepEqual([(await scene.run(String, undefined, { skipped })).sort(), gaps], [values, reported]);
  });
}

scenario(
  'local',
  'stream',
  'a trim is reported after a truncation of all records, but not to a new consumer',
  async (scene) => {
    const { gaps, skipped } = gapsIn();
    const stream = await scene.streamOf('a');
    await scene.append(series('a', 4));
    await scene.run(String);
    await stream.truncate({ after: -1 });
    await scene.append(series('c', 3));
    await stream.trim(2);
    assert.deepEqual(await scene.run(String, undefined, { skipped }), ['c2']);
    await stream.deleteOffset('c');
    assert.deepEqual([await scene.run(String, undefined, { skipped }), gaps], [['c2'], [0, 2]]);
  },
);

scenario('local', 'stream', 'a truncation of all records drops the copies, even if a trim follows', async (scene) => {
  const stream = await scene.streamOf('a');
  await scene.append(series('a', 3));
  await scene.run(fail, 500);
  await stream.truncate({ after: -1 });
  await scene.append(series('c', 7));
  await stream.trim(6);
  assert.deepEqual(await scene.run(String, undefined, { skipped: String }), ['c6']);
});

scenario('local', 'stream', 'an old truncation does not widen the gap of a forgotten consumer', async (scene) => {
  const { gaps, skipped } = gapsIn();
  const stream = await scene.streamOf('a');
  await scene.append(series('a', 5));
  await scene.run(String);
  await stream.truncate({ after: 2 });
  await scene.run(String);
  await scene.append(series('c', 3));
  await stream.trim(5);
  await scene.target.removeOffset('c');
  assert.deepEqual([await scene.run(String, undefined, { skipped }), gaps], [['c2'], [3, 5]]);
});

scenario('local', 'stream', 'a batch of a read loop beside a consumer takes effect in its call', async (scene) => {
  const stream = await scene.streamOf('a');
  await scene.overtake();
  const committed = scene.store.batch().append(stream, ['x']).storeOffset(stream, 'loop', 0).commit();
  assert.equal((await stream.info()).nextOffset, 8);
  await committed;
});

test('a newcomer whose consumer is deleted while it waits for an answer says so', async (t) => {
  const machine = new Machine(t, 'shared', SEED);
  const host = await machine.boot();
  const first = await machine.finish(sceneOf(host.store, 'stream', machine));
  await machine.finish(first.append(['a0']));
  await machine.race(
    first.run(() => host.kill()),
    host,
  );
  const { source, run, time } = await machine.finish(sceneOf((await machine.boot()).store, 'stream', machine));
  const rejected = assert.rejects(run(String), coded('ERR_MILLRACE_LEASE_LOST', 'was deleted'));
  await machine.finish(Promise.all([rejected, time.sleep(1_000).then(() => source.deleteOffset('c'))]));
});

for (const mode of MODES) {
  for (const consumers of [0, 1, 130]) {
    scenario(
      mode,
      'stream',
      `offsets of read loops take few lookups beside ${consumers} consumers`,
      async (scene, t) => {
        const { store, source, target } = scene;
        await scene.append(series('a', 100));
        for (const name of series('idle', consumers))
          await Promise.all([target.openPart(name, 'state'), target.openPart(name, 'copies')]);
        if (consumers > 0) await scene.run(String);
        const { coordinator } = (await scene.streamOf('a')).readParts().context;
        const lookups = [t.mock.method(coordinator, 'findStream'), t.mock.method(coordinator, 'streams')];
        const counted = () => lookups.reduce((sum, { mock }) => sum + mock.callCount(), 0);
        for (let offset = 0; offset < 100; offset += 1) await source.storeOffset('loop', offset);
        await source.storeOffset('loop', 99, { durable: true });
        assert.equal(counted(), mode === 'local' ? 0 : 2);
        const batch = store.batch();
        for (const name of [...series('group', 20), 'c']) batch.storeOffset(source, name, 0);
        await batch.commit();
        // Only the name of a consumer costs the two lookups that tell whether it runs elsewhere.
        assert.equal(counted(), mode === 'local' ? Math.min(1, consumers) : 3 + 2 * Math.min(1, consumers));
        if (consumers > 0) assert.ok(await target.wasMoved(await target.openPart('c', 'copies')));
      },
    );
  }
}
