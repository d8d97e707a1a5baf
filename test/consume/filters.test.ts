/** A consumer with a filter stores how far it has looked. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { consume } from '../../src/products/consume/index.ts';
import { coded, openStore } from '../support/test-store.ts';
import { MODES } from './machine.ts';
import { fail, hang } from './running.ts';
import { scenario, series } from './scene.ts';

for (const mode of MODES) {
  for (const kind of ['stream', 'feed'] as const) {
    scenario(mode, kind, 'the offset passes what does not match, so a trim of that misses nothing', async (scene) => {
      const options = { key: 'a', skipped: fail };
      await scene.append(series('b', 3));
      assert.deepEqual([await scene.run(String, undefined, options), await scene.source.queryOffset('c')], [[], 2]);
      await scene.append(['a0', 'b3', 'b4']);
      assert.deepEqual(await scene.run(String, undefined, options), ['a0']);
      assert.deepEqual([(await scene.source.offsets())[0]?.lag, await scene.source.queryOffset('c')], [0, 5]);
      await (await scene.streamOf('b')).trim(5);
      await scene.append(['a1']);
      assert.deepEqual(await scene.run(String, undefined, options), ['a1']);
    });

    scenario(mode, kind, 'the offset waits at an unfinished match, and another filter goes on there', async (scene) => {
      for (const value of ['c0', 'a!', 'c1', 'b!', 'c2']) await scene.append([value]);
      const onlyB = (value: string, attempt: { signal: AbortSignal }) => value === 'b!' || hang(value, attempt);
      assert.deepEqual(await scene.run(onlyB, 500, { contains: '!' }), ['b!']);
      assert.equal(await scene.source.queryOffset('c'), 0);
      await scene.append(['c3']);
      assert.deepEqual((await scene.run(String)).sort(), ['a!', 'c3']);
    });

    scenario(mode, kind, 'a waiting record runs although it no longer matches', async (scene) => {
      await scene.append(['a0', 'b0']);
      await scene.run(fail, 500, { key: 'a' });
      await scene.append(['a1', 'b1']);
      assert.deepEqual((await scene.run(String, undefined, { key: 'b' })).sort(), ['a0', 'b1']);
    });
  }
}

scenario('local', 'stream', 'a match that replaces a record which was passed over is handled', async (scene) => {
  const stream = await scene.streamOf('a');
  await scene.append(['a0', ...series('b', 5)]);
  const replace = () => stream.truncate({ after: 1 }).then(() => scene.append(['a1']));
  scene.time.after(300, () => void replace());
  assert.deepEqual(await scene.run(String, 2_000, { key: 'a', untilIdle: false }), ['a0', 'a1']);
  assert.equal(await stream.queryOffset('c'), 2);
});

test('consume filters a JSON view, and refuses a bad filter at once', async (t) => {
  const view = (await (await openStore(t)).stream('s')).json<{ level: number }>();
  await view.appendMany(
    [30, 50, 60, 30].map((level) => ({ value: { level }, timestamp: level === 60 ? 1 : Date.now() })),
  );
  const seen: number[] = [];
  const options = { where: { level: { gte: 50 } }, since: '1h', untilIdle: true };
  await consume(view, 'c', ({ offset }) => seen.push(offset), options);
  assert.deepEqual([seen, await view.queryOffset('c')], [[1], 3]);
  await assert.rejects(consume(view, 'd', fail, { since: 'soon' }), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'since'));
});
