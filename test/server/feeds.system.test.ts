/** Feeds over HTTP. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { test, type TestContext } from 'node:test';
import type { OpenOptions } from '../../src/index.ts';
import { serve, type ServeOptions } from '../../src/server.ts';
import { atEnd } from '../support/at-end.ts';
import { Follower } from './follower.ts';
import { linesOf, served, ServedStore } from './server-fixture.ts';

const FEED = '/v1/feeds/orders';
const ROOMY = { wal: { slots: 2, slotBytes: 4 * 1024 * 1024 } };
const DECLARATION = { json: { prefix: 'order-' } };

async function append({ store }: ServedStore, ...values: readonly string[]): Promise<void> {
  for (const [index, value] of values.entries()) await (await store.stream(`order-${index % 2}`)).append(value);
}

async function shop(t: TestContext, options?: ServeOptions, storeOptions?: Partial<OpenOptions>): Promise<ServedStore> {
  const client = await served(t, options, storeOptions);
  assert.equal((await client.ask('PUT', FEED, DECLARATION)).status, 201);
  await append(client, 'a', 'b', 'c');
  return client;
}

async function another(t: TestContext, { folder }: ServedStore, options: Partial<OpenOptions>): Promise<ServedStore> {
  const store = await folder.open(options);
  const server = await serve(store, { port: 0 });
  atEnd(t, () => server.close());
  return new ServedStore(folder, {}, store, server);
}

function follow(client: ServedStore, query: string, lastId: string = ''): Promise<Follower> {
  return Follower.start(client, query, { 'last-event-id': lastId, accept: 'text/event-stream' }, `${FEED}/follow`);
}

test('a feed is declared, listed and deleted, but not through a read-only server', async (t) => {
  const client = await shop(t);
  assert.equal((await client.ask('PUT', FEED, DECLARATION)).status, 200);
  assert.equal((await client.ask('PUT', FEED, { ...DECLARATION, headers: { 'if-none-match': '*' } })).status, 412);
  for (const json of [{}, { prefix: 1 }, { prefix: 'other' }, { prefix: 'a/b' }, { prefix: 'order-', more: 1 }]) {
    assert.equal((await client.ask('PUT', FEED, { json })).status, 400, JSON.stringify(json));
  }
  assert.deepEqual((await client.get('/v1/feeds')).json(), { feeds: [{ name: 'orders', prefix: 'order-' }] });
  assert.equal((await client.get(FEED)).json()['nextPosition'], 3);
  const { streams, total } = (await client.get('/v1/streams?contains=feed')).json();
  assert.deepEqual([streams, total], [[], 2]);
  assert.equal((await client.ask('DELETE', '/v1/streams/feed%2Forders')).status, 400);
  await client.store.flush();
  const reader = await another(t, client, { readOnly: true });
  assert.equal((await reader.read(`${FEED}/records`)).length, 3);
  assert.equal((await reader.ask('PUT', '/v1/feeds/new', DECLARATION)).status, 403);
  assert.equal((await reader.ask('PUT', `${FEED}/consumers/c`, { json: { offset: 0 } })).status, 403);
  assert.equal((await reader.ask('DELETE', FEED)).status, 403);
  assert.equal((await client.ask('DELETE', FEED)).status, 204);
  assert.equal((await client.ask('DELETE', FEED)).status, 404);
  assert.equal((await client.get(FEED, { 'if-none-match': '*' })).status, 404);
});

test('pages say whether more follow, also beyond what is read ahead', async (t) => {
  const client = await shop(t, {}, ROOMY);
  const page = async (query: string): Promise<unknown[]> => {
    const { text, headers } = await client.get(`${FEED}/records?${query}`);
    return [headers['millrace-more'], ...linesOf(text).map(({ position }) => position)];
  };
  assert.deepEqual(await page('limit=2'), ['true', 0, 1]);
  assert.deepEqual(await page('from=1&limit=2'), ['false', 1, 2]);
  assert.deepEqual(await page('to=1'), ['false', 0]);
  assert.deepEqual(await page('from=next'), ['false']);
  for (const route of ['records', 'follow']) {
    for (const query of ['from=last', 'from=1.5', 'from=', 'to=@1', 'from=0&consumer=c', 'consumer=', 'reverse=true']) {
      assert.equal((await client.get(`${FEED}/${route}?${query}`)).status, 400, query);
    }
    assert.equal((await client.get(`${FEED}/${route}?from=4`)).status, 416);
  }
  await append(client, ...Array<string>(10).fill('\0'.repeat(170_000)));
  assert.deepEqual(await page('from=3&limit=9'), ['true', 3, 4, 5, 6, 7, 8, 9, 10, 11]);
  assert.deepEqual(await page('from=4&limit=9'), ['false', 4, 5, 6, 7, 8, 9, 10, 11, 12]);
});

test('a page names the records that it has skipped', async (t) => {
  const client = await shop(t, {}, ROOMY);
  await append(client, 'd', 'e', 'f', 'g');
  await (await client.store.feed('orders')).storeOffset('c', 0);
  await client.store.deleteStream('order-1');
  const page = async (query: string): Promise<unknown[]> => {
    const { text, headers } = await client.get(`${FEED}/records?${query}`);
    return [headers['millrace-skipped'], headers['millrace-more'], ...linesOf(text).map(({ position }) => position)];
  };
  assert.deepEqual(await page('consumer=c&limit=2'), ['from=1, to=2', 'true', 2, 3]);
  assert.deepEqual(await page('from=4&limit=1'), ['from=4, to=7', 'false', 5]);
  assert.deepEqual(await page('from=6'), ['from=6, to=7', 'false']);
  assert.deepEqual(await page('consumer=new'), [undefined, 'false', 0, 2, 3, 5]);
  for (const route of ['records', 'follow']) {
    assert.equal((await client.get(`${FEED}/${route}?onTrimmed=never`)).status, 400);
  }
  assert.equal((await client.get(`${FEED}/records?from=1&onTrimmed=error`)).status, 416);
  // As JSON, these are more than is read ahead.
  for (let count = 0; count < 9; count += 1) await append(client, '\0'.repeat(200_000));
  await append(client, 'x'.repeat(100_000), 'lost', 'last');
  await client.store.deleteStream('order-1');
  assert.equal((await page('from=7')).at(-1), 18);
  for (const query of ['from=7', 'from=7&to=18']) {
    const url = `${client.server.url}${FEED}/records?${query}`;
    const [response] = (await once(get(url), 'response')) as [IncomingMessage];
    await once(response.resume(), 'end');
    assert.equal(response.trailers['millrace-skipped'], 'from=17, to=18');
  }
  const [skipped, more, ...positions] = await page('from=7&onTrimmed=skip');
  assert.deepEqual([skipped, more], [undefined, 'true']);
  assert.equal((await page(`from=${Number(positions.at(-1)) + 1}&onTrimmed=skip`))[0], 'from=17, to=18');
});

test('a follower gets each gap in its place, also at the end of the feed', async (t) => {
  const client = await shop(t);
  await append(client, 'd', 'e');
  await (await client.store.feed('orders')).storeOffset('c', 0);
  await client.store.deleteStream('order-1');
  const events = async (count: number, query: string, lastId?: string): Promise<unknown[]> => {
    const follower = await follow(client, query, lastId);
    const seen: unknown[] = [];
    while (seen.length < count) seen.push((await follower.next())?.replace(/^id: (\d+):.*/s, '$1'));
    follower.request.destroy();
    return seen;
  };
  const gap = (from: number): string => `event: skipped\ndata: {"from":${from},"to":${from + 1}}`;
  const overtaken = once(client.store, 'overtaken');
  assert.deepEqual(await events(4, '?consumer=c'), [gap(1), '2', '3', gap(4)]);
  await overtaken;
  assert.deepEqual(await events(1, '', '3'), [gap(4)]);
  assert.deepEqual(await events(3, '?from=0&to=2'), ['0', gap(1), 'event: end\ndata: {}']);
  assert.deepEqual(await events(3, '?from=first', '-1'), ['0', '2', '3']);
});

