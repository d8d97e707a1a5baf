/** A call that takes no options refuses them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { attachProducer } from '../../src/index.ts';
import { coded, openStore, texts } from '../support/test-store.ts';

/** Calls a method as a program without types may. */
function loosely(target: object, method: string, ...given: unknown[]): unknown {
  return Reflect.apply(Reflect.get(target, method) as () => unknown, target, given);
}

test('options behind the arguments of a call that takes none are refused, and nothing changes', async (t) => {
  const store = await openStore(t);
  const feed = await store.feed('f', { prefix: 's' });
  const stream = await store.stream('s');
  await stream.append('0');
  await using producer = await attachProducer(await store.producer());
  const publishers = [stream.publisher('p'), stream.json().publisher('q')];
  const calls: [object, string, ...unknown[]][] = [
    [store, 'deleteStream', 's'],
    [store, 'deleteFeed', 'f'],
    [store, 'findStream', 's'],
    [stream, 'trim', 1],
  ];
  for (const method of ['batch', 'feeds']) calls.push([store, method]);
  for (const method of ['offsets', 'lags', 'info', 'writable', 'json']) calls.push([stream, method]);
  for (const method of ['offsets', 'info', 'json']) calls.push([feed, method]);
  for (const view of [stream.json(), feed.json()]) calls.push([view, 'info']);
  for (const view of [stream, stream.json()]) calls.push([view, 'get', 0]);
  for (const view of [stream, stream.json(), feed, feed.json()]) calls.push([view, 'queryOffset', 'c']);
  for (const owner of [stream, stream.json(), await producer.stream('held')]) calls.push([owner, 'publisher', 'p']);
  for (const publisher of publishers)
    calls.push([publisher, 'skipRefused'], [publisher, 'appendMany', [{ publishingId: 1, value: '1' }]]);
  for (const [target, method, ...given] of calls) {
    const call = async () => loosely(target, method, ...given, { dryRun: true });
    await assert.rejects(call, coded('ERR_MILLRACE_INVALID_ARGUMENT', method, 'dryRun'), method);
  }
  await assert.rejects(stream.trim(1, { wait: 'false' as never }), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'wait'));
  assert.deepEqual([await texts(stream.read()), (await store.feeds()).length], [['0'], 1]);
});

test('ids that were refused for such options do not pass for duplicates', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  const publisher = stream.publisher('p');
  const records = [1, 2].map((publishingId) => ({ publishingId, value: 'a' }));
  const invalid = coded('ERR_MILLRACE_INVALID_ARGUMENT');
  await assert.rejects(async () => loosely(publisher, 'appendMany', records, { expectedOffset: 5 }), invalid);
  publisher.skipRefused();
  await publisher.append(3, 'b');
  await assert.rejects(publisher.appendMany(records.slice(1)), invalid);
});

test('what map and forEach pass, and an object without a set option, are no options', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('s');
  await stream.appendMany(['a', 'b']);
  const trim: (before: number) => Promise<void> = stream.trim.bind(stream);
  await Promise.all([1].map(trim));
  await loosely(stream, 'info', { signal: undefined });
  assert.deepEqual(await texts(stream.read()), ['b']);
  assert.deepEqual(await Promise.all(['s', 'absent'].map(store.deleteStream.bind(store))), [true, false]);
});
