/** Deletes where the server takes no batches, or refuses single keys. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkedDelete } from '../../../src/object/checked-delete.ts';
import type { Script, ScriptedAnswer, ScriptedServer } from '../../support/scripted-server.ts';
import { coded, numbered } from '../../support/test-store.ts';
import { failure, scripted } from './scripted-fixture.ts';

const GONE: ScriptedAnswer = { status: 204 };
const NO_BATCH = failure(400, 'NotImplemented');
const DENIED = failure(403, 'AccessDenied');

function singly(batch: ScriptedAnswer, single: (key: string) => ScriptedAnswer): Script {
  return ({ method, url }) => (method === 'POST' ? batch : single(/\/p\/([^?]*)/.exec(url)?.[1] ?? ''));
}

function count({ received }: ScriptedServer, method: string): number {
  return received.filter((request) => request.method === method).length;
}

const BATCH_ANSWERS = [
  [400, 'NotImplemented'],
  [400, 'InvalidArgument'],
  [403, 'AccessDenied'],
  [405, 'MethodNotAllowed'],
  [501, 'NotImplemented'],
] as const;

for (const [status, code] of BATCH_ANSWERS) {
  test(`after ${status} ${code} to a batch, keys are deleted one by one for an hour`, async (t) => {
    const single = (key: string): ScriptedAnswer => (key === 'k0' ? failure(404, 'NoSuchKey') : GONE);
    const { store, server, clock } = await scripted(t, singly(failure(status, code), single));
    const keys = numbered(20, 'k');
    assert.deepEqual((await store.delete(keys)).sort(), keys.sort());
    assert.deepEqual(await store.delete(['next']), ['next']);
    assert.deepEqual([count(server, 'POST'), count(server, 'DELETE')], [1, 21]);
    clock.advance(3_600_000);
    assert.deepEqual(await store.delete(['later']), ['later']);
    assert.equal(count(server, 'POST'), 2);
  });
}

test('sixteen single deletes are under way at most, and throttled ones are repeated', async (t) => {
  const throttled = new Set(['k3', 'k40']);
  let most = 0;
  const { store, server } = await scripted(
    t,
    singly(NO_BATCH, (key) => {
      most = Math.max(most, (store.counters.requests['DeleteObject'] ?? 0) - count(server, 'DELETE') + 1);
      return throttled.delete(key) ? failure(503, 'SlowDown') : GONE;
    }),
  );
  const deletion = await checkedDelete(store, numbered(100, 'k'));
  assert.deepEqual([deletion.gone.length, deletion.error, most], [100, undefined, 16]);
});

test('a key that is denied stops no other, and its reason is told', async (t) => {
  const batch = `<DeleteResult><Deleted><Key>p/free</Key></Deleted>
    <Error><Key>p/locked</Key><Code>AccessDenied</Code></Error></DeleteResult>`;
  for (const answer of [{ body: batch }, NO_BATCH]) {
    const { store } = await scripted(
      t,
      singly(answer, (key) => (key === 'locked' ? DENIED : GONE)),
    );
    const { gone, error } = await checkedDelete(store, ['locked', 'free']);
    assert.deepEqual(gone, ['free']);
    coded('ERR_MILLRACE_REFUSED', '1 of 2 objects could not be deleted', 'locked', 'AccessDenied')(error);
    assert.deepEqual(await store.delete(['locked']), []);
  }
});

test('without any permission to delete, few keys are tried and batches stay the rule', async (t) => {
  const { store, server } = await scripted(t, () => DENIED);
  for (const round of [1, 2]) {
    await assert.rejects(store.delete(numbered(1000, 'k')), coded('ERR_MILLRACE_REFUSED', 'AccessDenied'));
    assert.deepEqual([count(server, 'POST'), count(server, 'DELETE')], [round, round * 32]);
  }
});

test('old keys that stay denied do not keep newer ones from single deletes', async (t) => {
  for (const batch of [NO_BATCH, DENIED]) {
    const { store } = await scripted(
      t,
      singly(batch, (key) => (key.startsWith('locked') ? DENIED : GONE)),
    );
    const free = numbered(20, 'free');
    assert.deepEqual((await store.delete([...numbered(40, 'locked'), ...free])).sort(), free.sort());
  }
});

test('a missing bucket confirms no single delete', async (t) => {
  const { store } = await scripted(
    t,
    singly(NO_BATCH, () => failure(404, 'NoSuchBucket')),
  );
  await assert.rejects(store.delete(['k']), coded('ERR_MILLRACE_REFUSED', 'NoSuchBucket'));
});

test('a server that stays overloaded is named as the reason', async (t) => {
  const { store, server } = await scripted(t, () => failure(503, 'SlowDown'));
  coded('ERR_MILLRACE_UNAVAILABLE', 'SlowDown')((await checkedDelete(store, ['k'])).error);
  assert.equal(count(server, 'DELETE'), 0);
});

test('overload after a denied batch is no refusal', async (t) => {
  const { store } = await scripted(
    t,
    singly(DENIED, () => failure(503, 'SlowDown')),
  );
  coded('ERR_MILLRACE_UNAVAILABLE', 'SlowDown')((await checkedDelete(store, ['k'])).error);
});
