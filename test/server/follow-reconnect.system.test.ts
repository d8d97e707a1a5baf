/** Followers that come again before their first record, and what must not make an `EventSource` give up. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { suite, test } from 'node:test';
import { MillraceError } from '../../src/index.ts';
import { serve } from '../../src/server.ts';
import { atEnd } from '../support/at-end.ts';
import { until } from '../support/child-processes.ts';
import { startChromium } from '../support/chromium.ts';
import { sharedStores } from '../support/shared-stores.ts';
import { numbered } from '../support/test-store.ts';
import { FOLLOW, Follower } from './follower.ts';
import { served, type ServedStore } from './server-fixture.ts';

const EVENTS = { accept: 'text/event-stream' };

/** Leaves, and comes again with the same query after `meanwhile`. */
async function again(client: ServedStore, query: string, left: Follower, meanwhile: () => unknown): Promise<Follower> {
  left.request.destroy();
  await meanwhile();
  return Follower.start(client, query, { ...EVENTS, 'last-event-id': left.lastId });
}

async function expectPutOff(follower: Follower, code: string): Promise<void> {
  assert.match((await follower.next()) ?? '', new RegExp(`^event: problem\ndata: .*"${code}"`));
  assert.equal(await follower.next(), undefined);
}

suite('a follower that reconnects before its first record', () => {
  for (const [query, held, id] of [
    ['', 3, '+2'],
    ['', 0, '-1'],
    ['?from=first', 3, '-1'],
    ['?from=last', 3, '+1'],
    ['?from=last', 0, '-1'],
    ['?from=3', 3, '2'],
    ['?consumer=billing', 3, '+0'],
  ] as const) {
    test(`misses nothing and repeats nothing: "${query}" with ${held} records`, async (t) => {
      const client = await served(t);
      const orders = await client.store.stream('orders');
      const records = numbered(held + 3);
      for (const record of records.slice(0, held)) await orders.append(record);
      if (held > 0) await orders.storeOffset('billing', 0);
      const follower = await Follower.start(client, query);
      assert.equal(follower.place, id);
      const resumed = await again(client, query, follower, async () => {
        await orders.appendMany(records.slice(held));
        await orders.storeOffset('billing', 2);
      });
      assert.equal(resumed.place, id);
      const expected = records.slice(Number(id) + 1);
      assert.deepEqual(await resumed.values(expected.length), expected);
    });
  }

  test('from a time gets no record from before that time', async (t) => {
    const client = await served(t);
    const orders = await client.store.stream('orders');
    const timestamp = Date.now() + 3_600_000;
    const query = `?from=@${timestamp}`;
    const resumed = await again(client, query, await Follower.start(client, query), () =>
      orders.appendMany(['early', { value: 'due', timestamp }, 'later']),
    );
    assert.deepEqual(await resumed.values(2), ['due', 'later']);
  });

  test('hears of a gap at once, and again until a record follows it', async (t) => {
    const client = await served(t);
    const orders = await client.store.stream('orders');
    await orders.appendMany(numbered(10));
    await orders.trim(10);
    const query = '?from=3&onTrimmed=skip';
    const follower = await Follower.start(client, query);
    const gap = 'event: skipped\ndata: {"from":3,"to":10}';
    assert.equal(await follower.next(), gap);
    const resumed = await again(client, query, follower, () => orders.append('new'));
    assert.equal(await resumed.next(), gap);
    assert.deepEqual(await resumed.values(1), ['new']);
  });

  for (const [query, gap] of [
    ['?from=first', undefined],
    ['?consumer=unknown', undefined],
    ['?from=next', '{"from":3,"to":5}'],
    ['?from=last', '{"from":2,"to":5}'],
  ] as const) {
    test(`goes on when its start was removed meanwhile, unlike one that had a record: "${query}"`, async (t) => {
      const client = await served(t);
      const orders = await client.store.stream('orders');
      await orders.appendMany(numbered(3));
      await orders.trim(1);
      const resumed = await again(client, query, await Follower.start(client, query), async () => {
        await orders.appendMany(['gone', 'gone', 'kept']);
        await orders.trim(5);
      });
      if (gap !== undefined) assert.equal(await resumed.next(), `event: skipped\ndata: ${gap}`);
      assert.deepEqual(await resumed.values(1), ['kept']);
      assert.equal((await client.get(FOLLOW + query, { 'last-event-id': '2' })).status, 416);
    });
  }

  test('without a token starts anew when the stream no longer reaches its start', async (t) => {
    const client = await served(t);
    const orders = await client.store.stream('orders');
    await orders.appendMany(numbered(3));
    const [query, checked] = ['?history=false', await Follower.start(client)];
    const resumed = await again(client, query, await Follower.start(client, query), () =>
      orders.truncate({ after: 0 }),
    );
    assert.equal((await client.get(FOLLOW, { ...EVENTS, 'last-event-id': checked.lastId })).status, 409);
    await orders.append('new');
    assert.deepEqual(await resumed.values(1), ['new']);
  });

  test('is refused when the offset that it named was removed meanwhile', async (t) => {
    const client = await served(t);
    const orders = await client.store.stream('orders');
    const { lastId } = await Follower.start(client, '?from=0');
    await orders.appendMany(numbered(3));
    await orders.trim(2);
    assert.equal((await client.get(`${FOLLOW}?from=0`, { 'last-event-id': lastId })).status, 416);
  });

  test('as a consumer that was overtaken meanwhile skips only on request', async (t) => {
    const client = await served(t);
    const orders = await client.store.stream('orders');
    await orders.appendMany(numbered(3));
    await orders.storeOffset('billing', 2);
    const query = '?consumer=billing&onTrimmed=skip';
    const resumed = await again(client, query, await Follower.start(client, query), async () => {
      await orders.appendMany(numbered(7));
      await orders.trim(8);
    });
    assert.equal(await resumed.next(), 'event: skipped\ndata: {"from":3,"to":8}');
    for (const headers of [{}, { 'last-event-id': resumed.lastId }, { 'last-event-id': '4' }])
      assert.equal((await client.get(`${FOLLOW}?consumer=billing`, headers)).status, 416);
  });

  test('after an outage that hid its start gets what was appended since it first asked', async (t) => {
    const client = await served(t);
    const orders = await client.store.stream('orders');
    await orders.append('before', { timestamp: Date.now() - 1 });
    const outage = new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'the database is down');
    const lookup = t.mock.method(client.store, 'findStream', () => Promise.reject(outage));
    const first = await Follower.start(client, '', EVENTS);
    await expectPutOff(first, outage.code);
    const second = await again(client, '', first, () => orders.append('meanwhile'));
    await expectPutOff(second, outage.code);
    assert.equal(second.lastId, first.lastId);
    assert.match((await client.get('/metrics')).text, /requests_total\{operation="followStream",status="503"\} 2\n/);
    const third = await again(client, '', second, () => lookup.mock.restore());
    assert.equal(third.place, '+0');
    assert.deepEqual(await third.values(1), ['meanwhile']);
  });

  test('that waits through an outage for its start is sent the offset once it is known', async (t) => {
    const { options, service } = await sharedStores();
    const client = await served(t, {}, options);
    const orders = await client.store.stream('orders');
    await orders.append('before', { timestamp: 1 });
    t.mock.method(client.store, 'findStream', () => Promise.resolve(orders));
    const outage = new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'the database is down');
    const calls = t.mock.method(service, 'call', () => Promise.reject(outage));
    const [source, other] = await Promise.all(
      [EVENTS, {}].map((headers) => Follower.start(client, '?history=false', headers)),
    );
    calls.mock.restore();
    assert.match(source!.lastId, /^@\d+$/);
    assert.equal(other!.lastId, '');
    for (const follower of [source!, other!]) assert.equal(await follower.next(), 'retry: 2000\nid: +0');
  });
});

