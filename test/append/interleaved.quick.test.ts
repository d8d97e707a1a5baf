/** Streams and publishers that take turns, so that most records have a frame of their own. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { Store } from '../../src/index.ts';
import { collect, flushesSettled, openStore, StoreFolder } from '../support/test-store.ts';

const NAMES = ['a', 'b', 'c'];
const REFERENCES = ['p', 'publisher-1', 'publisher-é'];
const text = fc.oneof(fc.string(), fc.constantFrom('é', '🌾', '\ud83c', '\udf3e', '€'.repeat(1_500)));
const anyCall = fc.record({
  name: fc.constantFrom(...NAMES),
  reference: fc.constantFrom(...REFERENCES),
  parts: fc.tuple(
    text,
    text.map((key) => key.toWellFormed()),
    text,
  ),
  isGroup: fc.nat(9).map((draw) => draw === 0),
});
type Call = typeof anyCall extends fc.Arbitrary<infer T> ? T : never;

/** The index of a call is its publishing id. */
async function assertHolds(store: Store, calls: readonly Call[]): Promise<void> {
  for (const name of NAMES) {
    const stream = await store.stream(name);
    assert.deepEqual(
      (await collect(stream.read())).map(({ value, key, headers }) => [value, key, headers[0]?.[1]]),
      calls.filter((call) => call.name === name).map(({ parts }) => parts.map((part) => Buffer.from(part))),
    );
    for (const reference of REFERENCES) {
      const last = calls.findLastIndex((call) => call.name === name && call.reference === reference);
      assert.equal((await stream.publisher(reference).lastPublishingId()) ?? -1, last);
    }
  }
}

test('interleaved publishers are answered in call order, across slots and a full ring, and survive a kill', async (t) => {
  const property = fc.property(fc.array(anyCall, { minLength: 600, maxLength: 900 }), async (calls) => {
    const folder = new StoreFolder(t);
    const store = await folder.open();
    const streams = await Promise.all(NAMES.map((name) => store.stream(name)));
    const ends = NAMES.map(() => 0);
    const order: number[] = [];
    const answers = calls.map(async ({ name, reference, parts: [value, key, header], isGroup }, publishingId) => {
      const index = NAMES.indexOf(name);
      const publisher = streams[index]!.publisher(reference);
      const options = { key, headers: [[name, header]] as const };
      const offset = ends[index]!++;
      const answer = await (isGroup
        ? publisher.appendMany([{ publishingId, value, ...options }])
        : publisher.append(publishingId, value, options));
      order.push(publishingId);
      assert.deepEqual([answer].flat(), [{ offset, duplicate: false }]);
    });
    await Promise.all(answers);
    assert.deepEqual(order, [...calls.keys()]);
    await flushesSettled(store);
    const killed = await folder.openKilled();
    await assertHolds(killed, calls);
    await Promise.all([store.close(), killed.close()]);
  });
  await fc.assert(property, { numRuns: 3, endOnFailure: true });
});

test('a duplicate in flight gets the offset of its original, with other records in between', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  const [p, q] = [stream.publisher('p'), stream.publisher('q')];
  const answers = await Promise.all([p.append(1, 'v'), q.append(1, 'v'), p.append(2, 'v'), p.append(2, 'v')]);
  assert.deepEqual(answers.at(-1), { offset: 2, duplicate: true });
});

test('every tag is counted, and a publisher alone leads to snapshots in later slots', async (t) => {
  const store = await openStore(t);
  const publisher = (await store.stream('s')).publisher('p');
  for (let id = 1; id <= 3; id += 1) {
    await publisher.append(id, 'v');
    assert.equal(store.stats().tracking?.bytes, 16 * id);
  }
  for (let id = 4; id <= 7; id += 1) {
    await publisher.append(id, 'v');
    await store.flush();
  }
  assert.equal(store.stats().tracking?.snapshots, 2);
});

test('a publisher is not answered before an earlier append with a signal', async (t) => {
  const stream = await (await openStore(t)).stream('a');
  const publisher = stream.publisher('p');
  const order: number[] = [];
  const { signal } = new AbortController();
  const calls = [publisher.append(0, 'x'), stream.append('y', { signal }), publisher.append(1, 'z')];
  await Promise.all(calls.map((call, index) => call.then(() => order.push(index))));
  assert.deepEqual(order, [0, 1, 2]);
});
