/** `If-Match` and `If-None-Match`. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { ROUTES } from '../../src/products/server/routes.ts';
import { type Ask, served, type ServedStore } from './server-fixture.ts';

const STREAM = '/v1/streams/s';
const MATCH_ANY = { 'if-match': '*' };
const MATCH_NONE = { 'if-none-match': '*' };
const PARAMETERS: Readonly<Record<string, string>> = { stream: 's', feed: 'f', offset: '0', file: 'app.js' };
const BODIES: Readonly<Record<string, Ask>> = {
  putStream: { json: { compression: 'none' } },
  patchStream: { json: { cleanup: 'compact' } },
  trimStream: { json: { before: 1 } },
  appendRecords: { lines: [{ value: 'c' }] },
  commitBatch: { json: { appends: [{ stream: 's', records: [{ value: 'c' }] }] } },
  patchConsumers: { json: { delete: ['billing'] } },
  putConsumer: { json: { offset: 1 } },
  putFeed: { json: { prefix: '' } },
  patchFeedConsumers: { json: { delete: ['billing'] } },
  putFeedConsumer: { json: { offset: 1 } },
};

async function withStream(t: TestContext): Promise<ServedStore> {
  const client = await served(t);
  const stream = await client.store.stream('s');
  await stream.appendMany(['a', 'b']);
  await stream.storeOffset('billing', 0, { durable: true });
  return client;
}

async function statusOf(client: ServedStore, route: (typeof ROUTES)[number], headers: Ask['headers']): Promise<number> {
  const path = route.path.replaceAll(/\{(\w+)\}/g, (_, name: string) => PARAMETERS[name] ?? 'billing');
  const query = route.operation.startsWith('follow') ? '?from=0&limit=1' : '';
  return (await client.ask(route.method, path + query, { ...BODIES[route.operation], headers: { ...headers } })).status;
}

test('no route carries out a request whose precondition is false', async (t) => {
  const client = await withStream(t);
  await (await client.store.feed('f', { prefix: '' })).storeOffset('billing', 0);
  const before = (await client.get(STREAM)).text;
  for (const route of ROUTES) {
    for (const tags of ['"0"', 'W/"0", "a,*,b"']) {
      assert.equal(await statusOf(client, route, { 'if-match': tags }), 412, route.operation);
    }
    assert.equal(await statusOf(client, route, MATCH_NONE), route.method === 'GET' ? 304 : 412, route.operation);
  }
  assert.equal((await client.get(STREAM)).text, before);
});

test('every route carries out a request whose preconditions hold', async (t) => {
  const client = await served(t);
  for (const route of ROUTES) {
    const stream = await client.store.stream('s');
    await stream.storeOffset('billing', await stream.appendMany(['a', 'b']));
    await (await client.store.feed('f', { prefix: '' })).storeOffset('billing', 0);
    const status = await statusOf(client, route, { ...MATCH_ANY, 'if-none-match': '"0"' });
    assert.ok(status === 200 || status === 204, `${route.operation}: ${status}`);
    await client.store.deleteStream('s');
  }
});

test('If-Match creates nothing, and what is missing stays a 404 where nothing would be created', async (t) => {
  const client = await withStream(t);
  for (const [method, path, ask, status] of [
    ['PUT', '/v1/streams/new', {}, 412],
    ['POST', '/v1/streams/new/records?create=true', { lines: [{ value: 'a' }] }, 412],
    ['PUT', `${STREAM}/consumers/new`, { json: { offset: 0 } }, 412],
    ['POST', '/v1/streams/new/records', { lines: [{ value: 'a' }] }, 404],
    ['DELETE', '/v1/streams/new', {}, 404],
    ['DELETE', `${STREAM}/consumers/new`, {}, 404],
    ['GET', `${STREAM}/consumers/new`, {}, 404],
    ['GET', `${STREAM}/records/9`, {}, 404],
  ] as const) {
    assert.equal((await client.ask(method, path, { ...ask, headers: MATCH_ANY })).status, status, path);
  }
  assert.equal(await client.store.findStream('new'), undefined);
});

test('of concurrent requests with If-None-Match: *, exactly one creates the target', async (t) => {
  const client = await withStream(t);
  for (const [method, path, ask] of [
    ['PUT', '/v1/streams/put', {}],
    ['POST', '/v1/streams/post/records?create=true', { lines: [{ value: 'a' }] }],
    ['PUT', `${STREAM}/consumers/new?durable=true`, { json: { offset: 0 } }],
  ] as const) {
    const asked = Array.from({ length: 8 }, () => client.ask(method, path, { ...ask, headers: MATCH_NONE }));
    const statuses = (await Promise.all(asked)).map(({ status }) => (status < 300 ? 'done' : status));
    assert.deepEqual(statuses.sort(), [412, 412, 412, 412, 412, 412, 412, 'done'], path);
  }
});

test('a file is compared by its entity tag: strongly for If-Match, and weakly for If-None-Match', async (t) => {
  const client = await served(t);
  const { etag = '' } = (await client.get('/openapi.json')).headers;
  for (const [headers, status] of [
    [{ 'if-match': `"other", ${etag}` }, 200],
    [{ 'if-match': `W/${etag}` }, 412],
    [{ 'if-none-match': `"other", W/${etag}` }, 304],
  ] as const) {
    assert.equal((await client.get('/openapi.json', headers)).status, status);
  }
});
