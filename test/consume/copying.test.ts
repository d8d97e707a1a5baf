/** When records are copied, and what is kept of those that finish beyond the stored offset, on a simulated machine. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SEED } from '../support/seed.ts';
import { Machine, MODES } from './machine.ts';
import { copiesMade, countsOf, fail, hang } from './running.ts';
import { inTurns, scenario, sceneOf, series } from './scene.ts';

for (const mode of MODES) {
  for (const kind of ['stream', 'feed'] as const) {
    scenario(mode, kind, 'bursts and restarts copy and repeat nothing', async ({ source, time, append, run }) => {
      const [values, handled] = [['a', 'b', 'c'].flatMap((key) => series(key, 60)), [] as string[]];
      await append(values);
      while (handled.length < values.length) {
        handled.push(...(await run(() => time.sleep(30), 400)));
        assert.equal((await source.offsets())[0]?.lag, values.length - handled.length);
      }
      assert.deepEqual([handled.sort(), await copiesMade(source)], [values.sort(), 0]);
    });

    for (const [what, handle, options] of [
      ['a failure', fail, {}],
      ['a slow handler', hang, {}],
      ['a handler that has timed out', undefined, { attempts: 1, timeout: 10 }],
    ] as const) {
      scenario(mode, kind, `all records behind ${what} outlast a trim`, async ({ time, streamOf, append, run }) => {
        await append(series('a', 200));
        await run(handle ?? (() => time.sleep(4_000)), 3_000, options, 30);
        await (await streamOf('a')).trim(200);
        assert.deepEqual(await run(String), series('a', 200).slice(handle === undefined ? 1 : 0));
      });
    }

    for (const isRestarted of [false, true]) {
      const name = `records that stay overtaken ${isRestarted ? 'after a restart ' : ''}are copied`;
      scenario(mode, kind, name, async ({ target, time, streamOf, append, run }) => {
        const handle = (value: string) => value.startsWith('b') || time.sleep(200);
        for (const value of inTurns('ab', 40)) await append([value]);
        const handled = isRestarted ? await run(handle, 500) : [];
        handled.push(...(await run(handle, 1_300)));
        const state = await target.openPart('c', 'state');
        assert.doesNotMatch(String((await state.get((await state.info()).nextOffset - 1))?.value), /spans/);
        const stream = await streamOf('a');
        await stream.trim((await stream.info()).nextOffset);
        assert.deepEqual([...handled, ...(await run(String))].sort(), inTurns('ab', 40).sort());
      });
    }

    scenario(mode, kind, 'overtaken records are copied after a restart without a free slot', async (scene) => {
      const handle = (value: string) => value.startsWith('b') || scene.time.sleep(200);
      for (const value of inTurns('ab', 40)) await scene.append([value]);
      const handled = [...(await scene.run(handle, 500)), ...(await scene.run(handle, 1_300, { concurrency: 1 }))];
      const stream = await scene.streamOf('a');
      await stream.trim((await stream.info()).nextOffset);
      assert.deepEqual([...handled, ...(await scene.run(String))].sort(), inTurns('ab', 40).sort());
    });

    scenario(mode, kind, 'a backlog that nothing overtakes is not copied', async ({ source, time, append, run }) => {
      await append(['b0']);
      await append(series('a', 50));
      assert.equal((await run(() => time.sleep(100))).length, 51);
      assert.equal(await copiesMade(source), 0);
    });

    scenario(mode, kind, 'the copies of a key lie together', async ({ target, append, run }) => {
      await append(inTurns('abcd', 50));
      await run(fail, 500);
      let keys = '';
      for await (const { value } of (await target.openPart('c', 'copies')).read())
        keys += /\n(.)/.exec(String(value))?.[1] ?? '';
      assert.equal(keys.length, 200);
      assert.ok(keys.match(/(.)\1*/g)!.length < 40, keys);
      assert.deepEqual((await run(String)).sort(), inTurns('abcd', 50).sort());
    });

    scenario(mode, kind, 'a move into the finished records passes over no unfinished one', async (scene) => {
      await scene.overtake();
      await scene.source.storeOffset('c', 4, { durable: true });
      assert.deepEqual((await scene.run(String)).sort(), ['a0', 'a1', 'a2', 'b2']);
    });

    scenario(mode, kind, 'finished records that were trimmed do not lower the lag', async (scene) => {
      await scene.overtake();
      for (const stream of await Promise.all(['a', 'b'].map(scene.streamOf)))
        await stream.trim((await stream.info()).nextOffset);
      await scene.append(series('c', 5));
      assert.equal((await scene.source.offsets())[0]?.lag, 5);
    });

    scenario(mode, kind, 'an offset that was moved back repeats what had finished', async (scene) => {
      await scene.append(['b']);
      await scene.overtake();
      assert.deepEqual(await countsOf(scene.source), [
        { reference: 'c', offset: 1, lag: 3, waiting: 0, deadLetters: 0 },
      ]);
      await scene.source.storeOffset('c', 0, { durable: true });
      assert.equal((await scene.run(String)).length, 7);
    });
  }

  scenario(
    mode,
    'stream',
    'a trim is reported for the unfinished records alone',
    async ({ overtake, streamOf, run }) => {
      const gaps: number[] = [];
      await overtake();
      await (await streamOf('a')).trim(5);
      assert.deepEqual(await run(String, undefined, { skipped: (...gap) => gaps.push(...gap) }), ['a2']);
      assert.deepEqual(gaps, [1, 2, 3, 4]);
    },
  );
}

