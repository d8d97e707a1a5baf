/** Ranges that are read backwards. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { numbered } from '../support/test-store.ts';
import { served, type ServedStore } from './server-fixture.ts';

const PATH = '/v1/streams/orders/records';

async function offsetsOf(client: ServedStore, query: string): Promise<unknown[]> {
  return (await client.read(`${PATH}?reverse=true${query}`)).map(({ offset }) => offset);
}

test('begin at the newest record, or at the place that is given', async (t) => {
  const client = await served(t);
  const orders = await client.store.stream('orders');
  assert.deepEqual(await offsetsOf(client, ''), []);
  await orders.appendMany(numbered(3_000).map((value, index) => ({ value, timestamp: 1e12 + index })));
  const all = Array.from({ length: 3_000 }, (_, index) => 2_999 - index);
  assert.deepEqual(await offsetsOf(client, ''), all.slice(0, 1_000));
  assert.deepEqual(await offsetsOf(client, '&limit=5000&preview=1'), all);
  assert.deepEqual(await offsetsOf(client, '&from=2'), [2, 1, 0]);
  assert.deepEqual(await offsetsOf(client, `&from=@${1e12 + 1}`), [1, 0]);
});

test('are paged by the last offset until a page is empty, also in a trimmed stream', async (t) => {
  const client = await served(t);
  const orders = await client.store.stream('orders');
  await orders.appendMany(numbered(5));
  const pages = async (): Promise<unknown[][]> => {
    const found = [await offsetsOf(client, '&limit=2')];
    for (let last = found[0]?.at(-1); last !== undefined; last = found.at(-1)?.at(-1)) {
      found.push(await offsetsOf(client, `&limit=2&before=${Number(last)}`));
    }
    return found;
  };
  assert.deepEqual(await pages(), [[4, 3], [2, 1], [0], []]);
  await orders.trim(2);
  assert.deepEqual(await pages(), [[4, 3], [2], []]);
  assert.deepEqual(await offsetsOf(client, '&from=1'), []);
});

test('refuse what has no meaning backwards', async (t) => {
  const client = await served(t);
  await (await client.store.stream('orders')).append('a');
  const queries = ['before=1', 'reverse=1', 'reverse=true&before=1&from=0', 'reverse=true&before=-1'];
  for (const query of [...queries, 'reverse=true&consumer=billing']) {
    assert.equal((await client.get(`${PATH}?${query}`)).status, 400, query);
  }
  assert.equal((await client.get('/v1/streams/orders/follow?reverse=true')).status, 400);
});

test('a backward read passes on an explicit onTrimmed, and is lenient without one', async (t) => {
  const client = await served(t);
  const stream = await client.store.stream('trimmed');
  await stream.appendMany(['a', 'b', 'c']);
  await stream.trim(1);
  const reads = t.mock.method(stream, 'readWatched');
  for (const query of ['', '&onTrimmed=error', '&before=3&onTrimmed=error']) {
    assert.equal((await client.read(`/v1/streams/trimmed/records?reverse=true${query}`)).length, 2);
  }
  assert.deepEqual(
    reads.mock.calls.map((call) => call.arguments[0].onTrimmed),
    ['skip', 'error', 'error'],
  );
  assert.deepEqual(await client.read('/v1/streams/trimmed/records?reverse=true&before=1&onTrimmed=error'), []);
});
