/** What a request says without effect gets a warning, and the request works as it would without it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { serve } from '../../src/server.ts';
import { atEnd } from '../support/at-end.ts';
import { texts } from '../support/test-store.ts';
import { served } from './server-fixture.ts';

const RECORDS = '/v1/streams/s/records';

test('a Millrace header or a query parameter that has no effect is named', async (t) => {
  const client = await served(t);
  const stream = await client.store.stream('s');
  const text = { 'content-type': 'text/plain' };
  const publisher = { 'millrace-publisher': 'p', 'millrace-publishing-id': '0' };
  const json = { appends: [{ stream: 's', records: [{ value: 'a' }] }] };
  for (const [path, ask, warning] of [
    [RECORDS, { headers: { ...text, 'Millrace-Key': 'k' }, body: 'a' }, /^header millrace-key is ignored/],
    [`${RECORDS}?raw=false`, { headers: text, body: 'a' }, /raw=false is ignored/],
    ['/v1/batch', { headers: publisher, json }, /^header millrace-publisher is ignored/],
  ] as const) {
    const answer = await client.ask('POST', path, ask);
    assert.match(String(answer.headers['millrace-warning']), warning);
    assert.deepEqual(answer.json()['warnings'], [answer.headers['millrace-warning']]);
  }
  assert.deepEqual(await texts(stream.read()), ['a', 'a', 'a']);
  const published = await client.ask('POST', RECORDS, { headers: { ...text, ...publisher }, body: 'a' });
  assert.equal(published.headers['millrace-warning'], undefined);
});

test('a field of a record that has no effect is named once, but not the offset in the output of a read', async (t) => {
  const client = await served(t);
  await client.store.stream('s');
  for (const [record, warning] of [
    ['{"value":"a","offset":7}', 'offset is ignored: the stream assigns offsets'],
    ['{"value":"b","value":"a"}', 'value is repeated: only the last one counts'],
    ['{"value":{"base64":"YQ==","publishingId":1}}', 'fields beside base64 are ignored'],
    ['{"offset":7,"timestamp":5,"key":null,"value":"a"}', undefined],
  ] as const) {
    const lines = await client.ask('POST', `${RECORDS}?format=records`, { body: `${record}\n${record}\n` });
    assert.deepEqual(lines.json()['warnings'], warning && [`line 1: ${warning}`]);
    const body = `{"appends":[{"stream":"s","records":[${record},${record}]}]}`;
    const batch = await client.ask('POST', '/v1/batch', { headers: { 'content-type': 'application/json' }, body });
    assert.deepEqual(batch.json()['warnings'], warning && [`appends[0].records[0]: ${warning}`]);
  }
  assert.equal((await texts((await client.store.stream('s')).read())).join(''), 'a'.repeat(16));
});

test('a read-only server says that it ignores the settings of a PUT', async (t) => {
  const client = await served(t);
  await client.store.stream('s');
  const reader = await serve(await client.folder.open({ readOnly: true }), { port: 0 });
  atEnd(t, () => reader.close());
  const request = { method: 'PUT', headers: { 'content-type': 'application/json' }, body: '{"cleanup":"compact"}' };
  const { status, headers } = await fetch(`${reader.url}/v1/streams/s`, request);
  assert.equal(status, 200);
  assert.match(String(headers.get('millrace-warning')), /settings are ignored/);
});