test('an EventSource does not resume inside a stream that was deleted and made again', async (t) => {
  const client = await served(t);
  assert.equal((await client.get(FOLLOW, EVENTS)).status, 404);
  await (await client.store.stream('orders')).appendMany(numbered(3));
  const follower = await Follower.start(client, '?from=first', EVENTS);
  await follower.values(3);
  await client.store.deleteStream('orders');
  await (await client.store.stream('orders')).appendMany(numbered(5));
  assert.equal((await client.get(`${FOLLOW}?from=first`, { ...EVENTS, 'last-event-id': follower.lastId })).status, 404);
});

suite('an EventSource is told to come again, where other clients get a status', () => {
  test('when the store is closed before the server', async (t) => {
    const client = await served(t);
    await client.store.stream('orders');
    const refused = await again(client, '', await Follower.start(client), () => client.store.close());
    await expectPutOff(refused, 'ERR_MILLRACE_CLOSED');
    assert.equal(refused.place, '-1');
    assert.equal((await client.get(FOLLOW)).status, 503);
  });

  for (const [accept, expected] of [
    ['text/event-stream', /HTTP\/1.1 200 [^]*\nid: \+0:.*\n\nevent: problem\n.*"ERR_MILLRACE_ABORTED"/],
    ['*/*', /HTTP\/1.1 503 [^]*"ERR_MILLRACE_ABORTED"/],
  ] as const) {
    test(`when it asks on a kept connection while the server stops: ${accept}`, async (t) => {
      const client = await served(t, { shutdownGrace: 240_000 });
      const orders = await client.store.stream('orders');
      const { hostname, port, host } = new URL(client.server.url);
      const socket = connect(Number(port), hostname);
      const append = 'POST /v1/streams/orders/records?format=lines';
      socket.write(`${append} HTTP/1.1\r\nHost: ${host}\r\nContent-Length: 3\r\n\r\na\n`);
      await orders.read({ follow: true, limit: 1 }).next();
      await orders.trim(1);
      const closed = client.server.close();
      const follow = `GET ${FOLLOW}?from=first HTTP/1.1\r\nHost: ${host}\r\nAccept: ${accept}\r\n\r\n`;
      socket.write(`b${follow}`);
      assert.match((await socket.toArray()).join(''), expected);
      await closed;
    });
  }
});

