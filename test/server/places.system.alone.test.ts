/** Filtered pages and followers tell how far they have looked, and keep the bounds that durations gave them. */
import assert from 'node:assert/strict';
import { cpSync, rmSync } from 'node:fs';
import { test, type TestContext } from 'node:test';
import { systemClock } from '../../src/base/clock.ts';
import { MIB } from '../../src/limits/limits.ts';
import { RemoteStore } from '../../src/products/cli/remote/remote-store.ts';
import { ReadFilter } from '../../src/read/read-filter.ts';
import { serve } from '../../src/server.ts';
import { atEnd } from '../support/at-end.ts';
import { Follower } from './follower.ts';
import { linesOf, served, type ServedStore } from './server-fixture.ts';

const STREAM = '/v1/streams/s';
const FEED = '/v1/feeds/f';
/** One record for each digit. Those with a 1 match. */
const records = (digits: string) => Array.from(digits, (digit) => `{"n":${digit}}`);
const offsetsIn = (text: string) => Array.from(text.matchAll(/"offset":(\d+)/g), ([, offset]) => Number(offset));
const lastIdIn = (text: string) => [...text.matchAll(/^id: (.*)$/gm)].at(-1)![1]!;

async function setUp(t: TestContext, digits: string) {
  const client = await served(t, {}, { compaction: false, wal: { slots: 2, slotBytes: 8 * MIB } });
  await client.store.feed('f', { prefix: 's' });
  const stream = await client.store.stream('s');
  if (digits !== '') await stream.appendMany(records(digits));
  return { client, stream };
}

async function readTo(follower: Follower, place: number): Promise<string[]> {
  const events: string[] = [];
  while (Number.parseInt(follower.lastId) !== place) events.push((await follower.next())!);
  return events;
}

/** Follows from the first record to that place, and returns the last id. */
async function idAt(client: ServedStore, path: string, place: number): Promise<string> {
  const follower = await Follower.start(client, '?from=first&where=n=1', {}, `${path}/follow`);
  await readTo(follower, place);
  follower.request.destroy();
  return follower.lastId;
}

function resume(client: ServedStore, path: string, id: string, limit = 1) {
  return client.get(`${path}/follow?from=first&where=n=1&onTrimmed=error&limit=${limit}`, { 'last-event-id': id });
}

/** Returns the function that moves the wall clock on by a minute. */
function mockClock(t: TestContext): () => void {
  let now = Date.now();
  t.mock.method(systemClock, 'now', () => now);
  return () => void (now += 60_000);
}

