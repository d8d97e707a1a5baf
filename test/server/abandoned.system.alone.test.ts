/** Requests whose clients go away while the ring is full. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import { type ClientRequest, request as httpRequest } from 'node:http';
import { connect } from 'node:net';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { QUIET_LOOKS_MAX, StallWatch } from '../../src/base/stall-watch.ts';
import { serve } from '../../src/server.ts';
import { ABANDONED_IN_OUTAGE_MAX, ABANDONED_MAX } from '../../src/products/server/connections.ts';
import { atEnd } from '../support/at-end.ts';
import { until } from '../support/child-processes.ts';
import { storeBehindOutages } from '../support/full-ring.ts';
import { openStore, SMALL_WAL, StoreFolder, texts } from '../support/test-store.ts';
import { heldUploads } from './held-uploads.ts';
import { answerOf } from './server-fixture.ts';

const RECORDS = '/v1/streams/s/records';
const LINES = `${RECORDS}?format=lines`;

const typeOf = (path: string): string => (path.includes('/records') ? 'text/plain' : 'application/json');
const publishing = (id: number) => ({ 'millrace-publisher': 'p', 'millrace-publishing-id': id });

/** Its uploads wait until `recover` is called, and none fails. */
async function slowStore(t: TestContext) {
  const folder = new StoreFolder(t);
  const hold = join(folder.parent, 'hold');
  const store = await folder.open({ wal: SMALL_WAL, objects: heldUploads(join(folder.parent, 'objects'), hold) });
  const filler = await store.stream('filler');
  const recover = (): void => rmSync(hold, { force: true });
  atEnd(t, recover);
  const queuedBytes = (): number => store.stats().ring?.queuedBytes ?? 0;
  const fill = (): void => {
    writeFileSync(hold, '');
    while (queuedBytes() === 0) void filler.append('x'.repeat(10_000));
  };
  return { store, fill, recover, queuedBytes };
}

async function inOutage(t: TestContext, diskless = false) {
  return withFullRing(t, await storeBehindOutages(t, diskless));
}

async function withFullRing(
  t: TestContext,
  { store, fill, recover, queuedBytes }: Awaited<ReturnType<typeof slowStore>>,
) {
  const stream = await store.stream('s');
  await stream.append('first');
  await stream.publisher('p').lastPublishingId();
  const server = await serve(store, { port: 0, shutdownGrace: 0 });
  atEnd(t, () => server.close());
  fill();
  const start = (path: string, headers: object = {}): ClientRequest =>
    httpRequest(server.url + path, {
      method: 'POST',
      headers: { 'content-type': typeOf(path), ...headers },
      agent: false,
    }).on('error', () => undefined);
  /** Not counting the request that asks. */
  const active = (count: number): Promise<void> =>
    until(`${count} active requests`, async () =>
      (await (await fetch(`${server.url}/metrics`)).text()).includes(`millrace_http_active ${count + 1}\n`),
    );
  const queued = async (path: string, body: string, headers?: object): Promise<ClientRequest> => {
    const before = queuedBytes();
    const request = start(path, headers).end(body);
    await until('the records to be queued', async () => queuedBytes() > before);
    return request;
  };
  const stored = async (): Promise<unknown[]> => {
    recover();
    await stream.append('last');
    return texts(stream.read());
  };
  const pipeline = (requests: string) => {
    const socket = connect(Number(new URL(server.url).port), '127.0.0.1');
    socket.write(requests);
    return socket;
  };
  /** Resolves when the server has closed its side too. */
  const sendAndLeave = (requests: string) => once(pipeline(requests).end().resume(), 'close');
  return { sendAndLeave, start, active, queued, stored, pipeline, recover, queuedBytes };
}

function raw(method: string, path: string, body: string, more: object = {}): string {
  const headers = { host: '127.0.0.1', 'content-type': typeOf(path), 'content-length': body.length, ...more };
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  return `${method} ${path} HTTP/1.1\r\n${lines.join('')}\r\n${body}`;
}

for (const diskless of [false, true]) {
  test(`no appending route leaves anything behind${diskless ? ', without a WAL' : ''}`, async (t) => {
    const { active, queued, stored, queuedBytes } = await inOutage(t, diskless);
    const before = queuedBytes();
    for (const [path, body, headers] of [
      [RECORDS, 'one'],
      [`${RECORDS}?expectedOffset=1`, 'one'],
      [LINES, 'a\nb\n'],
      [`${LINES}&expectedOffset=1`, 'a\nb\n'],
      ['/v1/batch', '{"appends":[{"stream":"s","records":[{"value":"a"}]}]}'],
      [RECORDS, 'one', publishing(0)],
      [LINES, 'a\nb\n', publishing(0)],
    ] as const) {
      (await queued(path, body, headers)).destroy();
      await active(0);
      assert.equal(queuedBytes(), before, path);
    }
    assert.deepEqual(await stored(), ['first', 'last']);
  });
}

test('uploads that hang are an outage, although reads succeed', async (t) => {
  const slow = await slowStore(t);
  const old = await slow.store.stream('old');
  for (let segment = 0; segment < QUIET_LOOKS_MAX; segment += 1) {
    await old.append('a');
    await slow.store.flush();
  }
  // The test takes the server's watch, and looks in place of its timer.
  const timed = t.mock.method(StallWatch.prototype, 'look', () => undefined);
  const { active, queued, stored, queuedBytes } = await withFullRing(t, slow);
  await until('the first look', async () => timed.mock.callCount() > 0);
  const watch = timed.mock.calls[0]?.this as StallWatch;
  const before = queuedBytes();
  const request = await queued(RECORDS, 'gone');
  timed.mock.restore();
  watch.look();
  for (let offset = 0; offset < QUIET_LOOKS_MAX; offset += 1) {
    await old.get(offset);
    watch.look();
  }
  assert.equal(watch.isStalled, true);
  request.destroy();
  await active(0);
  assert.equal(queuedBytes(), before);
  assert.deepEqual(await stored(), ['first', 'last']);
});