test('a consumer that waits for a slow store copies nothing', async (t) => {
  const machine = new Machine(t, 'shared', SEED);
  const { store } = await machine.boot(3_000);
  const play = async () => {
    const { source, append, run } = await sceneOf(store, 'stream', machine);
    await Promise.all(['a', 'b', 'c', 'd'].map((key) => append(series(key, 2_500))));
    assert.equal((await run(String)).length, 10_000);
    assert.equal(await copiesMade(source), 0);
  };
  await machine.finish(play());
});

scenario('local', 'stream', 'new records run where finished ones were truncated', async (scene) => {
  await scene.overtake();
  await (await scene.streamOf('a')).truncate({ after: 3 });
  await scene.append(series('c', 3));
  assert.ok((await scene.source.offsets())[0]!.lag >= 5);
  assert.deepEqual((await scene.run(String)).sort(), ['a0', 'a1', 'c0', 'c1', 'c2']);
});

scenario('local', 'stream', 'spans that an earlier release has carried over are not trusted', async (scene) => {
  await scene.overtake();
  const state = await scene.target.openPart('c', 'state');
  const summary = await state.get((await state.info()).nextOffset - 1);
  await state.append(summary!.value, { key: 's' });
  assert.equal((await scene.run(String)).length, 6);
});

scenario('local', 'stream', 'records are copied if the summary cannot hold the spans', async (scene) => {
  Object.assign(scene.target, { maxRecordBytes: 1_024 });
  const values = series('', 6_000).map((n) => (Math.sin(Number(n) ** 2) < 0 ? 'a' : 'b') + n);
  await scene.append(values);
  const first = await scene.run((value, attempt) => value.startsWith('b') || hang(value, attempt), 800);
  assert.ok((await copiesMade(scene.source)) > 0);
  assert.deepEqual([...first, ...(await scene.run(String))].sort(), values.sort());
});

scenario(
  'local',
  'stream',
  'a start without work writes nothing, and a first attempt follows a save',
  async (scene) => {
    const { target, append, run } = scene;
    const written = async () => (await (await target.openPart('c', 'state')).info()).durableOffset;
    await append(['a0']);
    await run(String);
    const ends = [await written()];
    await run(fail);
    ends.push(await written());
    await append(['a1']);
    await run(async () => ends.push(await written()));
    assert.deepEqual(ends, [ends[0], ends[0], ends[0]! + 1]);
  },
);

scenario(
  'local',
  'stream',
  'deleteWhenEmpty spares a stream until its interrupted record is reported',
  async (scene) => {
    const [stream, gaps] = [await scene.streamOf('a'), [] as number[]];
    await scene.append(series('a', 3));
    await scene.run(hang, 500);
    await stream.configure({ retention: { maxAge: 1, deleteWhenEmpty: true } });
    await scene.store.flush();
    await scene.store.compact();
    await scene.run(fail, undefined, { skipped: (...gap) => gaps.push(...gap) });
    await scene.store.compact();
    assert.deepEqual([gaps, await scene.store.findStream('s')], [[0, 3], undefined]);
  },
);
