/** A read-only server whose store has lost a file of its WAL. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { serve } from '../../src/server.ts';
import { StoreFolder } from '../support/test-store.ts';

test('a server that cannot read the WAL refuses reads, and is not ready', async (t) => {
  const folder = new StoreFolder(t);
  await (await (await folder.open()).stream('s')).append('acknowledged');
  const dir = folder.kill();
  rmSync(join(dir, 'wal', 'lane-000-slot-000.wal'));
  await using server = await serve(await folder.open({ dir, readOnly: true }), { host: '127.0.0.1', port: 0 });
  const get = async (path: string): Promise<unknown> => {
    const response = await fetch(new URL(path, server.url));
    return [response.status, (await response.text()).includes('ERR_MILLRACE_WAL_CORRUPT')];
  };
  assert.deepEqual(await get('/v1/streams/s/records'), [500, true]);
  assert.deepEqual(await get('/readyz'), [503, true]);
  assert.deepEqual(await get('/healthz'), [200, false]);
});
