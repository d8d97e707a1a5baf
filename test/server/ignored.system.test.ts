/** What a request says without effect is refused, and nothing of it is stored. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { serve } from '../../src/server.ts';
import { atEnd } from '../support/at-end.ts';
import { texts } from '../support/test-store.ts';
import { served } from './server-fixture.ts';

const RECORDS = '/v1/streams/s/records';

test('a Millrace header that the route does not take is refused', async (t) => {
  const client = await served(t);
  const stream = await client.store.stream('s');
  const text = { 'content-type': 'text/plain' };
  const publisher = { 'millrace-publisher': 'p', 'millrace-publishing-id': '0' };
  const json = { appends: [{ stream: 's', records: [{ value: 'a' }] }] };
  for (const [path, ask, problem] of [
    [RECORDS, { headers: { ...text, 'Millrace-Key': 'k' }, body: 'a' }, /header millrace-key/],
    [RECORDS, { headers: { ...text, 'Millrace-Expected-Offset': '0' }, body: 'a' }, /header millrace-expected-offset/],
    ['/v1/batch', { headers: publisher, json }, /header millrace-publisher/],
  ] as const) {
    const answer = await client.ask('POST', path, ask);
    assert.equal(answer.status, 400);
    assert.match(answer.text, problem);
  }
  await client.ask('POST', RECORDS, { headers: { ...text, ...publisher }, body: 'b' });
  assert.deepEqual(await texts(stream.read()), ['b']);
});

test('a known Millrace header is passed over where it cannot change a write', async (t) => {
  const client = await served(t);
  const headers = { 'millrace-publisher': 'p' };
  assert.equal((await client.ask('PUT', '/v1/streams/s', { headers })).status, 201);
  for (const path of ['/v1/streams/s/publishers/p', RECORDS, '/healthz'])
    assert.equal((await client.get(path, { ...headers, 'millrace-history': 'new' })).status, 200, path);
  assert.equal((await client.get(RECORDS, { 'millrace-key': 'k' })).status, 400);
  assert.equal((await client.ask('DELETE', '/v1/streams/s', { headers: { 'millrace-history': 'new' } })).status, 400);
});

test('a field of a record that has no effect is refused, but not the offset in the output of a read', async (t) => {
  const client = await served(t);
  const stream = await client.store.stream('s');
  for (const [record, problem] of [
    ['{"value":"b","offset":7}', /offset must be left out/],
    ['{"value":"b","value":"b"}', /value must not be repeated/],
    ['{"value":{"base64":"Yg==","publishingId":1}}', /value must be a string, null or/],
    ['{"offset":7,"timestamp":5,"key":null,"value":"a"}', /"records":1|firstOffsets/],
  ] as const) {
    assert.match((await client.ask('POST', `${RECORDS}?format=records`, { body: record })).text, problem);
    const body = `{"appends":[{"stream":"s","records":[${record}]}]}`;
    const headers = { 'content-type': 'application/json' };
    assert.match((await client.ask('POST', '/v1/batch', { headers, body })).text, problem);
  }
  assert.deepEqual(await texts(stream.read()), ['a', 'a']);
});

test('a read-only server refuses the settings of a PUT', async (t) => {
  const client = await served(t);
  await client.store.stream('s');
  const reader = await serve(await client.folder.open({ readOnly: true }), { port: 0 });
  atEnd(t, () => reader.close());
  const request = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: '{"cleanup":"compact"}' };
  const answer = await fetch(`${reader.url}/v1/streams/s`, request);
  assert.equal(answer.status, 403);
  assert.match(await answer.text(), /ERR_MILLRACE_READ_ONLY/);
});
