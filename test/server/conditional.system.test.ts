/** Appends with `expectedOffset`: the whole request, or nothing of it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { numbered, texts } from '../support/test-store.ts';
import { answerOf, served } from './server-fixture.ts';

const PATH = '/v1/streams/s/records?create=true&expectedOffset=';
const TEXT = { 'content-type': 'text/plain' };
const NOTHING = { records: 0, duplicates: 0, ranges: [] };

test('every form of body is stored at the expected offset, and refused with the actual one otherwise', async (t) => {
  const client = await served(t);
  const forms = [
    ['', { lines: [{ value: 'a' }] }],
    ['&format=lines', { body: 'b\n' }],
    ['&format=lines', { body: gzipSync('c') }],
    ['&format=lines&keyField=id', { body: '{"id":1}' }],
    ['&key=k', { headers: TEXT, body: 'e' }],
  ] as const;
  for (const [offset, [query, ask]] of forms.entries()) {
    const ranges = [{ firstOffset: offset, records: 1 }];
    assert.deepEqual(
      (await client.ask('POST', `${PATH}${offset}${query}`, ask)).json(),
      query === '&key=k' ? { offset, duplicate: false } : { records: 1, duplicates: 0, ranges },
    );
    const again = await client.ask('POST', `${PATH}${offset}${query}`, ask);
    assert.deepEqual(
      [again.status, again.code, again.json().details],
      [409, 'ERR_MILLRACE_OFFSET_CONFLICT', { stream: 's', expected: offset, actual: offset + 1 }],
    );
  }
  assert.deepEqual(await texts((await client.store.stream('s')).read()), ['a', 'b', 'c', '{"id":1}', 'e']);
});

test('of racing requests of many chunks, one is stored whole and the others not at all', async (t) => {
  const client = await served(t, {}, { wal: { slots: 2, slotBytes: 1_048_576 } });
  const bodies = ['a', 'b', 'c', 'd'].map((name) => numbered(5_000, name.repeat(40)));
  const answers = await Promise.all(
    bodies.map((lines) => client.ask('POST', `${PATH}0&format=lines`, { body: lines.join('\n') })),
  );
  const statuses = answers.map(({ status }) => status);
  assert.deepEqual(statuses.toSorted(), [200, 409, 409, 409]);
  assert.deepEqual(answers[statuses.indexOf(409)]?.json().kept, NOTHING);
  assert.deepEqual(await texts((await client.store.stream('s')).read()), bodies[statuses.indexOf(200)]);
});

test('the condition is judged when the body has arrived, and a body that breaks off stores nothing', async (t) => {
  const client = await served(t);
  const stream = await client.store.stream('s');
  const start = async (offset: number) => {
    const request = client.start('POST', `${PATH}${offset}&format=lines`);
    const answer = answerOf(request);
    await new Promise((resolve) => request.write('first\nsecond\n', resolve));
    await client.get('/healthz');
    return { request, answer };
  };
  const [slow, broken] = [await start(0), await start(1)];
  await stream.append('other');
  slow.request.end('third\n');
  assert.equal((await slow.answer).status, 409);
  broken.request.destroy();
  await assert.rejects(broken.answer);
  await client.server.close();
  assert.deepEqual(await texts(stream.read()), ['other']);
});

test('a bad line or a body that is too large stores none of the lines in front', async (t) => {
  const client = await served(t, { maxLineBytes: 600_000 }, { wal: { slots: 2, slotBytes: 65_536 } });
  for (const [query, body, status, code] of [
    ['', '{"value":"a"}\n{"value":1}\n', 400, 'INVALID_ARGUMENT'],
    ['&format=lines', 'a\n'.repeat(50_000), 413, 'BATCH_TOO_LARGE'],
    ['&format=lines', '\n'.repeat(500_001), 413, 'BATCH_TOO_LARGE'],
    ['', `{"value":"a"}${'\n'.padEnd(1_000).repeat(600)}`, 413, 'BAD_REQUEST'],
    ['', gzipSync(`{"value":"a"}${'\n'.padEnd(1_000).repeat(600)}`), 413, 'BAD_REQUEST'],
  ] as const) {
    const headers = { 'content-type': 'application/x-ndjson' };
    const answer = await client.ask('POST', `${PATH}0${query}`, { headers, body });
    assert.deepEqual([answer.status, answer.code, answer.json().kept], [status, `ERR_MILLRACE_${code}`, NOTHING]);
  }
  assert.equal((await (await client.store.stream('s')).info()).nextOffset, 0);
});

test('a body without lines only checks', async (t) => {
  const client = await served(t);
  await (await client.store.stream('s')).append('a');
  assert.deepEqual((await client.ask('POST', `${PATH}1`, { lines: [] })).json(), NOTHING);
  assert.equal((await client.ask('POST', `${PATH}0`, { lines: [] })).status, 409);
});

test('a request that cannot succeed creates no stream', async (t) => {
  const client = await served(t);
  const lines = [{ value: 'a' }];
  const late = await client.ask('POST', `${PATH}3`, { lines });
  assert.deepEqual([late.status, late.json().details], [409, { stream: 's', expected: 3, actual: 0 }]);
  for (const offset of ['', '-1', '1.5', 'next', '9007199254740992']) {
    assert.equal((await client.ask('POST', PATH + offset, { lines })).status, 400, offset);
  }
  const headers = { 'millrace-publisher': 'p', 'millrace-publishing-id': '1' };
  assert.match((await client.ask('POST', `${PATH}0`, { headers, lines })).text, /must not be used with Millrace-Pub/);
  assert.deepEqual(await client.store.streams(), []);
});