test('pipelined requests are all withdrawn', async (t) => {
  const { pipeline, active, stored } = await inOutage(t);
  const socket = pipeline(raw('POST', RECORDS, 'one').repeat(20));
  await active(20);
  socket.destroy();
  await active(0);
  assert.deepEqual(await stored(), ['first', 'last']);
});

test('a reset is noticed although the rest of the body is not being read', async (t) => {
  const { active, queued, stored } = await inOutage(t);
  const request = await queued(LINES, `${'x'.repeat(999)}\n`.repeat(2_000), publishing(0));
  await active(1);
  request.socket?.resetAndDestroy();
  await active(0);
  assert.deepEqual(await stored(), ['first', 'last']);
});

test('the ids of a publisher that gave up are not passed, and are no duplicates when they are resent', async (t) => {
  const { start, active, queued, stored, recover } = await inOutage(t);
  const inQueue = await queued(LINES, 'a\n', publishing(0));
  const inLine = start(LINES, publishing(2)).end('c\n');
  await active(2);
  inLine.destroy();
  await active(1);
  inQueue.destroy();
  await active(0);
  recover();
  const post = async (id: number, body: string) => (await answerOf(start(LINES, publishing(id)).end(body))).json();
  assert.deepEqual((await post(3, 'd\n'))['details'], { reference: 'p', refusedPublishingId: 0 });
  assert.equal((await post(0, 'a\nb\n'))['records'], 2);
  assert.deepEqual((await post(3, 'd\n'))['details'], { reference: 'p', refusedPublishingId: 2 });
  assert.equal((await post(2, 'c\nd\n'))['records'], 2);
  assert.deepEqual(await stored(), ['first', 'a', 'b', 'c', 'd', 'last']);
});

test('writes that cannot be withdrawn are bounded, and the server takes more once they have ended', async (t) => {
  const { start, pipeline, active, recover } = await inOutage(t);
  const socket = pipeline(
    raw('PUT', '/v1/streams/s/consumers/c?durable=true', '{"offset":0}').repeat(ABANDONED_IN_OUTAGE_MAX),
  );
  await active(ABANDONED_IN_OUTAGE_MAX);
  socket.destroy();
  const batch = () => answerOf(start('/v1/batch').end('no JSON'));
  await until('a refusal', async () => (await batch()).code === 'ERR_MILLRACE_QUEUE_FULL');
  assert.equal((await answerOf(start(RECORDS, publishing(0)).end('a'))).status, 503);
  recover();
  await active(0);
  const early = await answerOf(start(RECORDS, publishing(1)).end('b'));
  assert.deepEqual(early.json()['details'], { reference: 'p', refusedPublishingId: 0 });
  assert.equal((await answerOf(start(RECORDS, publishing(0)).end('a'))).status, 200);
});

test('a batch that the ring has room for is stored, although its client went while it was parsed', async (t) => {
  const store = await openStore(t, { wal: {} });
  const stream = await store.stream('s');
  const server = await serve(store, { port: 0 });
  atEnd(t, () => server.close());
  const records = Array.from({ length: 40_000 }, () => ({ value: 'a' }));
  const socket = connect(Number(new URL(server.url).port), '127.0.0.1').resume();
  socket.end(raw('POST', '/v1/batch', JSON.stringify({ appends: [{ stream: 's', records }] })));
  await until('the batch to be stored', async () => (await stream.info()).records === records.length);
});

test('under backpressure, every route stores the request of a client that does not wait for the answer', async (t) => {
  const { queued, sendAndLeave, active, stored, recover } = await withFullRing(t, await slowStore(t));
  for (const [path, body, headers] of [
    [`${RECORDS}?expectedOffset=1`, 'a'],
    [`${LINES}&expectedOffset=2`, 'b\n'],
    [RECORDS, 'c'],
    [LINES, 'd\n'],
    ['/v1/batch', '{"appends":[{"stream":"s","records":[{"value":"e"}]}]}'],
    [LINES, 'f\n', publishing(0)],
  ] as const) {
    (await queued(path, body, headers)).destroy();
  }
  // These wait for their turn, with bodies that are not read yet.
  await sendAndLeave(raw('POST', LINES, 'g\n', publishing(1)));
  await sendAndLeave(raw('POST', RECORDS, 'h', publishing(2)));
  await active(8);
  recover();
  await active(0);
  assert.deepEqual(await stored(), ['first', 'a', 'b', 'c', 'd', 'e', 'f', 'g', 'h', 'last']);
});

test('under backpressure, the requests of departed clients are bounded, and none that was taken is lost', async (t) => {
  const { sendAndLeave, start, active, stored, recover } = await withFullRing(t, await slowStore(t));
  for (const count of [ABANDONED_IN_OUTAGE_MAX, ABANDONED_MAX - ABANDONED_IN_OUTAGE_MAX]) {
    await sendAndLeave(raw('POST', RECORDS, 'one').repeat(count));
  }
  await active(ABANDONED_MAX);
  assert.equal((await answerOf(start(RECORDS).end('more'))).code, 'ERR_MILLRACE_QUEUE_FULL');
  recover();
  await active(0);
  assert.equal((await stored()).length, ABANDONED_MAX + 2);
});
