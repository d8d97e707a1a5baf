/** What the dashboard asks for: samples, generations, previews, and the files of the page. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { StreamRow } from '../../src/coordinator/state/rows.ts';
import { Sampler } from '../../src/products/server/sampler.ts';
import { numbered } from '../support/test-store.ts';
import { served } from './server-fixture.ts';

suite('overview', () => {
  test('ranks and lags follow changes, and look at no more rows beside ten times as many idle streams', async (t) => {
    const rowsBeside = async (idle: number): Promise<number> => {
      const { store } = await served(t);
      await Promise.all(numbered(idle, 'idle-').map(async (name) => (await store.stream(name)).append('x')));
      await store.flush();
      const [large, busy, gone] = [await store.stream('large'), await store.stream('busy'), await store.stream('gone')];
      for (const stream of [large, gone]) await stream.appendMany(numbered(2_000));
      await large.storeOffset('slow', 0);
      await store.flush();
      await store.compact({ force: true });
      await Promise.all([store.catalogue.top(), store.lagGauge.refresh()]);
      await store.deleteStream('gone');
      await busy.appendMany(numbered(50));
      await store.flush();
      await busy.appendMany(numbered(7));
      const { mock } = t.mock.getter(StreamRow.prototype, 'name');
      const [{ busiest, largest }] = await Promise.all([store.catalogue.top(), store.lagGauge.refresh()]);
      assert.deepEqual(busiest, [{ name: 'busy', records: 57 }]);
      assert.deepEqual([largest.length, largest[0]?.name, largest[1]?.name], [5, 'large', 'busy']);
      assert.equal(store.lagGauge.largest()[0]?.lag, 1_999);
      const rows = mock.callCount();
      mock.restore();
      return rows;
    };
    assert.equal(await rowsBeside(100), await rowsBeside(1_000));
  });

  test('samples tell what happened since the one before, and only new ones are sent', async (t) => {
    const client = await served(t);
    let now = 1_000;
    const sampler = new Sampler(client.store, () => now);
    const orders = await client.store.stream('orders');
    await orders.appendMany(['abc', 'd']);
    now += 500;
    sampler.sample();
    now += 1_000;
    sampler.sample();
    const [busy, idle] = sampler.since(0);
    assert.deepEqual([busy?.records, busy?.userBytes, busy?.interval, busy?.at], [2, 4, 500, 500]);
    assert.ok((busy?.p50 ?? 0) > 0 && busy?.p50 === busy?.p99, 'one append has one latency');
    assert.deepEqual([idle?.records, idle?.p50, idle?.sequence], [0, null, 2]);
    assert.deepEqual(sampler.since(1), [idle]);
    for (let round = 0; round < 400; round += 1) sampler.sample();
    assert.equal(sampler.since(0).length, 300, 'the past is bounded');
    assert.equal(sampler.since(0).at(-1)?.sequence, 402);
  });

  test('generations are counted from the objects there are', async (t) => {
    const client = await served(t);
    await (await client.store.stream('orders')).appendMany(numbered(100));
    await client.store.flush();
    const overview = (await client.get('/v1/overview?since=0')).json<{
      generations: { generation: number; objects: number; bytes: number; liveBytes: number }[];
      isReadOnly: boolean;
      appends: { records: number; acks: number };
    }>();
    const [first] = overview.generations;
    assert.deepEqual([first?.generation, first?.objects, overview.isReadOnly], [0, 1, false]);
    assert.ok((first?.bytes ?? 0) >= (first?.liveBytes ?? 0) && (first?.liveBytes ?? 0) > 0);
    assert.deepEqual(overview.appends, { records: 100, userBytes: 890, duplicates: 0, acks: 1 });
  });
});

suite('previews', () => {
  test('hold the beginnings of keys and values, cut between characters, and their lengths', async (t) => {
    const client = await served(t);
    const orders = await client.store.stream('orders');
    await orders.appendMany([
      { value: 'aäö', key: 'a long key' },
      { value: Buffer.from([255, 1, 2, 3, 4]) },
      { value: null },
    ]);
    const [text, bytes, tombstone] = await client.read('/v1/streams/orders/records?preview=4');
    assert.deepEqual([text?.['value'], text?.['valueBytes']], ['aä', 5]);
    assert.deepEqual([text?.['key'], text?.['keyBytes']], ['a lo', 10]);
    assert.deepEqual([bytes?.['value'], bytes?.['valueBytes']], [{ base64: '/wECAw==' }, 5]);
    assert.deepEqual([tombstone?.['value'], tombstone?.['key']], [null, null]);
    const followed = async (query: string, field: string): Promise<string[]> => {
      const events = await client.get(`/v1/streams/orders/follow?from=0&limit=3${query}`);
      return events.text.split('\n').flatMap((line) => (line.startsWith(field) ? line.slice(field.length) : []));
    };
    const records = (await followed('&preview=4', 'data: ')).slice(0, 3).map((line): unknown => JSON.parse(line));
    assert.deepEqual(records, [text, bytes, tombstone]);
    assert.deepEqual(await followed('&preview=4', 'id: '), await followed('', 'id: '));
  });
});

suite('the page', () => {
  test('is its own files and nothing else, under a policy that lets nothing else run', async (t) => {
    const client = await served(t, { token: 'a-token-of-sufficient-length' });
    const page = await client.get('/');
    assert.equal(page.headers['content-type'], 'text/html; charset=utf-8');
    const policy = String(page.headers['content-security-policy']);
    assert.match(policy, /^default-src 'none'; script-src 'self'; style-src 'self'/);
    assert.doesNotMatch(policy, /unsafe|\*|data:|https?:/);
    assert.doesNotMatch(page.text, /<style|style=|onclick|<script(?![^>]* src=)/i);
    const files = [...page.text.matchAll(/"\/assets\/([^"]+)"/g)].map(([, name = '']) => name);
    assert.ok(files.length >= 4);
    for (const name of [...files, 'dom.js', 'records.js']) {
      const { status, headers, text } = await client.get(`/assets/${name}`);
      assert.equal(status, 200, name);
      assert.match(String(headers['content-type']), /javascript|css|svg/);
      assert.doesNotMatch(text, /innerHTML|outerHTML|insertAdjacentHTML|document\.write|\beval\(/, name);
      const imported = [...text.matchAll(/from '\.\/([^']+)'/g)].map(([, file = '']) => file);
      for (const file of imported) assert.equal((await client.get(`/assets/${file}`)).status, 200, file);
    }
    for (const name of ['index.html', '..%2fopenapi.json', '__proto__', 'toString', '%00']) {
      assert.equal((await client.get(`/assets/${name}`)).status, 404, name);
    }
  });
});

test('the overview of feeds opens one page of them, and reads no record', async (t) => {
  const client = await served(t);
  for (let index = 0; index < 10; index += 1) await client.store.feed(`a${index}`, { prefix: `a${index}` });
  const feed = await client.store.feed('orders', { prefix: 'order' });
  await (await client.store.stream('order')).appendMany(['a', 'b']);
  await feed.storeOffset('billing', 0);
  const [opened, lags] = [t.mock.method(client.store, 'feed'), t.mock.method(feed, 'offsets')];
  assert.deepEqual((await client.get('/v1/overview/feeds?page=9')).json(), {
    feeds: [{ ...(await feed.info()), consumers: 1 }],
    total: 11,
    page: 2,
    pages: 2,
  });
  assert.deepEqual([opened.mock.callCount(), lags.mock.callCount()], [1, 0]);
  assert.equal((await client.get('/v1/overview/feeds?page=0')).status, 400);
});
