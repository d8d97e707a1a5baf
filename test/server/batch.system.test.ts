/** `POST /v1/batch`: appends and consumer offsets, together or not at all. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { commitBatchBody } from '../../src/products/lines/batch-body.ts';
import { serve } from '../../src/server.ts';
import { atEnd } from '../support/at-end.ts';
import { texts } from '../support/test-store.ts';
import { served, type ServedStore } from './server-fixture.ts';

const PATH = '/v1/batch';
const JSON_TYPE = { 'content-type': 'application/json' };
const APPEND = { stream: 'out', records: [{ value: 'a' }] };
const OFFSET = { stream: 'in', consumer: 'billing', offset: 0 };
const GOOD = { appends: [APPEND], offsets: [OFFSET] };

/** The stream `in` has one record, and `out` none. */
async function prepared(...options: Parameters<typeof served>): Promise<ServedStore> {
  const client = await served(...options);
  await (await client.store.stream('in')).append('order');
  await client.store.stream('out');
  return client;
}

async function expectNothingStored({ store }: ServedStore): Promise<void> {
  assert.equal((await (await store.stream('out')).info()).nextOffset, 0);
  assert.deepEqual(await (await store.stream('in')).offsets(), []);
  assert.equal(await store.streamCount(), 2);
}

test('stores records in several streams and offsets, and answers with the first offset of each append', async (t) => {
  const client = await prepared(t);
  const record = { timestamp: 5, key: 'k', value: { base64: '/w==' }, headers: [['trace', null]] };
  const json = {
    offsets: [OFFSET, { stream: 'out', consumer: 'self', offset: 2 }],
    appends: [
      { stream: 'out', expectedOffset: 0, records: [record, { value: null }] },
      { stream: 'in', records: [{ value: 'more' }] },
      { ...APPEND, expectedOffset: 2 },
      { stream: 'in', expectedOffset: 2, records: [] },
    ],
  };
  const headers = { ...JSON_TYPE, 'content-encoding': 'gzip' };
  const answer = await client.ask('POST', PATH, { headers, body: gzipSync(JSON.stringify(json, null, 2)) });
  assert.deepEqual(answer.json(), { firstOffsets: [0, 1, 2, 2] });
  await client.reopen();
  assert.deepEqual(await client.read('/v1/streams/out/records?limit=1'), [{ offset: 0, ...record }]);
  const [input, output] = [await client.store.stream('in'), await client.store.stream('out')];
  assert.deepEqual(await texts(input.read()), ['order', 'more']);
  assert.deepEqual([await input.queryOffset('billing'), await output.queryOffset('self')], [0, 2]);
  assert.deepEqual((await client.ask('POST', PATH, { json: {} })).json(), { firstOffsets: [] });
});

test('a diskless store commits a batch whole, or refuses it whole', async (t) => {
  const client = await prepared(t, {}, { wal: false });
  const late = { ...GOOD, appends: [APPEND, { stream: 'in', expectedOffset: 0, records: [] }] };
  const lost = await client.ask('POST', PATH, { json: late });
  assert.deepEqual([lost.status, lost.json().details], [409, { stream: 'in', expected: 0, actual: 1 }]);
  await expectNothingStored(client);
  const record = { timestamp: 5, key: 'k', value: 'v', headers: [['trace', null]] };
  const appends = [
    { stream: 'out', expectedOffset: 0, records: [record] },
    { ...APPEND, stream: 'in' },
  ];
  assert.deepEqual((await client.ask('POST', PATH, { json: { ...GOOD, appends } })).json(), { firstOffsets: [0, 1] });
  assert.deepEqual(await client.read('/v1/streams/out/records'), [{ offset: 0, ...record }]);
  assert.equal(await (await client.store.stream('in')).queryOffset('billing'), 0);
  const statuses = [1, 1, 1].map(async (offset) => {
    const path = `/v1/streams/out/records?expectedOffset=${offset}`;
    return (await client.ask('POST', path, { lines: [record, record] })).status;
  });
  assert.deepEqual((await Promise.all(statuses)).sort(), [200, 409, 409]);
});

