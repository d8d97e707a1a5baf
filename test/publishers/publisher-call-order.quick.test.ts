/** A publisher's calls take effect after the calls on its stream that came before them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openStore, texts } from '../support/test-store.ts';

test('what is published after a call of truncate is neither truncated nor a duplicate of what is', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('s');
  const publisher = stream.publisher('p');
  await stream.append('kept');
  await publisher.append(5, 'cut');
  const buffer = Buffer.from('again');
  const calls = [
    stream.truncate({ after: 0 }),
    publisher.lastPublishingId(),
    publisher.append(5, buffer),
    stream.append('plain'),
    publisher.appendMany([{ publishingId: 6, value: 'new' }]),
    publisher.lastPublishingId(),
  ];
  buffer.fill(0);
  const [again, next] = [1, 3].map((offset) => ({ offset, duplicate: false }));
  assert.deepEqual(await Promise.all<unknown>(calls), [undefined, undefined, again, 2, [next], 6]);
  assert.deepEqual(await texts(stream.read()), ['kept', 'again', 'plain', 'new']);
});

test('a call that waits for a truncation is stored although the store is closed next', async (t) => {
  const store = await openStore(t);
  const stream = await store.stream('s');
  const calls = [stream.truncate({ after: -1 }), stream.publisher('p').append(0, 'a'), store.close()];
  assert.deepEqual((await Promise.all<unknown>(calls))[1], { offset: 0, duplicate: false });
});