test('a follower resumes after a restart, but not in a feed that was declared again', async (t) => {
  const client = await shop(t, { maxFollowers: 1 });
  const { lastId } = await follow(client, '');
  assert.equal((await client.get(`${FEED}/follow`)).status, 429);
  await client.reopen();
  await append(client, 'd');
  const follower = await follow(client, '', lastId);
  assert.match(String(await follower.next()), /^id: 3:.*\ndata: {"position":3,"stream":"order-0","offset":2,.*"d"}$/);
  await append(client, 'e');
  assert.match(String(await follower.next()), /^id: 4:/);
  const token = (await client.get(`${FEED}/records`)).headers['millrace-history'];
  await client.store.deleteFeed('orders');
  assert.match(String(await follower.next()), /^event: problem\n.*STREAM_NOT_FOUND/);
  await client.ask('PUT', FEED, DECLARATION);
  const refused = await client.get(`${FEED}/follow`, { 'last-event-id': follower.lastId, accept: 'text/event-stream' });
  assert.deepEqual([refused.status, /declared again/.test(refused.text)], [404, true]);
  assert.equal((await client.get(`${FEED}/records?from=1`, { 'millrace-history': token })).status, 404);
  for (const id of ['x', '1:x'])
    assert.equal((await client.get(`${FEED}/follow`, { 'last-event-id': id })).status, 400);
});

