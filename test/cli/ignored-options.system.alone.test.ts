/** No option is passed over: one that cannot be honoured is refused before the command does anything. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { CliHost } from './cli-process.ts';
import { storeWith } from './store-fixture.ts';

const host = new CliHost();
const fixture = await storeWith({ s: ['a', 'b'] });
const { store } = fixture;
after(() => {
  host.end();
  fixture.remove();
});

test('an option that is unknown, does not apply or is contradicted is a usage error', async () => {
  const unmade = join(fixture.path, 'unmade');
  for (const [command, message] of [
    ['ingest NEW s --maxAge=7d', /unknown option '--maxAge': write --max-age /],
    ['ls STORE --json=true', /'--json': it takes no value/],
    ['backups NEW --backup 7', /--backup requires --verify/],
    ['objects STORE --key k --state gone', /--key.* cannot be used with .*--state/],
    ['dump STORE/STORE --frames', /--frames requires a write-ahead log file/],
    ['read STORE s --limit 1 --limit 2', /--limit contradicts an earlier option/],
    ['ingest NEW s --csv --columns a,b --columns c', /--columns contradicts/],
    ['configure STORE s --delete-when-empty --no-delete-when-empty', /--no-delete-when-empty contradicts/],
    ['compact STORE --compaction minAge=1d --compaction minAge=2d', /Give minAge only one value/],
    ['compact STORE --compaction minage=1d', /write minAge/],
    ['backups s3://abc/?atempts=1', /no parameter atempts: write attempts/],
    ['backups s3://abc/?attempts=1&attempts=2', /attempts of <target> is repeated/],
    ['serve NEW --read-only --max-body 1MB', /--read-only.* cannot be used with .*--max-body/],
    ['serve NEW --token short', /token must have at least/],
    ['trim http://127.0.0.1:1 s 1 --lock-timeout 1s', /only a directory has a lock/],
    ['read STORE s --from 1 --to 0', /--from must not be after --to/],
    ['export STORE s --since 2026-02-01 --until 2026-01-01', /--since must not be after --until/],
    ['export STORE --prefix s*', /--prefix is not a pattern/],
    ['feeds NEW f --prefix s*', /write "s" in place of/],
    ['export STORE s -o NEW.csv', /ends in .csv.*--format/],
  ] as const) {
    const args = command.split(' ').map((word) => word.replace(/^STORE/, store).replace('NEW', unmade));
    const { code, stdout, stderr } = await host.run(args);
    assert.deepEqual({ code, stdout }, { code: 2, stdout: '' }, command);
    assert.match(stderr, message);
    assert.equal(existsSync(unmade), false, command);
  }
});

test('options that add up or agree, and an empty range, are taken', async () => {
  assert.match(await host.succeed(['offsets', store, 's', '--set', 'a=0', '--set', 'b=1']), /a +0.*b +1/s);
  assert.equal(await host.succeed(['read', store, 's', '--limit', '1', '--limit', '1']), 'a\n');
  assert.equal(await host.succeed(['read', store, 's', '--since', '2026-01-01', '--until', '2026-01-01']), '');
});

test('a file URL names a place', async () => {
  const [url, output] = [pathToFileURL(store).href, join(fixture.path, 'a b.ndjson')];
  await host.succeed(['export', url, 's', '--objects', `${url}/objects`, '-o', pathToFileURL(output).href]);
  assert.equal(existsSync(output), true);
});
