import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { test, type TestContext } from 'node:test';
import { gzipSync } from 'node:zlib';
import { until } from '../support/child-processes.ts';
import { sharedStores } from '../support/shared-stores.ts';
import { StoreFolder, texts } from '../support/test-store.ts';
import { answerOf, served, type ServedStore } from './server-fixture.ts';

const PATH = '/v1/streams/s/records';
const LINES = `${PATH}?format=lines`;
const headersOf = (id: number) => ({
  'content-type': 'text/plain',
  'millrace-publisher': 'p',
  'millrace-publishing-id': id,
});
const post = (client: ServedStore, path: string, id: number, body: string | Buffer) =>
  client.ask('POST', path, { headers: headersOf(id), body });

/** A request that has sent id 0 and is not finished. */
async function stalled(t: TestContext) {
  const client = await served(t);
  const stream = await client.store.stream('s');
  const request = client.start('POST', LINES, headersOf(0));
  const answer = answerOf(request);
  request.write('a\n');
  await until('the first line', async () => (await stream.get(0)) !== undefined);
  return { client, stream, request, answer };
}

test('a request does not pass ids whose body is still arriving', async (t) => {
  const { client, stream, request, answer } = await stalled(t);
  let hasArrived = false;
  const arrived = () => (hasArrived = true);
  subscribe('http.server.request.start', arrived);
  t.after(() => unsubscribe('http.server.request.start', arrived));
  const later = post(client, PATH, 2, 'c');
  await until('the later request', async () => hasArrived);
  request.end('b\n');
  await Promise.all([answer, later]);
  assert.deepEqual(await texts(stream.read()), ['a', 'b', 'c']);
});

test('a request that resumes after the last id does not wait for a stalled one', async (t) => {
  const { client, request, answer } = await stalled(t);
  assert.equal((await post(client, LINES, 1, 'b\n')).json().records, 1);
  assert.equal((await post(client, LINES, 100, 'after a gap\n')).json().records, 1);
  request.end('b\n');
  assert.equal((await answer).json().duplicates, 1);
});

test('the rest of a stalled request is not called a duplicate after a shorter retry and a higher id', async (t) => {
  const { client, request, answer } = await stalled(t);
  assert.equal((await post(client, LINES, 1, 'b\n')).json().records, 1);
  assert.equal((await post(client, LINES, 3, 'd\n')).json().records, 1);
  assert.match((await post(client, LINES, 2, 'c\n')).text, /id 2 of publisher p is not stored/);
  request.end('b\nc\n');
  assert.match((await answer).text, /id 2 of publisher p is not stored/);
});

test('the rest of a broken request is not called a duplicate after a higher id', async (t) => {
  const { client, request, answer } = await stalled(t);
  request.destroy();
  await assert.rejects(answer);
  assert.equal((await post(client, PATH, 2, 'c')).status, 200);
  assert.match((await post(client, LINES, 0, 'a\nb\n')).text, /id 1 of publisher p is not stored/);
});

for (const path of [PATH, LINES]) {
  test(`${path}: a request refused before its stream was found holds higher ids back`, async (t) => {
    const { options, service } = await sharedStores();
    const client = await served(t, {}, options);
    const stream = await client.store.stream('s');
    service.setRates({ unavailable: 1 });
    assert.equal((await post(client, path, 0, 'a')).status, 503);
    service.setRates({});
    const early = await post(client, path, 1, 'b');
    assert.deepEqual([early.status, early.json().details], [503, { reference: 'p', refusedPublishingId: 0 }]);
    for (const [id, body] of ['a', 'b'].entries()) assert.equal((await post(client, path, id, body)).status, 200);
    assert.deepEqual(await texts(stream.read()), ['a', 'b']);
  });
}

test('no id of a request that was refused unread is called a duplicate', async (t) => {
  const client = await served(t);
  await client.store.stream('s');
  assert.equal((await post(client, `${LINES}&key=k`, 0, 'a\nb\n')).status, 400);
  for (const id of [0, 2]) assert.equal((await post(client, PATH, id, 'v')).status, 200);
  assert.match((await post(client, PATH, 1, 'b')).text, /id 1 of publisher p is not stored/);
});