test('a follower resumes in an older copy of the store unless its last record is missing or differs', async (t) => {
  const client = await shop(t);
  const copy = await another(t, client, { dir: client.folder.kill() });
  await append(client, 'lost');
  const { text } = await client.get(`${FEED}/follow?from=2&to=4`);
  const ids = [...text.matchAll(/^id: (.*)$/gm)].map(([, id]) => id);
  const resume = async (id?: string): Promise<number> =>
    (await copy.get(`${FEED}/follow?limit=0`, { 'last-event-id': id })).status;
  assert.deepEqual(await Promise.all(ids.map(resume)), [200, 200, 409]);
  await append(copy, 'other');
  assert.deepEqual(await Promise.all(ids.map(resume)), [200, 200, 409]);
  await (await copy.store.stream('order-0')).trim(2);
  await (await copy.store.stream('order-1')).trim(1);
  assert.equal(await resume(ids[1]), 200);
});

for (const diskless of [false, true]) {
  test(`positions are stored, and every report has the lag of the feed (diskless: ${diskless})`, async (t) => {
    const client = await shop(t, {}, diskless ? { wal: false } : {});
    const path = `${FEED}/consumers`;
    assert.equal((await client.ask('PATCH', path, { json: { set: { x: 0, y: 3 } } })).status, 416);
    assert.equal((await client.ask('PATCH', path, { json: { set: { y: 2 } } })).status, 200);
    assert.equal((await client.ask('PUT', `${path}/y`, { json: { offset: 1 } })).status, 200);
    assert.deepEqual((await client.get(`${path}/y`)).json(), { reference: 'y', offset: 1 });
    assert.equal((await client.ask('DELETE', `${path}/y`)).status, 204);
    const stored = { feed: 'orders', consumer: 'c', offset: 0 };
    const batch = async (offset: object): Promise<number> =>
      (await client.ask('POST', '/v1/batch', { json: { offsets: [offset] } })).status;
    assert.equal(await batch({ ...stored, stream: 'order-0' }), 400);
    assert.equal(await batch({ ...stored, feed: 'order-0' }), 404);
    assert.equal(await batch(stored), 200);
    await client.store.deleteStream('order-1');
    assert.equal((await client.read(`${FEED}/records?consumer=c`))[0]?.['value'], 'c');
    const consumer = { reference: 'c', offset: 0, lag: 1, overtaken: true };
    assert.deepEqual((await client.get(`${path}/c`)).json(), { reference: 'c', offset: 0, overtaken: true });
    assert.deepEqual((await client.get(path)).json(), { consumers: [consumer] });
    const { consumers } = (await client.get('/v1/consumers')).json<{ consumers: { oldestUnreadAge: number }[] }>();
    const { oldestUnreadAge } = consumers[0]!;
    assert.deepEqual(consumers, [{ feed: 'orders', ...consumer, oldestUnreadAge }]);
    const [lag, age, ...others] = (await client.get('/metrics')).text.match(/^.*consumer=.*$/gm)!;
    assert.deepEqual([lag, others], ['millrace_feed_consumer_lag_positions{feed="orders",consumer="c"} 1', []]);
    assert.match(age!, /^millrace_consumer_oldest_unread_age_seconds\{feed="orders",consumer="c"\} [\d.]+$/);
  });
}
