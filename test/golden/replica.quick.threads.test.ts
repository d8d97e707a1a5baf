/** The golden target of a replica stands for what users have in their buckets. */
import assert from 'node:assert/strict';
import { cpSync } from 'node:fs';
import { test } from 'node:test';
import { play, stepsOf } from '../replica/model.ts';
import { Scene } from '../replica/scene.ts';
import { numbered, texts } from '../support/test-store.ts';
import { GOLDEN_REPLICA } from './fixtures.ts';

/** The model's steps in each point. The target has two terms, segments, a trim, and frames of two lanes in the WAL. */
const REPLICA_STEPS: readonly number[] = [0, 12, 12, 23];

test('every point of the golden replica is restored, and a new writer continues and prunes it', async (t) => {
  const scene = new Scene(t);
  cpSync(GOLDEN_REPLICA, scene.target, { recursive: true });
  assert.deepEqual(await scene.history(), REPLICA_STEPS);
  const store = await scene.open('store', { retain: 0 }, { wal: {} });
  assert.deepEqual(await texts((await store.stream('lane')).read()), numbered(3));
  await play(store, await stepsOf(store), 26);
  await store.replicated();
  assert.deepEqual(await scene.history(), [26]);
});
