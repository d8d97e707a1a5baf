/** `GET /v1/search`: its pages together are one search, and each of them ends. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KIB } from '../../src/limits/limits.ts';
import { byPosition, fill, placeOf, T0 } from '../search/searches.ts';
import { until } from '../support/child-processes.ts';
import { type Answer, linesOf, served, type ServedStore } from './server-fixture.ts';

const placesIn = (pages: readonly Answer[]): string[] =>
  pages.flatMap(({ text }) => linesOf(text).map(({ stream, offset }) => `${String(stream)}:${String(offset)}`));

async function pagesOf(client: ServedStore, search: string, between?: () => unknown): Promise<Answer[]> {
  const query = new URLSearchParams(search);
  const pages: Answer[] = [];
  for (;;) {
    const page = await client.get(`/v1/search?${query.toString()}`);
    assert.equal(page.status, 200, page.text);
    pages.push(page);
    assert.equal(page.headers['millrace-more'], String('millrace-next' in page.headers));
    if (page.headers['millrace-more'] === 'false') return pages;
    for (const [name, value] of new URLSearchParams(String(page.headers['millrace-next']))) query.set(name, value);
    await between?.();
  }
}

test('pages of any size have each match once, in both directions, also where many share a timestamp', async (t) => {
  const client = await served(t);
  const all = await fill(client.store, 3, 8, (stream, index) => ({
    timestamp: T0 + ((index * 5 + stream) % 3),
    value: JSON.stringify({ level: 10 * index }),
  }));
  for (const stream of ['s:1 &after=+%\u2028é', 's😀']) {
    await (await client.store.stream(stream)).append('{"level":50}', { timestamp: T0 + 1 });
    all.push({ timestamp: T0 + 1, stream, offset: 0 });
  }
  await (await client.store.stream('other')).append('{"level":50}', { timestamp: T0 });
  const wanted = all.sort(byPosition).filter(({ stream, offset }) => offset >= 2 || stream.length > 2);
  for (const limit of [1, 5, wanted.length]) {
    for (const reverse of [false, true]) {
      const pages = await pagesOf(client, `prefix=s&where=level>=20&limit=${limit}&reverse=${reverse}`);
      assert.deepEqual(placesIn(pages), (reverse ? wanted.toReversed() : wanted).map(placeOf));
      assert.equal(pages.length, Math.ceil(wanted.length / limit));
    }
  }
  assert.equal((await client.get('/v1/search?limit=0')).headers['millrace-more'], 'true');
  assert.deepEqual(placesIn(await pagesOf(client, 'prefix=nothing')), []);
  assert.deepEqual((await client.get('/v1/search?count=true')).json(), { count: 27 });
  assert.deepEqual((await client.get(`/v1/search?count=true&contains=50&since=${T0 + 1}`)).json(), { count: 4 });
});

test('a line is that of a read with the stream in front, also as a preview', async (t) => {
  const client = await served(t);
  const stream = await client.store.stream('a"<b>');
  await stream.append(Buffer.from([255, 0, 1]), { key: 'long key', headers: { h: 'v' }, timestamp: T0 });
  await stream.append(null, { key: 'k', timestamp: T0 });
  for (const query of ['preview=0', 'preview=2', 'key=k']) {
    const read = await client.get(`/v1/streams/${encodeURIComponent(stream.name)}/records?${query}`);
    const { text } = await client.get(`/v1/search?${query}`);
    assert.equal(text, read.text.replaceAll(/^\{/gm, String.raw`{"stream":"a\"<b>",`));
  }
});

test('a duration means the same time in every page', async (t) => {
  const client = await served(t);
  const stream = await client.store.stream('s');
  const startedAt = Date.now();
  await stream.appendMany([2, 1].map((ago) => ({ value: 'x', timestamp: startedAt - ago * 60_000 })));
  // This record is too new for the first page's `until`, but would be old enough for that of the second.
  const pages = await pagesOf(client, 'since=1h&until=1ms&limit=1', async () => {
    const timestamp = Date.now();
    await stream.append('late', { timestamp });
    await until('a later time', async () => Date.now() > timestamp + 2);
  });
  assert.deepEqual(placesIn(pages), ['s:0', 's:1']);
});

test('a page ends when it has scanned much or is long, and tells how far it has come', async (t) => {
  const client = await served(t, {}, { wal: { slotBytes: '8MiB' } });
  const padding = 'x'.repeat(64 * KIB);
  await fill(client.store, 2, 600, (stream, index) => ({
    timestamp: T0 + 2 * index + stream,
    value: `${padding}${index === 599 ? 'needle' : ''}`,
  }));
  await client.store.flush();
  const pages = await pagesOf(client, 'contains=needle');
  assert.deepEqual(
    pages.map((page) => placesIn([page])),
    [[], ['s0:599', 's1:599']],
  );
  const reached = Number(pages[0]!.headers['millrace-reached']) - T0;
  assert.ok(reached > 600 && reached < 1_198, String(reached));
  const counts = (await pagesOf(client, 'contains=x&count=true')).map((page) => page.json<{ count: number }>().count);
  assert.deepEqual([counts.length, counts[0]! + counts[1]!], [2, 1_200]);
  const long = await pagesOf(client, `until=${T0 + 200}`);
  assert.deepEqual(
    long.map((page) => placesIn([page]).length),
    [128, 72],
  );
});

test('few searches run at once, and one whose client leaves ends or gives up its place in the queue', async (t) => {
  const client = await served(t);
  await fill(client.store, 1, 1, () => ({ timestamp: T0, value: 'x' }));
  const search = client.store.search.bind(client.store);
  const signals: AbortSignal[] = [];
  let running = 0;
  const held = t.mock.method(client.store, 'search', (options: Parameters<typeof search>[0]) => {
    const signal = options!.signal!;
    const real = search(options);
    const count = real.count.bind(real);
    signals.push(signal);
    real.count = async () => {
      running += 1;
      await until('the abort', async () => signal.aborted);
      return count();
    };
    return real;
  });
  const start = () => client.start('GET', '/v1/search?count=true').on('error', () => undefined);
  const first = [start().end(), start().end(), start().end()];
  await until('three searches', async () => running === 3);
  const waiting = start().end();
  await until('a fourth request', async () => signals.length === 4);
  waiting.destroy();
  await until('its abort', async () => signals[3]!.aborted);
  held.mock.restore();
  for (const request of first) request.destroy();
  assert.deepEqual(placesIn(await pagesOf(client, '')), ['s0:0']);
  assert.equal(running, 3);
});

test('bad parameters get a coded 400, and the token is required', async (t) => {
  const token = 'a-token-of-16-characters';
  const client = await served(t, { token });
  assert.equal((await client.get('/v1/search')).status, 401);
  const ask = (query: string) => client.get(`/v1/search?${query}`, { authorization: `Bearer ${token}` });
  const tokens = ['', '17', '1:2', '1:2:', '1:-2:s', '1.5:2:s', '9999999999999999:0:s', '1:9999999999999999:s', '%FF'];
  const others = ['where=a=1,2', 'since=1h&until=2h', 'reverse=1', 'from=0', 'count=true&limit=1', 'limit=-1'];
  for (const query of [...tokens.map((text) => `after=${text}`), ...others]) {
    const { status, code } = await ask(query);
    assert.deepEqual([status, code], [400, 'ERR_MILLRACE_BAD_REQUEST'], query);
  }
  assert.match((await ask('prefix=logs.*')).text, /"status":400.*not a pattern/);
  for (const query of ['after=-5:-1:s', 'after=0:0:gone&reverse=true', 'prefix='])
    assert.equal((await ask(query)).status, 200, query);
});
