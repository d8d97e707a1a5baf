import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { StoreFolder } from '../support/test-store.ts';
import { finished, startCli } from './cli-process.ts';

test('serve makes no store if one of its ports is busy', async (t) => {
  await using other = createServer().listen(0, '127.0.0.1');
  await once(other, 'listening');
  const port = String((other.address() as AddressInfo).port);
  const dir = join(new StoreFolder(t).parent, 'new');
  for (const flags of [
    ['--port', port],
    ['--port', '0', '--kafka', port],
  ]) {
    const { stderr } = await finished(startCli('serve', dir, ...flags));
    assert.match(stderr, /cannot listen on/);
    assert.equal(existsSync(dir), false);
  }
});
