/** What `ingest` does to the store and the settings of its stream. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { after, test } from 'node:test';
import type { StreamConfig } from '../../src/index.ts';
import { served } from '../server/server-fixture.ts';
import { StoreFolder } from '../support/test-store.ts';
import { CliHost } from './cli-process.ts';

const host = new CliHost();
after(() => host.end());

const DAY = 86_400_000;

for (const kind of ['directory', 'server']) {
  test(`${kind}: a nightly ingest keeps the limits that an operator has set, and shows them`, async (t) => {
    const store = kind === 'server' ? (await served(t)).server.url : new StoreFolder(t).dir;
    const nightly = ['ingest', store, 's', '--max-age', '7d', '--cleanup', 'delete'];
    const inForce = async (...more: string[]): Promise<unknown[]> => {
      const summary = await host.succeed([...nightly, '--json', ...more], 'a\n');
      const { retention, cleanup } = (JSON.parse(summary) as { config: StreamConfig }).config;
      return [retention.maxAge, cleanup];
    };
    // A stream that has had neither a record nor a setting counts as new.
    await host.succeed(['ingest', store, 's'], '');
    assert.deepEqual(await inForce('--expected-offset', '0'), [7 * DAY, 'delete']);
    await host.succeed(['configure', store, 's', '--max-age', '90d', '--cleanup', 'compact', '--yes']);
    assert.deepEqual(await inForce(), [90 * DAY, 'compact']);
    await host.succeed(['configure', store, 's', '--max-age', '1d', '--yes']);
    assert.deepEqual(await inForce('--expected-offset', '2'), [DAY, 'compact']);
    assert.match(await host.succeed([...nightly, '--compression', 'lz4'], ''), /compression +lz4\n.*retention +1 ?d/s);
  });
}

test('a refused ingest creates no store', async (t) => {
  const { dir } = new StoreFolder(t);
  for (const [input, ...flags] of [
    ['no JSON\n', '--key-field', 'id'],
    ['[{"id":1}]\n'],
    ['{"id":1}\nno JSON\n', '--key-field', 'id', '--expected-offset', '0'],
    ['a\n', '--delete-when-empty'],
  ]) {
    assert.notEqual((await host.run(['ingest', dir, 's', ...flags], input)).code, 0);
    assert.equal(existsSync(dir), false);
  }
});