test('records of every shape and size come back as they were sent', async (t) => {
  const client = await prepared(t, {}, { wal: {} });
  const contents = [null, '', 'é', { base64: '/w==' }];
  const records = Array.from({ length: 20_000 }, (_, offset) => ({
    offset,
    timestamp: (offset % 1_000 === 0 ? 2 ** 40 : -5) + offset,
    key: contents[offset % 4],
    value: offset === 9_000 ? 'v'.repeat(300_000) : contents[(offset >> 2) % 4],
    ...(offset % 3 === 0 && { headers: contents.slice((offset >> 4) % 4).map((value) => ['é', value]) }),
  }));
  assert.equal((await client.ask('POST', PATH, { json: { appends: [{ stream: 'out', records }] } })).status, 200);
  assert.deepEqual(await client.read('/v1/streams/out/records?limit=30000'), records);
});

test('the event loop turns while a large batch is parsed', async (t) => {
  const { store } = await prepared(t);
  const records = [...Array<object>(10_000).fill({ value: '' }), {}];
  let hasTurned = false;
  setImmediate(() => (hasTurned = true));
  const body = Buffer.from(JSON.stringify({ appends: [{ stream: 'out', records }] }));
  await assert.rejects(commitBatchBody(store, body), /records\[10000\]: value is missing/);
  assert.ok(hasTurned);
});

test('skips a byte order mark, and warns of an expired timestamp', async (t) => {
  const client = await prepared(t);
  await (await client.store.stream('out')).configure({ retention: { maxAge: '1d' } });
  const records = [{ value: 'a' }, { value: 'b', timestamp: '2001-01-01T00:00:00Z' }];
  const body = `\ufeff${JSON.stringify({ appends: [{ stream: 'out', records }] })}`;
  const { warnings } = (await client.ask('POST', PATH, { headers: JSON_TYPE, body })).json();
  assert.match(String(warnings), /^appends\[0\]\.records\[1\]: timestamp 2001-01-01\S* is older than/);
});

test('a batch with one part that is refused stores nothing, and the error names the part', async (t) => {
  const client = await prepared(t, {}, { wal: { slots: 2, slotBytes: 65_536 }, maxRecordBytes: 10_000 });
  const appending = (part: unknown): object => ({ ...GOOD, appends: [APPEND, part] });
  const storing = (part: unknown): object => ({ ...GOOD, offsets: [OFFSET, part] });
  const recording = (...records: unknown[]): object => appending({ stream: 'out', records });
  for (const [json, status, text] of [
    [appending({ ...APPEND, stream: 'in', expectedOffset: 0 }), 409, /"stream":"in","expected":0,"actual":1/],
    [appending({ ...APPEND, stream: 'missing' }), 404, /STREAM_NOT_FOUND/],
    [appending({ ...APPEND, stream: 'a/b' }), 400, /INVALID_STREAM_NAME/],
    [appending({ ...APPEND, stream: 1 }), 400, /appends\[1\]: stream must be a string/],
    [appending({ ...APPEND, expected: 0 }), 400, /appends\[1\]: unknown field/],
    [appending({ ...APPEND, expectedOffset: null }), 400, /expectedOffset must be a non-negative integer/],
    [appending({ ...APPEND, expectedOffset: '1' }), 400, /expectedOffset must be a non-negative integer/],
    [appending({ stream: 'out' }), 400, /records is missing/],
    [appending([]), 400, /expected a JSON object/],
    [recording({ value: 'a' }, { value: 1 }), 400, /appends\[1\]\.records\[1\]: value must be/],
    [recording({ value: 'v'.repeat(10_001) }), 413, /RECORD_TOO_LARGE.*appends\[1\]\.records\[0\]/],
    [recording(...Array<object>(10).fill({ value: 'v'.repeat(9_000) })), 413, /BATCH_TOO_LARGE.*maxBatchBytes/],
    [storing({ ...OFFSET, consumer: 'other', offset: 1 }), 416, /OFFSET_OUT_OF_RANGE/],
    [storing({ ...OFFSET, consumer: '' }), 400, /INVALID_REFERENCE/],
    [storing({ ...OFFSET, offset: -1 }), 400, /offsets\[1\]: offset must be/],
    [{ ...GOOD, offsets: {} }, 400, /offsets must be an array/],
    [{ ...GOOD, offsets: Array<object>(10_000).fill(OFFSET) }, 413, /10000 appends and offsets/],
    [[GOOD], 400, /expected a JSON object/],
  ] as const) {
    const answer = await client.ask('POST', PATH, { json });
    assert.equal(answer.status, status, answer.text);
    assert.match(answer.text, text);
  }
  const good = JSON.stringify(GOOD);
  const twice = `{"appends":[],${good.slice(1)}`;
  for (const body of [
    '',
    good.slice(0, -1),
    good + good,
    twice,
    Buffer.from(good.replace('"a"', '"\xff"'), 'latin1'),
  ]) {
    assert.equal((await client.ask('POST', PATH, { headers: JSON_TYPE, body })).status, 400, String(body));
  }
  await expectNothingStored(client);
});