test('nor is one of a compressed request, which has more records than bytes', async (t) => {
  const client = await served(t);
  await client.store.stream('s');
  assert.equal((await post(client, `${LINES}&key=k`, 0, gzipSync('a\n'.repeat(1_000)))).status, 400);
  for (const id of [500, 1_000]) assert.equal((await post(client, PATH, id, 'v')).status, 200);
  assert.match((await post(client, PATH, 999, 'a')).text, /id 999 of publisher p is not stored/);
});

test('a request that stalled holds nothing back once another server has stored its ids', async (t) => {
  const { options } = await sharedStores();
  const folder = new StoreFolder(t);
  const shared = { ...options, objects: folder.path('') };
  const one = await served(t, {}, shared);
  const other = await served(t, {}, shared);
  const stream = await one.store.stream('s');
  const send = async (client: ServedStore, id: number) => (await post(client, PATH, id, String(id))).status;
  const request = one.start('POST', LINES, headersOf(0));
  const answer = answerOf(request);
  request.write('0\n');
  await until('the first line', async () => (await stream.get(0)) !== undefined);
  assert.deepEqual([await send(other, 1), await send(one, 2)], [200, 200]);
  request.end('1\n');
  assert.equal((await answer).json().duplicates, 1);
  assert.deepEqual([await send(other, 3), await send(one, 4), await send(one, 3)], [200, 200, 200]);
  assert.deepEqual(await texts(stream.read()), ['0', '1', '2', '3', '4']);
});

const postIds = (client: ServedStore, firstId: number, ids: readonly unknown[]) =>
  client.ask('POST', PATH, {
    headers: { ...headersOf(firstId), 'content-type': 'application/x-ndjson' },
    lines: ids.map((publishingId) => ({ publishingId, value: String(publishingId) })),
  });

test('lines name their own ids, so a source with gaps can be resent', async (t) => {
  const client = await served(t);
  const stream = await client.store.stream('s');
  assert.equal((await postIds(client, 0, [0, 1, 2, 7])).json().nextPublishingId, 8);
  assert.deepEqual((await postIds(client, 0, [0, 7, 9, undefined, 20])).json(), {
    records: 3,
    duplicates: 2,
    ranges: [{ firstOffset: 4, records: 3 }],
    nextPublishingId: 21,
  });
  assert.deepEqual(await texts(stream.read()), ['0', '1', '2', '7', '9', 'undefined', '20']);
});

test('an id that is invalid, out of order or without a publisher ends the request at its line', async (t) => {
  const client = await served(t);
  const stream = await client.store.stream('s');
  assert.match((await postIds(client, 4, [5])).text, /line 1: .* must equal Millrace-Publishing-Id, 4, not 5/);
  for (const id of [5, 4, -1, 6.5, '6', null, 2 ** 53]) {
    const answer = await postIds(client, 5, [5, id, 9]);
    assert.equal(answer.code, 'ERR_MILLRACE_INVALID_ARGUMENT');
    assert.match(answer.text, /line 2: publishingId must be .*"nextPublishingId":6/);
  }
  const unnamed = await client.ask('POST', PATH, { lines: [{ publishingId: 6, value: 'v' }] });
  assert.match(unnamed.text, /line 1: .*Millrace-Publisher/);
  assert.deepEqual(await texts(stream.read()), ['5']);
});

test('a distant id behind a rejected line is not called a duplicate', async (t) => {
  const client = await served(t);
  await client.store.stream('s');
  const far = 2 ** 40;
  await postIds(client, 0, [0, far, 'bad', far + 5]);
  assert.equal((await postIds(client, far + 9, [far + 9])).json().records, 1);
  assert.match((await postIds(client, far + 5, [far + 5])).text, /is not stored/);
});