for (const path of [STREAM, FEED]) {
  test(`${path}: every filtered page tells where the next one starts`, async (t) => {
    const { client, stream } = await setUp(t, '0101000');
    const page = async (query: string) => {
      const { text, headers } = await client.get(`${path}/records?${query}`);
      return [offsetsIn(text), headers['millrace-next'], headers['millrace-more']];
    };
    assert.deepEqual(await page('where=n=1'), [[1, 3], 'from=7', 'false']);
    assert.deepEqual(await page('where=n=1&limit=2'), [[1, 3], 'from=7', 'false']);
    assert.deepEqual(await page('where=n=1&limit=1'), [[1], 'from=2', 'true']);
    assert.deepEqual(await page('where=n=1&from=1&limit=0'), [[], 'from=1', 'true']);
    assert.deepEqual(await page('where=n=1&to=3'), [[1], 'from=3', 'false']);
    assert.deepEqual(await page('where=n=1&from=next'), [[], 'from=7', 'false']);
    assert.deepEqual(await page('until=2020-01-01'), [[], 'from=7', 'false']);
    assert.deepEqual(await page('limit=1'), [[0], undefined, 'true']);
    await stream.trim(5);
    const { headers } = await client.get(`${path}/records?where=n=1&from=2&onTrimmed=skip`);
    assert.deepEqual([headers['millrace-skipped'], headers['millrace-next']], ['from=2, to=5', 'from=7']);
  });

  test(`${path}: a large filtered page ends early, at a record`, async (t) => {
    const { client, stream } = await setUp(t, '');
    for (let part = 0; part < 15; part += 1) await stream.appendMany(Array<string>(10).fill('x'.repeat(100_000)));
    const first = await client.get(`${path}/records?contains=x`);
    const rest = await client.get(`${path}/records?contains=x&${String(first.headers['millrace-next'])}`);
    assert.deepEqual([first.headers['millrace-more'], rest.headers['millrace-more']], ['true', 'false']);
    assert.deepEqual(offsetsIn(first.text + rest.text), [...Array(150).keys()]);
  });

  test(`${path}: a consumer with a filter by content must say what a trim means`, async (t) => {
    const { client } = await setUp(t, '1');
    for (const route of ['records', 'follow']) {
      const ask = (query: string) => client.get(`${path}/${route}?consumer=c&limit=1&${query}`);
      const { status, text } = await ask('contains=n');
      assert.deepEqual([status, /onTrimmed=skip.*onTrimmed=error/.test(text)], [400, true]);
      for (const query of ['contains=n&onTrimmed=error', 'since=1h'])
        assert.deepEqual(offsetsIn((await ask(query)).text), [0]);
    }
  });

  test(`${path}: a follower gets few ids for many records, and reconnects after they are trimmed`, async (t) => {
    const { client, stream } = await setUp(t, '1');
    const follower = await Follower.start(client, '?from=first&where=n=1', {}, `${path}/follow`);
    await readTo(follower, 0);
    const began = performance.now();
    for (let count = 0; count < 50; count += 1) await stream.append('{}');
    const events = await readTo(follower, 50);
    assert.ok(events.length <= 1 + (performance.now() - began) / 250);
    for (const event of events) assert.match(event, /^id: .*$/);
    follower.request.destroy();
    await stream.trim(51);
    await stream.appendMany(records('1'));
    assert.deepEqual(offsetsIn((await resume(client, path, follower.lastId)).text), [51]);
  });

  test(`${path}: a follower hears of a gap before its id passes it`, async (t) => {
    const { client, stream } = await setUp(t, '0000');
    await stream.trim(2);
    const follower = await Follower.start(client, '?from=0&where=n=1&onTrimmed=skip', {}, `${path}/follow`);
    assert.match((await readTo(follower, 3)).join('|'), /event: skipped\ndata: \{"from":0,"to":2\}\|id: 3/);
    follower.request.destroy();
  });

  test(`${path}: after a rollback, only a follower that was sent a lost record is refused`, async (t) => {
    const { client, stream } = await setUp(t, '10');
    const { dir, parent } = client.folder;
    await client.store.flush();
    cpSync(dir, `${parent}/copy`, { recursive: true, filter: (name) => !name.includes('LOCK') });
    await stream.appendMany(records('00'));
    const unharmed = await idAt(client, path, 3);
    await stream.appendMany(records('10'));
    const harmed = await idAt(client, path, 5);
    await client.server.close();
    await client.store.close();
    rmSync(dir, { recursive: true });
    cpSync(`${parent}/copy`, dir, { recursive: true });
    await client.reopen();
    await (await client.store.stream('s')).appendMany(records('122222'));
    assert.deepEqual(offsetsIn((await resume(client, path, unharmed)).text), [2]);
    assert.equal((await resume(client, path, harmed)).status, 409);
  });

  test(`${path}: a follower keeps the bounds of its durations, also before its first record`, async (t) => {
    const advance = mockClock(t);
    const { client, stream } = await setUp(t, '');
    for (const query of ['', ...(path === STREAM ? ['&history=false', `&from=@${Date.now() - 90_000}`] : [])]) {
      const follower = await Follower.start(client, `?since=10s${query}`, {}, `${path}/follow`);
      follower.request.destroy();
      let id = follower.lastId;
      const began = systemClock.now();
      for (let outage = 0; outage < 2; outage += 1) {
        await stream.append('old', { timestamp: began - 20_000 });
        const offset = await stream.append('new', { timestamp: systemClock.now() });
        advance();
        const { text } = await client.get(`${path}/follow?since=10s&to=${offset + 1}${query}`, { 'last-event-id': id });
        assert.deepEqual(offsetsIn(text), [offset], query);
        id = lastIdIn(text);
      }
    }
  });

  test(`${path}: all pages of a read have the bounds that its durations had at first`, async (t) => {
    const advance = mockClock(t);
    const { client, stream } = await setUp(t, '');
    await stream.appendMany([5, 20, 5, 1].map((age) => ({ value: 'x', timestamp: systemClock.now() - 1_000 * age })));
    const first = await client.get(`${path}/records?since=10s&until=2s&limit=1`);
    advance();
    const rest = await client.get(`${path}/records?since=10s&until=2s&${String(first.headers['millrace-next'])}`);
    assert.deepEqual(offsetsIn(first.text + rest.text), [0, 2]);
  });

  test(`${path}: a command resumes where the server has looked`, async (t) => {
    const { client, stream } = await setUp(t, '1000');
    const remote = new RemoteStore(client.server.url);
    atEnd(t, () => remote[Symbol.asyncDispose]());
    const source = await (path === STREAM ? remote.stream('s', {}) : remote.feed('f'));
    const request = { from: 0, where: { n: 1 }, json: true, ...(path === FEED && { skipped: () => assert.fail() }) };
    let printed = '';
    for await (const text of source.lines(request)) {
      printed += String(text);
      await stream.trim(3);
    }
    assert.deepEqual(offsetsIn(printed), [0]);

    const following = source.lines({ ...request, from: 3, limit: 1, followUntil: t.signal });
    const lines = Array.fromAsync(following, String);
    await stream.appendMany(records('000'));
    // This follower starts later, and has to wait for its id as long as the command.
    await idAt(client, path, 6);
    await idAt(client, path, 6);
    const { port } = new URL(client.server.url);
    await client.server.close();
    await stream.appendMany(records('1'));
    await stream.trim(7);
    client.server = await serve(client.store, { port: Number(port) });
    assert.deepEqual(offsetsIn((await lines).join('')), [7]);
  });
}

