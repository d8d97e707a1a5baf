/** `If-Match` and `If-None-Match`. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { ROUTES } from '../../src/products/server/routes.ts';
import { overriding, sharedStores } from '../support/shared-stores.ts';
import { StoreFolder } from '../support/test-store.ts';
import { type Ask, served, type ServedStore } from './server-fixture.ts';

const STREAM = '/v1/streams/s';
const MATCH_ANY = { 'if-match': '*' };
const MATCH_NONE = { 'if-none-match': '*' };
const PARAMETERS: Readonly<Record<string, string>> = { stream: 's', feed: 'f', offset: '0', file: 'app.js' };
const QUERIES: Readonly<Record<string, string>> = {
  appendLines: '?prefix=&streamField=value',
  searchRecords: '?prefix=s',
};
const BODIES: Readonly<Record<string, Ask>> = {
  putStream: { json: { compression: 'none' } },
  patchStream: { json: { cleanup: 'compact' } },
  trimStream: { json: { before: 1 } },
  appendRecords: { lines: [{ value: 'c' }] },
  appendLines: { lines: [{ value: 's' }] },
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
  const query = route.operation.startsWith('follow') ? '?from=0&limit=1' : (QUERIES[route.operation] ?? '');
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

/** Two servers of one store. Neither creates a stream before the other has found it missing too. */
async function racingServers(t: TestContext): Promise<ServedStore[]> {
  const { options } = await sharedStores();
  const meetings = new Map<string, PromiseWithResolvers<void>>();
  const coordinator = overriding(options.coordinator!, (inner) => ({
    close: () => Promise.resolve(),
    async createStream(name, config) {
      meetings.get(name)?.resolve();
      await meetings.getOrInsertComputed(name, () => Promise.withResolvers()).promise;
      return inner.createStream(name, config);
    },
  }));
  const objects = new StoreFolder(t).dir;
  const start = (): Promise<ServedStore> => served(t, {}, { ...options, objects, coordinator });
  return [await start(), await start()];
}

test('of two servers of a shared store, only one creates a stream, and the loser changes nothing', async (t) => {
  const servers = await racingServers(t);
  const race = async (method: string, path: string, ask: (owner: number) => Ask): Promise<number[]> =>
    (await Promise.all(servers.map((server, owner) => server.ask(method, path, ask(owner))))).map((a) => a.status);
  const puts = await race('PUT', STREAM, (owner) => ({ json: { metadata: { owner } }, headers: MATCH_NONE }));
  assert.deepEqual(puts.toSorted(), [201, 412]);
  for (const { store } of servers)
    assert.deepEqual((await store.stream('s')).config.metadata, { owner: puts.indexOf(201) });
  assert.deepEqual((await race('PUT', '/v1/streams/plain', () => ({}))).sort(), [200, 201]);
  const path = '/v1/streams/posted/records';
  const posts = await race('POST', `${path}?create=true`, () => ({ lines: [{ value: 'a' }], headers: MATCH_NONE }));
  assert.deepEqual(posts.toSorted(), [200, 412]);
  assert.equal((await servers[posts.indexOf(200)]!.read(path)).length, 1);
});

test('a shared store refuses If-None-Match: * for a consumer or a feed, and takes the other requests', async (t) => {
  const client = await served(t, {}, (await sharedStores()).options);
  await (await client.store.stream('s')).append('a');
  for (const [path, json, created] of [
    [`${STREAM}/consumers/c`, { offset: 0 }, 200],
    ['/v1/feeds/f', { prefix: '' }, 201],
  ] as const) {
    const put = async (headers = {}): Promise<number> => (await client.ask('PUT', path, { json, headers })).status;
    assert.deepEqual([await put(MATCH_NONE), (await client.get(path)).status], [400, 404]);
    assert.deepEqual([await put(), await put(MATCH_ANY), await put(MATCH_NONE)], [created, 200, 400]);
    assert.equal((await client.get(path, MATCH_NONE)).status, 304);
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
