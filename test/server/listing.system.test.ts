/** `GET /v1/streams` on a store with more streams than a page holds. */
import assert from 'node:assert/strict';
import { suite, test, type TestContext } from 'node:test';
import { numbered } from '../support/test-store.ts';
import { served, type ServedStore } from './server-fixture.ts';

async function withStreams(t: TestContext, names: readonly string[]): Promise<ServedStore> {
  const client = await served(t);
  await Promise.all(names.map((name) => client.store.stream(name)));
  return client;
}

/** Names, `next` and `total`. */
async function list(client: ServedStore, query: string): Promise<unknown[]> {
  const answer = await client.get(`/v1/streams?${query}`);
  const { streams, next, total } = answer.json<{ streams: { name: string }[]; next?: string; total: number }>();
  return [streams.map(({ name }) => name), next, total];
}

suite('listing over HTTP', () => {
  test('prefix combines with the other parameters, and the total is that of the store at this moment', async (t) => {
    const client = await withStreams(t, ['a', 'b1', 'b2', 'b21', 'c1']);
    assert.deepEqual(await list(client, 'prefix=b&limit=2'), [['b1', 'b2'], 'b2', 5]);
    assert.deepEqual(await list(client, 'prefix=b&limit=2&after=b1&details=true'), [['b2', 'b21'], undefined, 5]);
    assert.deepEqual(await list(client, 'prefix=b&contains=1'), [['b1', 'b21'], undefined, 5]);
    assert.deepEqual(await list(client, 'prefix=&after=&contains=&limit=1'), [['a'], 'a', 5]);
    await client.store.deleteStream('a');
    assert.deepEqual(await list(client, 'prefix=a'), [[], undefined, 4]);
  });

  test('search ignores case, and counts its matches on all pages', async (t) => {
    const client = await withStreams(t, ['Öl-1', 'a', 'röl', 'öl-2', 'öl-3']);
    const query = `search=${encodeURIComponent('ÖL')}&after=r%C3%B6l&limit=2`;
    assert.deepEqual(await list(client, query), [['Öl-1', 'öl-2'], 'öl-2', 5]);
    assert.equal((await client.get(`/v1/streams?${query}`)).json()['matches'], 4);
  });

  test('a page reads one row more than it holds, and contains reads pages until it has enough', async (t) => {
    const client = await withStreams(t, numbered(2_500, 's', 1_000));
    const listings = t.mock.method(client.store, 'streams');
    const rowsRead = async (): Promise<unknown[]> => {
      const pages = await Promise.all(listings.mock.calls.map(async ({ result }) => result));
      listings.mock.resetCalls();
      return pages.map((page) => page?.length);
    };
    assert.deepEqual(await list(client, 'after=s2000&limit=2'), [['s2001', 's2002'], 's2002', 2_500]);
    assert.deepEqual(await rowsRead(), [3]);
    assert.deepEqual(await list(client, 'contains=499&limit=1'), [['s1499'], 's1499', 2_500]);
    assert.deepEqual(await rowsRead(), [1_000, 1_000]);
    assert.deepEqual(await list(client, 'contains=499'), [['s1499', 's2499', 's3499'], undefined, 2_500]);
    assert.deepEqual(await rowsRead(), [1_000, 1_000, 500]);
  });
});