test('the limit of followers is a 429 whatever the client accepts', async (t) => {
  const client = await served(t, { maxFollowers: 0 });
  await client.store.stream('orders');
  assert.equal((await client.get(FOLLOW, EVENTS)).status, 429);
});

test('a follower that keeps its connection does not hold up a stop', async (t) => {
  const client = await served(t, { shutdownGrace: 3_600_000, idleTimeout: 3_600_000 });
  await client.store.stream('orders');
  const { hostname, port, host } = new URL(client.server.url);
  const socket = connect(Number(port), hostname);
  socket.write(`GET ${FOLLOW} HTTP/1.1\r\nHost: ${host}\r\n\r\n`);
  await once(socket, 'readable');
  await client.server.close();
  assert.match((await socket.toArray()).join(''), /\r\n0\r\n\r\n$/, 'the response is complete');
});

test('a real EventSource gets every record once across a restart before its first', async (t) => {
  const chromium = await startChromium();
  if ('missing' in chromium) {
    t.skip(chromium.missing);
    return;
  }
  atEnd(t, () => chromium.browser.close());
  const client = await served(t);
  await client.store.stream('orders');
  const page = await chromium.browser.newPage();
  await page.goto(client.server.url);
  await page.evaluate(`
    globalThis.seen = [];
    globalThis.source = new EventSource('${FOLLOW}');
    source.onmessage = ({ data }) => seen.push(JSON.parse(data).value);
    source.addEventListener('problem', ({ data }) => seen.push(JSON.parse(data).code));
    new Promise((resolve) => (source.onopen = () => resolve()));
  `);
  const seen = (): Promise<string[]> => page.evaluate<string[]>('[...new Set(seen)]');
  await client.store.close();
  await until('a reconnect to the closed store', async () => (await page.evaluate<number>('seen.length')) > 1);
  client.store = await client.folder.open();
  const orders = await client.store.stream('orders');
  await orders.appendMany(['one', 'two']);
  await client.server.close();
  client.server = await serve(client.store, { port: Number(new URL(client.server.url).port) });
  await until('the missed records', async () => (await seen()).includes('two'));
  await orders.append('three');
  await until('the next record', async () => (await seen()).includes('three'));
  const records = await page.evaluate<string[]>("seen.filter((text) => !text.startsWith('ERR_MILLRACE_'))");
  assert.deepEqual(records, ['one', 'two', 'three']);
});
