/** Appends with an `expectedOffset`, in a store with a WAL. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attachProducer, isMillraceError, type ProducerStream, type Stream } from '../../src/index.ts';
import { coded, numbered, openStore, SMALL_WAL, StoreFolder, texts } from '../support/test-store.ts';

const FILLER = Buffer.alloc(8_000, 'f');

/** The offset that a call got, or the details of its conflict. */
function outcome(append: Promise<number>): Promise<unknown> {
  return append.catch((error: unknown) => {
    assert.ok(isMillraceError(error, 'ERR_MILLRACE_OFFSET_CONFLICT'), String(error));
    return error.details;
  });
}

function race(stream: Stream | ProducerStream, expectedOffset: number): Promise<unknown[]> {
  return Promise.all([
    outcome(stream.append('early', { expectedOffset: expectedOffset + 1 })),
    outcome(stream.appendMany(['won', 'too'], { expectedOffset })),
    outcome(stream.append('lost', { expectedOffset })),
    outcome(stream.appendMany(['lost'], { expectedOffset })),
    outcome(stream.append('next', { expectedOffset: expectedOffset + 2 })),
  ]);
}

function raced(at: number): unknown[] {
  const lost = { stream: 'a', expected: at, actual: at + 2 };
  return [{ stream: 'a', expected: at + 1, actual: at }, at, lost, lost, at + 2];
}

test('of racing writers one wins, and the others store nothing and learn the offset', async (t) => {
  const folder = new StoreFolder(t);
  const stream = await (await folder.open()).stream('a');
  assert.deepEqual(await race(stream, 0), raced(0));
  const reopened = await (await folder.openKilled()).stream('a');
  assert.deepEqual(await texts(reopened.read()), ['won', 'too', 'next']);
  assert.deepEqual(await race(reopened, 3), raced(3));
});

test('on a full ring the condition counts the appends that wait', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('a');
  const waiting = Array.from({ length: 40 }, () => stream.append(FILLER));
  assert.ok((store.stats().ring?.queuedBytes ?? 0) > 0);
  const placed = (await stream.info()).nextOffset;
  assert.ok(placed < 40);
  const stale = outcome(stream.append('stale', { expectedOffset: placed }));
  assert.deepEqual(await race(stream, 40), raced(40));
  assert.deepEqual(await stale, { stream: 'a', expected: placed, actual: 40 });
  await Promise.all(waiting);
  assert.deepEqual(await texts(stream.read({ from: 40 })), ['won', 'too', 'next']);
});

test('a conditional append that waits is copied, and bounded by the queue like any other', async (t) => {
  const store = await openStore(t, { wal: { ...SMALL_WAL, maxQueuedBytes: 10 * FILLER.length } });
  const stream = await store.stream('a');
  const value = Buffer.alloc(FILLER.length);
  const calls = Array.from({ length: 60 }, (_, index) => stream.append(value.fill(index), { expectedOffset: index }));
  const results = await Promise.allSettled(calls);
  const accepted = results.findIndex(({ status }) => status === 'rejected');
  assert.ok(accepted > 20, `${accepted} accepted`);
  await assert.rejects(calls[accepted]!, coded('ERR_MILLRACE_QUEUE_FULL'));
  assert.deepEqual((await stream.get(accepted - 1))?.value, value.fill(accepted - 1));
});

test('a loser can read the records that won', async (t) => {
  const stream = await (await openStore(t)).stream('a');
  const won = stream.append('won', { expectedOffset: 0 });
  await assert.rejects(stream.append('lost', { expectedOffset: 0 }), coded('ERR_MILLRACE_OFFSET_CONFLICT', 'a:'));
  assert.equal(String((await stream.get(0))?.value), 'won');
  await won;
});

test('the condition holds in a producer, also on its full ring', async (t) => {
  const store = await openStore(t);
  await (await store.stream('a')).append('before');
  const producer = await attachProducer(await store.producer());
  const stream = await producer.stream('a');
  assert.deepEqual(await race(stream, 1), raced(1));
  const waiting = Array.from({ length: 40 }, () => stream.append(FILLER));
  assert.deepEqual(await race(stream, 44), raced(44));
  await Promise.all(waiting);
  await assert.rejects(stream.appendMany(['x'], { expected: 1 } as never), coded('ERR_MILLRACE_INVALID_ARGUMENT'));
  await producer.close();
  assert.equal(await (await store.stream('a')).append('after', { expectedOffset: 47 }), 47);
});

test('no records are a check alone; trims keep the next offset, and truncations move it', async (t) => {
  const stream = await (await openStore(t)).stream('a');
  await stream.appendMany(numbered(5));
  await stream.trim(2);
  assert.equal(await stream.appendMany([], { expectedOffset: 5 }), 5);
  await assert.rejects(stream.appendMany([], { expectedOffset: 3 }), coded('ERR_MILLRACE_OFFSET_CONFLICT'));
  await stream.truncate({ after: 2 });
  const json = stream.json<number>();
  await assert.rejects(json.append(1, { expectedOffset: 5 }), coded('ERR_MILLRACE_OFFSET_CONFLICT'));
  assert.equal(await json.appendMany([{ value: 1 }], { expectedOffset: 3 }), 3);
});

test('a condition that cannot be honoured is refused, never ignored', async (t) => {
  const stream = await (await openStore(t)).stream('a');
  const refused = coded('ERR_MILLRACE_INVALID_ARGUMENT', 'expectedOffset');
  for (const expectedOffset of [-1, 0.5, NaN, '0', null, 0n, 2 ** 53] as never[]) {
    await assert.rejects(stream.append('x', { expectedOffset }), refused);
    await assert.rejects(stream.appendMany(['x'], { expectedOffset }), refused);
  }
  await assert.rejects(stream.appendMany([{ value: 'x', expectedOffset: 0 } as never]), refused);
  await assert.rejects(stream.publisher('p').append(1, 'x', { expectedOffset: 0 } as never), refused);
  const tooMany = stream.appendMany(Array<Buffer>(9).fill(FILLER), { expectedOffset: 0 });
  await assert.rejects(tooMany, coded('ERR_MILLRACE_BATCH_TOO_LARGE'));
  assert.equal((await stream.info()).nextOffset, 0);
});
