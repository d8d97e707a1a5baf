/** The metadata of streams over HTTP. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { served } from './server-fixture.ts';

const PATH = '/v1/streams/orders';

test('is set at creation, kept by other changes, replaced whole and cleared', async (t) => {
  const client = await served(t);
  const stored = async (): Promise<unknown> => (await client.get(PATH)).json().metadata;
  const metadata = { owner: 'billing', retention: { maxAge: '7d' } };
  const created = await client.ask('PUT', PATH, { json: { metadata } });
  assert.deepEqual(
    [created.status, created.json<{ config: { metadata: unknown } }>().config.metadata],
    [201, metadata],
  );
  await client.ask('PATCH', PATH, { json: { compression: 'none' } });
  await client.ask('PUT', PATH);
  await client.reopen();
  assert.deepEqual(await stored(), metadata);
  await client.ask('PUT', PATH, { json: { metadata: { tier: 1 } } });
  const { streams } = (await client.get('/v1/streams?details=true')).json<{ streams: { metadata: unknown }[] }>();
  assert.deepEqual(streams[0]?.metadata, { tier: 1 });
  await client.ask('PATCH', PATH, { json: { metadata: null } });
  assert.deepEqual(await stored(), {});
});

test('has the limits of the library, however it is escaped', async (t) => {
  const client = await served(t);
  const put = async (metadata: string): Promise<number> => {
    const headers = { 'content-type': 'application/json' };
    return (await client.ask('PUT', PATH, { headers, body: `{"metadata":${metadata}}` })).status;
  };
  const nested = (depth: number): string => `${'{"a":'.repeat(depth)}1${'}'.repeat(depth)}`;
  for (const bad of ['[]', '"text"', '{"a":1e999}', nested(65), `{"a":"${'v'.repeat(16_377)}"}`]) {
    assert.equal(await put(bad), 400, bad.slice(0, 20));
  }
  assert.deepEqual(await client.store.streams(), []);
  assert.deepEqual([await put(nested(64)), await put(`{"a":"${'\\u003c'.repeat(16_376)}"}`)], [201, 200]);
});
