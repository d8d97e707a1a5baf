/** What only HTTP has of line input: content encodings, the limit of a body, and warnings in answers. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { texts } from '../support/test-store.ts';
import { served } from './server-fixture.ts';

const PATH = '/v1/streams/s/records?create=true';
const BYTES = { 'content-type': 'application/octet-stream' };
const GZIP = { ...BYTES, 'content-encoding': 'gzip' };

test('a content encoding is undone, also for raw lines and one record, which is otherwise as it is', async (t) => {
  const client = await served(t);
  const body = gzipSync('\ufeffa\nb');
  for (const query of ['&format=lines', '&format=lines&raw=true', '']) {
    await client.ask('POST', PATH + query, { headers: GZIP, body });
  }
  await client.ask('POST', PATH, { headers: BYTES, body });
  const stream = await client.store.stream('s');
  assert.deepEqual(await texts(stream.read({ limit: 5 })), ['a', 'b', '\ufeffa', 'b', '\ufeffa\nb']);
  assert.deepEqual((await stream.get(5))?.value, body);
});

test('the limit of a body holds for what it is decompressed to', async (t) => {
  const client = await served(t, { maxBodyBytes: 10_001 });
  const body = gzipSync('a\n'.repeat(1_000_000));
  for (const headers of [GZIP, BYTES]) {
    const answer = await client.ask('POST', `${PATH}&format=lines`, { headers, body });
    assert.deepEqual([answer.status, answer.json<{ kept: { records: number } }>().kept.records], [413, 5_000]);
  }
  assert.equal((await client.ask('POST', PATH, { headers: GZIP, body })).status, 413);
});

test('the limit of a body holds for a single record', async (t) => {
  const client = await served(t, { maxBodyBytes: 3 });
  assert.equal((await client.ask('POST', PATH, { headers: BYTES, body: 'abcd' })).status, 413);
  await client.ask('POST', PATH, { headers: BYTES, body: 'abc' });
  assert.deepEqual(await texts((await client.store.stream('s')).read()), ['abc']);
});

test('expired timestamps are stored as given, with a warning that errors carry too', async (t) => {
  const client = await served(t);
  const stream = await client.store.stream('s', { ifNew: { retention: { maxAge: '1d' } } });
  // It keeps those behind it.
  await stream.append('young');
  const line = { value: 'v', timestamp: 1e12 };
  for (const answer of [
    await client.ask('POST', PATH, { lines: [line, line] }),
    await client.ask('POST', PATH, { lines: [line, {}] }),
    await client.ask('POST', `${PATH}&timestamp=${line.timestamp}`, { headers: BYTES }),
  ]) {
    assert.match(JSON.stringify(answer.json()['warnings']), /^\["[^"]*2001-09-09\S* is older than[^"]*"\]$/);
  }
  assert.equal((await stream.get(1))?.timestamp, line.timestamp);
});

test('the timestamp of a record line may be the text of a Date or a Temporal time, but needs a zone', async (t) => {
  const client = await served(t);
  const instant = Temporal.Instant.from('2026-01-31T12:00:00.123999999Z');
  const times = [new Date(instant.epochMilliseconds), instant, instant.toZonedDateTimeISO('Europe/Paris')];
  await client.ask('POST', PATH, { lines: times.map((timestamp) => ({ value: 'v', timestamp })) });
  for (const timestamp of ['2026-01-31T12:00:00', '2026-01-31', '1769860800123', '', '0'.repeat(2_000)]) {
    const answer = await client.ask('POST', PATH, { lines: [{ value: 'v', timestamp }] });
    assert.match(answer.text, /line 1: timestamp must be .* a time with a zone/);
  }
  const stored = await Array.fromAsync((await client.store.stream('s')).read(), ({ timestamp }) => timestamp);
  assert.deepEqual(stored, Array(3).fill(instant.epochMilliseconds));
});

test("the lines in front of one that exceeds the store's limit are kept, though they came in its chunk", async (t) => {
  const client = await served(t, {}, { maxRecordBytes: 10 });
  const answer = await client.ask('POST', `${PATH}&format=lines`, { body: 'a\nmore than ten bytes\n' });
  assert.deepEqual(
    [answer.code, answer.json()['details']],
    ['ERR_MILLRACE_RECORD_TOO_LARGE', { line: 2, maxBytes: 10, bytes: 19, maxRecordBytes: 10 }],
  );
  assert.deepEqual(await texts((await client.store.stream('s')).read()), ['a']);
});

test('the JSON body of another route has a limit of depth', async (t) => {
  const client = await served(t);
  const body = `{"cleanup":${'['.repeat(30_000)}${']'.repeat(30_000)}}`;
  const answer = await client.ask('PUT', '/v1/streams/s', { headers: { 'content-type': 'application/json' }, body });
  assert.equal(answer.code, 'ERR_MILLRACE_INVALID_ARGUMENT');
  assert.match(answer.text, /more than 65 levels/);
});

test('a line of a publisher has one id, whatever CRs it holds and however lines fall into requests', async (t) => {
  const client = await served(t);
  await client.store.stream('log');
  const requests = [['start', 'fetching'], ['10%\r50%\r100%'], ['1\r2\r'], ['failed', 'done']];
  let id = 0;
  for (const lines of requests) {
    const headers = { 'millrace-publisher': 'shipper', 'millrace-publishing-id': id };
    await client.ask('POST', '/v1/streams/log/records?format=lines', { headers, body: lines.join('\n') });
    id += lines.length;
  }
  const stored = await client.read('/v1/streams/log/records');
  assert.deepEqual(
    stored.map(({ value }) => value),
    requests.flat(),
  );
});

test("a publisher's JSON objects that are separated by CR are stored, each with an id", async (t) => {
  const client = await served(t);
  await client.store.stream('log');
  const headers = { 'millrace-publisher': 'shipper', 'millrace-publishing-id': 0 };
  const body = '{"value":"a"}\r{"value":"b"}\r';
  const answer = (await client.ask('POST', '/v1/streams/log/records?format=records', { headers, body })).json();
  assert.deepEqual([answer['records'], answer['nextPublishingId']], [2, 2]);
  assert.match(String(answer['warnings']), /takes a publishing id/);
});

test('a single body that would stop a JSON reader is refused, unless it is raw', async (t) => {
  const client = await served(t);
  const stream = await client.store.stream('s');
  const post = (body: string | Buffer, type = 'application/json', query = '') =>
    client.ask('POST', PATH + query, { headers: { 'content-type': type }, body });
  const long = JSON.stringify(Array.from({ length: 500 }, () => [false, '\u0001']));
  const bad = ['', '{n:1}', '{}{}', '{}\n{}', '\ufeff{}', `${long.slice(0, -3)}]]]`, Buffer.from('"\xff"', 'latin1')];
  for (const body of bad) {
    const { status, text } = await post(body);
    assert.equal(status, 400);
    assert.match(text, /must be one JSON value.*format=json.*raw=true/);
  }
  assert.equal((await stream.info()).records, 0);
  for (const body of ['{\n"n": 1\n}\n', long]) await post(body);
  await post('{}\n{}\n', 'text/plain');
  await post('{}{}', 'application/json', '&raw=true');
  assert.deepEqual(await texts(stream.read()), ['{\n"n": 1\n}\n', long, '{}\n{}\n', '{}{}']);
});

test('a body of no known type is told the formats', async (t) => {
  const client = await served(t);
  for (const headers of [{}, { 'content-type': 'text/csv' }]) {
    assert.match((await client.ask('POST', PATH, { headers, body: 'a\nb\n' })).text, /format=lines.*format=json/);
  }
});

test('the timestamp of a single record may be the text of an instant', async (t) => {
  const client = await served(t);
  await client.ask('POST', `${PATH}&timestamp=2026-01-31T13:00%2B01:00[Europe/Paris]`, { headers: BYTES });
  assert.equal((await (await client.store.stream('s')).get(0))?.timestamp, Date.UTC(2026, 0, 31, 12));
});

test('a form is refused, and creates nothing', async (t) => {
  const client = await served(t);
  const headers = { 'content-type': 'multipart/form-data; boundary=x' };
  const answer = await client.ask('POST', `${PATH}&format=lines`, { headers, body: '--x\r\n\r\na\r\n--x--\r\n' });
  assert.deepEqual([answer.status, await client.store.findStream('s')], [415, undefined]);
});

test('JSON is refused as keyed lines, and read with the parameter that the error names, also in zstd', async (t) => {
  const client = await served(t);
  const body = '{"Records":[{"id":1}, {"id":2}]}';
  assert.match((await client.ask('POST', `${PATH}&format=lines&keyField=id`, { body })).text, /use jsonPath=Records/);
  const headers = { 'content-encoding': 'zstd' };
  await client.ask('POST', `${PATH}&jsonPath=Records&keyField=id`, { headers, body: zstdCompressSync(body) });
  await client.ask('POST', `${PATH}&format=json&expectedOffset=2`, { json: [3, 'a'] });
  assert.deepEqual(await texts((await client.store.stream('s')).read()), ['{"id":1}', '{"id":2}', '3', '"a"']);
  // An empty frame that asks for a window of 128 MiB.
  const wide = Buffer.from('28b52ffd0088010000', 'hex');
  assert.match((await client.ask('POST', `${PATH}&format=lines`, { body: wide })).text, /window .* too large/);
});

test('timestampField takes the time of each line, and a wrong query creates nothing', async (t) => {
  const client = await served(t);
  const path = '/v1/streams/timed/records?create=true';
  const body = '{"m":{"t":1700000000}}\n\n{"m":{}}\n';
  for (const query of [
    'timestampField=t',
    'format=lines&timestampUnit=s',
    'format=lines&timestampField=t&timestampUnit=h',
  ]) {
    assert.equal((await client.ask('POST', `${path}&${query}`, { body })).status, 400);
  }
  assert.equal(await client.store.findStream('timed'), undefined);
  const answer = await client.ask('POST', `${path}&format=lines&timestampField=m.t&timestampUnit=s`, { body });
  assert.match(String(answer.json()['detail']), /line 3: field "m.t" is missing/);
  assert.equal((await (await client.store.stream('timed')).get(0))?.timestamp, 1_700_000_000_000);
});

test('every form of append warns of a record that has expired already', async (t) => {
  const client = await served(t);
  await client.store.stream('aged', { ifNew: { retention: { maxAge: 86_400_000 } } });
  const path = '/v1/streams/aged/records';
  for (const [timestamp, count] of [
    [Date.now(), 0],
    [1e12, 1],
    [-9e15, 0],
  ] as const) {
    const lines = [
      { value: 'a', timestamp },
      { value: 'b', timestamp },
    ];
    const answers = [
      await client.ask('POST', path, { lines }),
      await client.ask('POST', '/v1/batch', { json: { appends: [{ stream: 'aged', records: lines }] } }),
      await client.ask('POST', `${path}?timestamp=${Math.max(0, timestamp)}`, { json: 1 }),
    ];
    for (const { status, text } of answers) assert.deepEqual([status, text.split('is older').length - 1], [200, count]);
  }
});
