import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { hasProgram, until } from '../support/child-processes.ts';
import { served } from './server-fixture.ts';

const skip = !hasProgram('promtool') && 'promtool is not installed: run scripts/install-services';

test('promtool finds nothing wrong with /metrics', { skip }, async (t) => {
  const client = await served(t);
  const stream = await client.store.stream('a "quoted" name');
  await stream.storeOffset('grö\\ße', await stream.appendMany(['a', 'b']));
  await client.store.flush();
  await client.store.compact();
  await client.store.removeOrphans();
  await client.get('/v1/streams/nothing');
  await until('the survey', async () => (await client.get('/metrics')).text.includes('lag_timestamp'));
  const { text } = await client.get('/metrics');
  assert.ok(text.includes('\nmillrace_objects_by_bytes{le="+Inf"} 1\n'));
  assert.ok(text.includes('\nmillrace_consumer_lag_records{stream="a \\"quoted\\" name",consumer="grö\\\\ße"} 1\n'));
  const { status, stdout, stderr } = spawnSync('promtool', ['check', 'metrics'], { input: text, encoding: 'utf8' });
  assert.deepEqual({ status, findings: stdout + stderr }, { status: 0, findings: '' });
});
