/** The headers of records, into and out of every route. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { collect } from '../support/test-store.ts';
import { Follower } from './follower.ts';
import { served } from './server-fixture.ts';

const PATH = '/v1/streams/orders/records';
const CREATE = `${PATH}?create=true`;
const LINES = { 'content-type': 'application/x-ndjson' };
const TEXT = { 'content-type': 'text/plain' };
const HEADERS = [
  ['z', 'line\nbreak ä'],
  ['"Ä"\n', { base64: '/wA=' }],
  ['z', null],
  ['a', ''],
];
const QUERY = `&headers=${encodeURIComponent(JSON.stringify(HEADERS))}`;

test('keep their order, repeated names, bytes and nulls, in ranges, events and single records', async (t) => {
  const client = await served(t);
  const record = { timestamp: 1, key: 'k', value: null, headers: HEADERS };
  const plain = { timestamp: 1, key: null, value: 'v' };
  await client.ask('POST', CREATE, { lines: [record, { ...plain, headers: [] }, { ...plain, headers: null }] });
  assert.deepEqual((await (await client.store.stream('orders')).get(0))?.headers, [
    ['z', Buffer.from('line\nbreak ä')],
    ['"Ä"\n', Buffer.of(255, 0)],
    ['z', null],
    ['a', Buffer.alloc(0)],
  ]);
  const lines = [record, plain, plain].map((fields, offset) => JSON.stringify({ offset, ...fields }));
  assert.equal((await client.get(PATH)).text, `${lines.join('\n')}\n`);
  const follower = await Follower.start(client, '?from=0&limit=1');
  assert.equal(await follower.next(), `id: 0\ndata: ${lines[0]}`);
  const { headers } = await client.get(`${PATH}/0`);
  assert.deepEqual(JSON.parse(decodeURIComponent(String(headers['millrace-headers']))), HEADERS);
  assert.equal(headers['millrace-header-count'], '4');
  assert.equal((await client.get(`${PATH}/1`)).headers['millrace-header-count'], undefined);
});

test('go in with publishers, conditions, single records, plain and keyed lines', async (t) => {
  const client = await served(t);
  const lines = [{ value: 'v', headers: HEADERS }];
  const publisher = (id: number): Record<string, string> => ({
    'millrace-publisher': 'p',
    'millrace-publishing-id': String(id),
  });
  await client.ask('POST', `${CREATE}&expectedOffset=0`, { lines });
  await client.ask('POST', CREATE, { headers: publisher(1), lines });
  await client.ask('POST', CREATE + QUERY, { headers: { ...publisher(2), ...TEXT }, body: 'v' });
  await client.ask('POST', `${CREATE + QUERY}&expectedOffset=3`, { headers: TEXT, body: 'v' });
  await client.ask('POST', `${CREATE + QUERY}&format=lines`, { body: 'v\n\n' });
  await client.ask('POST', `${CREATE + QUERY}&format=lines&keyField=id`, { body: '{"id":"k"}' });
  await client.ask('POST', CREATE + QUERY, { lines: [{ value: 'v', headers: [['own', '1']] }] });
  assert.deepEqual(
    (await client.read(PATH)).map(({ key, value, headers }) => [key, value, headers]),
    [
      ...Array<unknown>(5).fill([null, 'v', HEADERS]),
      [null, '', HEADERS],
      ['k', '{"id":"k"}', HEADERS],
      [null, 'v', [['own', '1'], ...HEADERS]],
    ],
  );
});

test('what a read prints at the limits can be appended again', async (t) => {
  const client = await served(t, {}, { wal: { slots: 2, slotBytes: 1_048_576 } });
  const stream = await client.store.stream('orders');
  const key = Buffer.alloc(65_536, 0xff);
  await stream.appendMany([
    { key, value: key, headers: Array.from({ length: 1_024 }, () => ['\0', Buffer.alloc(63, 0xff)]) },
    { value: null, headers: [['\u0001'.repeat(255), '\0'.repeat(65_536 - 255)]] },
  ]);
  const { text } = await client.get(PATH);
  await client.ask('POST', PATH, { headers: LINES, body: text });
  const json = `{"appends":[{"stream":"orders","records":[${text.trim().replace('\n', ',')}]}]}`;
  await client.ask('POST', '/v1/batch', { headers: { 'content-type': 'application/json' }, body: json });
  const [first, second, ...copies] = (await collect(stream.read())).map((record) => ({ ...record, offset: 0 }));
  assert.deepEqual(copies, [first, second, first, second]);
  const { headers } = await client.get(`${PATH}/0`);
  assert.deepEqual([headers['millrace-header-count'], headers['millrace-headers']], ['1024', undefined]);
});

test('bad ones are refused by their line, behind the lines in front', async (t) => {
  const client = await served(t, {}, { wal: { slots: 2, slotBytes: 1_048_576 }, maxRecordBytes: 100_000 });
  const misshapen = [{ a: 'b' }, 'a', ['a'], [['a']], [['a', 'b', 'c']], [[1, 'b']], [['a', 1]], [['', 'b']]];
  const unpaired = [[['\ud800', 'b']], [['a', '\ud800']], [['a', { base64: '!' }]]];
  const large = [Array<unknown>(1_025).fill(['a', null]), [['ä'.repeat(128), null]], [['a', 'v'.repeat(65_536)]]];
  for (const [status, line] of [
    ...[...misshapen, ...unpaired].map((headers) => [400, { value: 'v', headers }] as const),
    ...large.map((headers) => [413, { value: 'v', headers }] as const),
    [413, { value: 'v'.repeat(99_999), headers: [['a', 'b']] }] as const,
  ]) {
    const answer = await client.ask('POST', CREATE, { lines: [{ value: 'good' }, line] });
    const { details, kept } = answer.json<{ details: { line: number }; kept: { records: number } }>();
    assert.deepEqual([answer.status, details.line, kept.records], [status, 2, 1], answer.text);
  }
  for (const headers of ['', 'a=b', '[["a"]]', '[["","b"]]']) {
    const path = `/v1/streams/new/records?create=true&headers=${headers}`;
    assert.match((await client.ask('POST', path, { headers: TEXT })).text, /"status":400.*query parameter headers: /);
  }
  assert.equal(await client.store.findStream('new'), undefined);
});

test('a preview cuts them together, and says what there is', async (t) => {
  const client = await served(t);
  await client.ask('POST', CREATE, { lines: [{ value: 'v', headers: HEADERS }] });
  const preview = async (bytes: number): Promise<unknown[]> => {
    const [record] = await client.read(`${PATH}?preview=${bytes}`);
    return [record?.headers, record?.headerCount, record?.headerBytes];
  };
  assert.deepEqual(await preview(5), [[['z', 'line']], 4, 23]);
  assert.deepEqual(await preview(23), [HEADERS, 4, 23]);
});
