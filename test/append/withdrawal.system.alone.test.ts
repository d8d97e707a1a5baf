/** Callers that give up while their records wait for room in the ring. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Store, Stream } from '../../src/index.ts';
import { storeBehindOutages } from '../support/full-ring.ts';
import { collectGarbage } from '../support/garbage.ts';
import { coded, numbered, texts } from '../support/test-store.ts';

type Call = (store: Store, stream: Stream, value: Buffer, signal: AbortSignal) => Promise<unknown>;

const CALLS: Record<string, Call> = {
  append: (_, stream, value, signal) => stream.append(value, { signal, key: 'k', headers: [['h', 'v']] }),
  'conditional append': (_, stream, value, signal) => stream.append(value, { signal, expectedOffset: 1 }),
  appendMany: (_, stream, value, signal) => stream.appendMany([value, { value: '', key: 'k' }], { signal }),
  'conditional appendMany': (_, stream, value, signal) => stream.appendMany([value], { signal, expectedOffset: 1 }),
  batch: (store, stream, value, signal) =>
    store.batch().append(stream, [value]).storeOffset(stream, 'billing', 0).commit({ signal }),
};

for (const diskless of [false, true]) {
  suite(diskless ? 'without a WAL' : 'with a WAL', () => {
    for (const [name, call] of Object.entries(CALLS)) {
      test(`an aborted ${name} leaves the queue and is never stored`, async (t) => {
        const { store, fill, recover, queuedBytes } = await storeBehindOutages(t, diskless);
        const stream = await store.stream('s');
        fill();
        const before = stream.append('before');
        const queued = queuedBytes();
        const arrayBuffers = (): number => (collectGarbage(), process.memoryUsage().arrayBuffers);
        const held = arrayBuffers();
        for (let attempt = 0; attempt < 500; attempt += 1) {
          const stop = new AbortController();
          const given = call(store, stream, Buffer.alloc(40_000), stop.signal);
          stop.abort();
          await assert.rejects(given, coded('ERR_MILLRACE_ABORTED'));
        }
        assert.equal(queuedBytes(), queued);
        await nextTurn();
        assert.ok(arrayBuffers() - held < 4_000_000, 'the copies of 20 MB are free');
        const kept = call(store, stream, Buffer.from('kept'), new AbortController().signal);
        recover();
        await Promise.all([before, kept]);
        assert.deepEqual((await texts(stream.read())).filter(Boolean), ['before', 'kept']);
      });
    }

    test('one signal withdraws its calls from among others, which keep their order', async (t) => {
      const { store, fill, recover } = await storeBehindOutages(t, diskless);
      const stream = await store.stream('s');
      fill();
      const stop = new AbortController();
      const values = numbered(90);
      const isGivenUp = (index: number): boolean => index % 3 === 1;
      const outcomes = Promise.allSettled(
        values.map((value, index) => stream.append(value, isGivenUp(index) ? { signal: stop.signal } : {})),
      );
      stop.abort();
      recover();
      assert.deepEqual(
        (await outcomes).map(({ status }) => status),
        values.map((_, index) => (isGivenUp(index) ? 'rejected' : 'fulfilled')),
      );
      assert.deepEqual(
        await texts(stream.read()),
        values.filter((_, index) => !isGivenUp(index)),
      );
      assert.equal(store.stats().ring?.queuedBytes, 0);
    });
  });
}

test('an appendMany that has begun to enter the ring is stored whole, although its caller gives up', async (t) => {
  const { store, fail, recover } = await storeBehindOutages(t);
  const stream = await store.stream('s');
  fail();
  const stop = new AbortController();
  const values = numbered(30, 'x'.repeat(10_000));
  const given = stream.appendMany(values, { signal: stop.signal });
  stop.abort();
  await assert.rejects(given, coded('ERR_MILLRACE_ABORTED'));
  recover();
  assert.equal(await stream.appendMany(['after']), values.length);
  assert.deepEqual(await texts(stream.read()), [...values, 'after']);
});

test('a call that needs no room is answered when the one in front of it is withdrawn', async (t) => {
  const { store, fail } = await storeBehindOutages(t);
  const stream = await store.stream('s');
  fail();
  await stream.append(Buffer.alloc(40_000));
  await stream.append(Buffer.alloc(40_000));
  const stop = new AbortController();
  const large = stream.append(Buffer.alloc(40_000), { signal: stop.signal });
  const condition = stream.appendMany([], { expectedOffset: 2 });
  stop.abort();
  await assert.rejects(large, coded('ERR_MILLRACE_ABORTED'));
  assert.equal(await condition, 2);
});
