/** The server frees bodies and sent lines at once. Records that wait for the ring must not be views of them. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { type IncomingMessage, request } from 'node:http';
import { test, type TestContext } from 'node:test';
import { gzipSync } from 'node:zlib';
import { serve } from '../../src/server.ts';
import { atEnd } from '../support/at-end.ts';
import { until } from '../support/child-processes.ts';
import { storeBehindOutages } from '../support/full-ring.ts';
import { texts } from '../support/test-store.ts';
import { answerOf, linesOf, responseOf, served } from './server-fixture.ts';

const RECORDS = '/v1/streams/s/records';
const LINES = `${RECORDS}?format=lines`;
const OCTETS = { 'content-type': 'application/octet-stream' };
const PUBLISHING = { 'millrace-publisher': 'p', 'millrace-publishing-id': 1 };

const noise = (count: number, bytes: number): string[] =>
  Array.from({ length: count }, () => randomBytes(bytes / 2).toString('hex'));
const asLines = (values: readonly string[]): string => `${values.join('\n')}\n`;

async function behindFullRing(t: TestContext, diskless: boolean) {
  const { store, fill, recover, queuedBytes } = await storeBehindOutages(t, diskless);
  const stream = await store.stream('s');
  await stream.publisher('p').lastPublishingId();
  const server = await serve(store, { port: 0, shutdownGrace: 0 });
  atEnd(t, () => server.close());
  const seen = requestsOf(t);
  fill();
  const post = (path: string, headers = {}) => request(server.url, { method: 'POST', path, headers, agent: false });
  return { stream, recover, queuedBytes, post, seen };
}

/** As a tracer sees them. */
function requestsOf(t: TestContext, each: (incoming: IncomingMessage) => void = () => undefined): IncomingMessage[] {
  const seen: IncomingMessage[] = [];
  const started = (message: unknown): void => {
    seen.push((message as { request: IncomingMessage }).request);
    each(seen.at(-1)!);
  };
  subscribe('http.server.request.start', started);
  atEnd(t, () => unsubscribe('http.server.request.start', started));
  return seen;
}

const [ONE, MANY] = [noise(1, 30_000), noise(40, 1_000)];
const BATCH = JSON.stringify({ appends: [{ stream: 's', records: MANY.map((value) => ({ value })) }] });
const FORMS = [
  ['one record', RECORDS, OCTETS, ONE[0]!, ONE],
  ['one record of a publisher', RECORDS, { ...OCTETS, ...PUBLISHING }, ONE[0]!, ONE],
  ['one conditional record', `${RECORDS}?expectedOffset=0`, OCTETS, ONE[0]!, ONE],
  ['lines', LINES, {}, asLines(MANY), MANY],
  ['lines of a publisher', LINES, PUBLISHING, asLines(MANY), MANY],
  ['conditional lines', `${LINES}&expectedOffset=0`, {}, asLines(MANY), MANY],
  ['compressed lines', LINES, { 'content-encoding': 'gzip' }, gzipSync(asLines(MANY)), MANY],
  ['a batch', '/v1/batch', { 'content-type': 'application/json' }, BATCH, MANY],
] as const;

for (const diskless of [false, true]) {
  for (const [name, path, headers, body, values] of FORMS) {
    test(`a body of ${name} that waits for room is stored whole (diskless: ${diskless})`, async (t) => {
      const { stream, recover, post, seen } = await behindFullRing(t, diskless);
      const answer = answerOf(post(path, headers).end(body));
      await until('the body is read', async () => seen[0]?.readableDidRead === true);
      await new Promise((resolve) => setTimeout(resolve, 20));
      recover();
      assert.equal((await answer).status, 200, (await answer).text);
      assert.deepEqual(await texts(stream.read()), values);
    });
  }

  test(`a connection that is cut while its lines wait for room leaves only whole ones (diskless: ${diskless})`, async (t) => {
    const { stream, recover, queuedBytes, post, seen } = await behindFullRing(t, diskless);
    const [values, filled] = [noise(300, 1_000), queuedBytes()];
    const cut = post(LINES).on('error', () => undefined);
    cut.write(`${asLines(values)}unfinished`);
    await until('lines wait for room', async () => queuedBytes() > filled);
    cut.destroy();
    recover();
    await until('the server has seen the end', async () => seen[0]!.socket.destroyed);
    const last = await stream.appendMany(['last']);
    assert.ok(last > 0);
    assert.deepEqual(await texts(stream.read({ to: last })), values.slice(0, last));
  });
}

test('a tracer that listens to a body keeps its chunks', async (t) => {
  const client = await served(t);
  await client.store.stream('s');
  const chunks: Buffer[] = [];
  requestsOf(t, (incoming) => incoming.pause().on('data', (chunk: Buffer) => chunks.push(chunk)));
  const body = asLines(noise(300, 1_000));
  assert.equal((await client.ask('POST', LINES, { body })).status, 200);
  assert.equal(String(Buffer.concat(chunks)), body);
});

test('a slow client gets all its lines while another one leaves in the middle of its own', async (t) => {
  const client = await served(t, {}, { wal: { slots: 2, slotBytes: 16 * 2 ** 20 } });
  const values = noise(1_200, 10_000);
  await (await client.store.stream('s')).appendMany(values);
  const start = () => responseOf(client.start('GET', `${RECORDS}?limit=${values.length}`).end());
  const [slow, leaving] = await Promise.all([start(), start()]);
  leaving.destroy();
  assert.equal((await client.read(`${RECORDS}?limit=${values.length}`)).length, values.length);
  const lines = linesOf(String(Buffer.concat(await slow.toArray())));
  assert.deepEqual(
    lines.map(({ value }) => value),
    values,
  );
});