test('a body is bounded as sent and as decompressed, and so are its records and headers', async (t) => {
  const client = await prepared(t, { maxLineBytes: 6_000_000 });
  const padded = JSON.stringify(GOOD).padEnd(6_000_001);
  const gzip = { ...JSON_TYPE, 'content-encoding': 'gzip' };
  assert.equal((await client.ask('POST', PATH, { headers: gzip, body: gzipSync(padded) })).status, 413);
  const announced = { ...JSON_TYPE, 'content-length': padded.length };
  assert.equal((await client.ask('POST', PATH, { headers: announced })).status, 413);
  const records = Array<object>(501).fill({ value: '', headers: Array<unknown>(1_000).fill(['h', '']) });
  const many = await client.ask('POST', PATH, { json: { appends: [APPEND, { stream: 'out', records }] } });
  assert.deepEqual([many.code, many.json().details], ['ERR_MILLRACE_BATCH_TOO_LARGE', { maxCount: 500_000 }]);
  await expectNothingStored(client);
});

test('8 MiB of binary records fit with the default limits', async (t) => {
  const client = await prepared(t, {}, { wal: {} });
  const records = Array<object>(2_048).fill({ value: { base64: Buffer.alloc(4_096, 0xff).toString('base64') } });
  const answer = await client.ask('POST', PATH, { json: { appends: [{ stream: 'out', records }] } });
  assert.deepEqual(answer.json(), { firstOffsets: [0] });
  assert.equal((await (await client.store.stream('out')).info()).userBytes, 8 * 1_048_576);
});

test('needs the token, the own origin, its media type and a store that may be written', async (t) => {
  const token = 'a-token-of-sufficient-length';
  const client = await prepared(t, { token });
  const authorization = `Bearer ${token}`;
  for (const [headers, status] of [
    [{}, 401],
    [{ authorization, 'sec-fetch-site': 'cross-site' }, 403],
    [{ authorization, origin: 'http://localhost:1' }, 403],
    [{ authorization, host: '127.0.0.2' }, 421],
    [{ authorization, 'content-type': 'text/plain' }, 415],
  ] as const) {
    assert.equal((await client.ask('POST', PATH, { headers, json: GOOD })).status, status);
  }
  await client.store.flush();
  const writer = client.server;
  atEnd(t, () => writer.close());
  client.server = await serve(await client.folder.open({ readOnly: true }), { port: 0 });
  assert.equal((await client.ask('POST', PATH, { json: GOOD })).code, 'ERR_MILLRACE_READ_ONLY');
  await expectNothingStored(client);
});
