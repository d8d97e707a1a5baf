/** Calls of a publisher whose callers give up while the ring is full. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { sharedStores } from '../support/shared-stores.ts';
import { coded, openStore, texts } from '../support/test-store.ts';

const ABORTED = coded('ERR_MILLRACE_ABORTED');

/** What is sent before the next turn of the event loop waits for room. */
async function behindFullRing(t: TestContext) {
  const store = await openStore(t, (await sharedStores(10_000_000)).options);
  const stream = await store.stream('s');
  const publisher = stream.publisher('p');
  await publisher.lastPublishingId();
  const filling = (await store.stream('other')).appendMany(new Array<string>(20).fill('x'.repeat(40_000)));
  const send = (id: number) => {
    const caller = new AbortController();
    const answer = publisher.appendEach([{ publishingId: id, value: String(id) }], ({ value }) => value, caller.signal);
    return { answer, giveUp: () => caller.abort() };
  };
  const stored = async () => {
    await filling;
    await store.flush();
    return texts(stream.read());
  };
  return { publisher, send, stored };
}

test('abandoned calls are withdrawn, and their ids hold higher ones back until they are sent again', async (t) => {
  const { publisher, send, stored } = await behindFullRing(t);
  const [kept, ...calls] = [0, 1, 2].map(send);
  for (const { giveUp } of calls) giveUp();
  await Promise.all([
    ...calls.map(({ answer }) => assert.rejects(answer, ABORTED)),
    assert.rejects(publisher.append(3, '3'), coded('ERR_MILLRACE_QUEUE_FULL', 'refused id 1')),
    publisher.append(0, '0').then(({ duplicate }) => assert.equal(duplicate, true)),
    kept!.answer,
  ]);
  assert.deepEqual(await stored(), ['0']);
  for (const id of [1, 2, 3]) assert.deepEqual(await publisher.append(id, 'v'), { offset: id, duplicate: false });
});

test('a call whose caller gave up before it is not queued', async (t) => {
  const { publisher, stored } = await behindFullRing(t);
  await assert.rejects(publisher.appendUntil(AbortSignal.abort(), 0, '0', {}), ABORTED);
  assert.deepEqual([await stored(), await publisher.lastPublishingId({ durable: true })], [[], undefined]);
});

for (const [what, id, values] of [
  ['a higher id', 1, ['0', '1']],
  ['its duplicate', 0, ['0']],
] as const) {
  test(`an abandoned record stays while ${what} waits behind it`, async (t) => {
    const { send, stored } = await behindFullRing(t);
    const [abandoned, later] = [send(0), send(id)];
    abandoned.giveUp();
    assert.deepEqual(await later.answer, [{ offset: id, duplicate: id === 0 }]);
    assert.deepEqual([await abandoned.answer, await stored()], [[{ offset: 0, duplicate: false }], values]);
  });
}

test('a record that is in the ring stays', async (t) => {
  const publisher = (await (await openStore(t)).stream('s')).publisher('p');
  const caller = new AbortController();
  const answer = publisher.appendUntil(caller.signal, 0, '0', {});
  caller.abort();
  assert.deepEqual(await answer, { offset: 0, duplicate: false });
});