test('a backward page, and one that has not found its start, tell where the next one starts', async (t) => {
  const { client } = await setUp(t, '0101000');
  for (const [query, offsets, next] of [
    ['reverse=true&limit=1', [3], 'before=3'],
    ['reverse=true', [3, 1], 'before=0'],
    ['reverse=true&to=1', [3], 'before=2'],
    ['reverse=true&before=1', [], 'before=0'],
    ['from=@2999-01-01', [], `from=@${Date.UTC(2999, 0)}`],
  ] as const) {
    const { text, headers } = await client.get(`${STREAM}/records?where=n=1&${query}`);
    assert.deepEqual([linesOf(text).map(({ offset }) => offset), headers['millrace-next']], [offsets, next], query);
  }
});

test('a filtered page is refused if its records are truncated while it is read', async (t) => {
  const { client, stream } = await setUp(t, '0101');
  const read = stream.readWatched.bind(stream);
  t.mock.method(stream, 'readWatched', async function* (...call: Parameters<typeof read>) {
    for await (const batch of read(...call)) {
      yield batch;
      await stream.truncate({ after: 1 });
      await stream.appendMany(records('100'));
    }
  });
  const { status, text } = await client.get(`${STREAM}/records?where=n=1`);
  assert.deepEqual([status, text.includes('ERR_MILLRACE_STREAM_TRUNCATED')], [409, true]);
});

test('a follower is told its place during a long scan', async (t) => {
  const { client, stream } = await setUp(t, '');
  for (let part = 0; part < 12; part += 1) await stream.appendMany(Array<string>(10).fill('x'.repeat(100_000)));
  const apply = Reflect.get(ReadFilter.prototype, 'apply');
  let isSlow = true;
  t.mock.method(ReadFilter.prototype, 'apply', function (this: ReadFilter, ...call: Parameters<typeof apply>) {
    if (isSlow) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 15 * call[0].length);
    return apply.apply(this, call);
  });
  const follower = await Follower.start(client, '?from=0&where=n=1', {}, `${STREAM}/follow`);
  await follower.next();
  isSlow = false;
  assert.ok(Number(follower.place) > 0 && Number(follower.place) < 119, follower.place);
  await readTo(follower, 119);
  follower.request.destroy();
});

test('a truncation of records that a follower was not sent does not fail it, connected or away', async (t) => {
  const { client, stream } = await setUp(t, '100000');
  const id = await idAt(client, STREAM, 5);
  const follower = await Follower.start(client, '?where=n=1', { 'last-event-id': id }, `${STREAM}/follow`);
  await stream.truncate({ after: 3 });
  await readTo(follower, 3);
  follower.request.destroy();
  await stream.appendMany(records('1001'));
  await stream.trim(2);
  for (const lastId of [id, follower.lastId])
    assert.deepEqual(offsetsIn((await resume(client, STREAM, lastId, 2)).text), [4, 7]);
  await stream.append('{}');
  const later = await idAt(client, STREAM, 8);
  await stream.truncate({ after: 6 });
  assert.equal((await resume(client, STREAM, later)).status, 409);
});
