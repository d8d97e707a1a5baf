import assert from 'node:assert/strict';
import { after, suite, test } from 'node:test';
import { CliHost } from './cli-process.ts';
import { storeWith } from './store-fixture.ts';

const host = new CliHost();
after(() => {
  host.end();
});

suite('settings, consumers and the beginning of a stream', () => {
  test('configure changes what it names and keeps the rest', async () => {
    const fixture = await storeWith({ values: ['a'] });
    await host.succeed(['configure', fixture.store, 'values', '--max-bytes', '1kB', '--max-age', '2s', '--yes']);
    const changed = await host.succeed(['configure', fixture.store, 'values', '--max-age', 'none', '--json']);
    const { config } = JSON.parse(changed) as { config: object };
    assert.deepEqual(config, { compression: 'zstd', cleanup: 'delete', retention: { maxBytes: 1000 } });
    await host.succeed(['configure', fixture.store, 'values', '--deletion-deadline', '10m']);
    const lifted = await host.succeed(['configure', fixture.store, 'values', '--deletion-deadline', 'none', '--json']);
    assert.deepEqual((JSON.parse(lifted) as { config: object }).config, config);
    assert.equal((await host.run(['configure', fixture.store, 'missing', '--max-age', '1d'])).code, 1);
    fixture.remove();
  });

  test('--delete-when-empty needs --max-age, stays beside other limits, and ends with it', async () => {
    const fixture = await storeWith({ values: ['a'] });
    const configure = ['configure', fixture.store, 'values'];
    assert.match((await host.run([...configure, '--delete-when-empty'])).stderr, /needs a stream with a --max-age/);
    const ingest = ['ingest', fixture.store, 'new', '--expected-offset', '0', '--delete-when-empty'];
    assert.match((await host.run(ingest)).stderr, /needs a stream with a --max-age/);
    assert.equal((await host.run(['info', fixture.store, 'new'])).code, 1);
    for (const [flags, isSet] of [
      ['--max-age 36500d --delete-when-empty', true],
      ['--max-bytes 1GiB', true],
      ['--no-delete-when-empty', false],
      ['--delete-when-empty', true],
      ['--max-age none', false],
    ] as const) {
      const shown = await host.succeed([...configure, ...flags.split(' ')]);
      assert.equal(shown.includes('deleted when empty'), isSet, flags);
    }
    fixture.remove();
  });

  test('limits may have units', async () => {
    const fixture = await storeWith({ values: ['a'] });
    const limitsOf = async (age: string, bytes: string): Promise<unknown> => {
      const limits = ['--max-age', age, '--max-bytes', bytes, '--yes', '--json'];
      const changed = await host.succeed(['configure', fixture.store, 'values', ...limits]);
      return (JSON.parse(changed) as { config: { retention: object } }).config.retention;
    };
    assert.deepEqual(await limitsOf('7d', '10GiB'), { maxAge: 604_800_000, maxBytes: 10 * 2 ** 30 });
    assert.deepEqual(await limitsOf('12h', '3MiB'), { maxAge: 43_200_000, maxBytes: 3 * 2 ** 20 });
    assert.deepEqual(await limitsOf('5m', '1KiB'), { maxAge: 300_000, maxBytes: 1_024 });
    assert.deepEqual(await limitsOf('90s', '2TiB'), { maxAge: 90_000, maxBytes: 2 * 2 ** 40 });
    assert.deepEqual(await limitsOf('250ms', '1B'), { maxAge: 250, maxBytes: 1 });
    fixture.remove();
  });

  test('a duration or a small limit without a unit is a usage error', async () => {
    const fixture = await storeWith({ values: ['a'] });
    const configure = ['configure', fixture.store, 'values'];
    for (const args of [
      [...configure, '--max-age', '30', '--yes'],
      [...configure, '--max-bytes', '10'],
      [...configure, '--deletion-deadline', '86400000'],
      [...configure, '--max-age', '1d', '--lock-timeout', '30'],
      ['gc', fixture.store, '--dry-run', '--min-age', '7776000'],
      ['compact', fixture.store, '--compaction', 'tombstoneRetention=7'],
    ]) {
      const { code, stderr } = await host.run(args);
      assert.deepEqual([code, /the unit/.test(stderr)], [2, true], stderr);
    }
    assert.match(await host.succeed([...configure, '--max-age', 'unlimited', '--max-bytes', '1 GB']), /retention +1GB/);
    await host.succeed(['gc', fixture.store, '--dry-run', '--min-age', '2 days']);
    fixture.remove();
  });

  test('offsets are set, listed and deleted', async () => {
    const fixture = await storeWith({ values: ['a', 'b', 'c'] });
    await host.succeed(['offsets', fixture.store, 'values', '--set', 'a=b=1']);
    assert.deepEqual(JSON.parse(await host.succeed(['offsets', fixture.store, 'values', '--json'])), {
      stream: 'values',
      consumers: [{ reference: 'a=b', offset: 1, lag: 1 }],
    });
    assert.match(await host.succeed(['offsets', fixture.store, 'values', '--delete', 'a=b']), /^no consumers.*\n$/);
    assert.equal((await host.run(['offsets', fixture.store, 'values', '--delete', 'a=b'])).code, 1);
    fixture.remove();
  });

  test('trim removes what is below the offset', async () => {
    const fixture = await storeWith({ values: ['a', 'b', 'c'] });
    assert.equal(
      await host.succeed(['trim', fixture.store, 'values', '2']),
      'values starts at offset 2 and holds 1 record\n',
    );
    assert.equal(await host.succeed(['read', fixture.store, 'values']), 'c\n');
    fixture.remove();
  });

  test('an ingest that fails at its first line makes no stream; marks and carriage returns can go', async () => {
    const fixture = await storeWith({});
    assert.equal((await host.run(['ingest', fixture.store, 'values', '--key-field', 'id'], '{')).code, 1);
    assert.equal(await host.succeed(['ls', fixture.store]), 'no streams\n');
    await host.succeed(['ingest', fixture.store, 'values', '--crlf'], '\ufeffone\r\ntwo\r\n');
    assert.equal(await host.succeed(['read', fixture.store, 'values']), 'one\ntwo\n');
    fixture.remove();
  });
});
