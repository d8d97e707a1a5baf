/** Problem details. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { served } from './server-fixture.ts';

test('input that a problem repeats cannot steer a terminal', async (t) => {
  const client = await served(t);
  const { detail } = (await client.get('/v1/streams?limit=%1B[2J%0A%E2%80%AE')).json<{ detail: string }>();
  assert.match(detail, /^[ -~]+\\u202e"?$/);
});
