import assert from 'node:assert/strict';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { after, suite, test } from 'node:test';
import { CliHost, runCli, succeed } from './cli-process.ts';
import { storeWith } from './store-fixture.ts';

const COMMANDS = [
  'ingest',
  'batch',
  'read',
  'ls',
  'info',
  'offsets',
  'feeds',
  'configure',
  'trim',
  'verify',
  'recover',
  'compact',
  'backup',
  'backups',
  'restore',
  'dump',
  'load',
  'serve',
] as const;
const MANIFEST = join(import.meta.dirname, '..', '..', 'package.json');

suite('usage', () => {
  const host = new CliHost();
  after(() => {
    host.end();
  });

  test('--version is the version of the package', async () => {
    const { version } = JSON.parse(readFileSync(MANIFEST, 'utf8')) as { version: string };
    assert.equal(await succeed(['--version']), `${version}\n`);
  });

  test('--help lists every command and explains the exit codes', async () => {
    const help = await succeed(['--help']);
    for (const command of COMMANDS) assert.match(help, new RegExp(`^ {2}${command} `, 'm'));
    assert.match(help, /0 success, 1 failure or corruption found, 2 usage error/);
  });

  for (const command of COMMANDS) {
    test(`the help of ${command} has examples of it`, async () => {
      const help = await host.succeed([command, '--help']);
      assert.match(help, new RegExp(`Examples:\n[^]*millrace ${command} `));
      assert.equal(await host.succeed(['help', command]), help);
    });
  }

  test('no command prints the help and is a usage error', async () => {
    const { code, stdout, stderr } = await runCli([]);
    assert.deepEqual({ code, stdout }, { code: 2, stdout: '' });
    assert.match(stderr, /^Usage: millrace/);
  });

  const wrong: readonly (readonly [string, readonly string[], RegExp])[] = [
    ['an unknown command', ['mill'], /unknown command 'mill'/],
    ['a mistyped command', ['raed', 'dir'], /unknown command 'raed' \(Did you mean read\?\)/],
    ['seconds for a time', ['read', 'dir', 's', '--from', '@1798114164'], /It would be 1970-01-21T/],
    ['a year for a time', ['read', 'dir', 's', '--from', '@2026'], /a date such as @2026-01-31/],
    ['the help of an unknown command', ['mill', '--help'], /unknown command 'mill'/],
    ['a stored offset without its consumer', ['offsets', 'x', 's', '--set', '41'], /such as billing=41/],
    ['an unknown option', ['ls', '--limt', 'x'], /unknown option '--limt': write --limit/],
    ['a missing argument', ['read', 'x'], /missing required argument 'stream'/],
    ['one argument too many', ['ls', 'x', 'y'], /too many arguments/],
    ['a password in one too many', ['ls', 'x', 'postgres://me:secret@db/a'], /but got 2 \(see millrace ls --help\)/],
    ['an address without a scheme', ['ingest', 'localhost:6455', 's'], /write http:\/\/localhost:6455.* \.\/localhost/],
    ['a store in memory', ['serve', ':memory:'], /write \.\/:memory:/],
    ['an empty directory name', ['ls', ''], /directory path/],
    ['a stream name with a slash', ['info', 'x', '../../x'], /must not contain a slash/],
    ['a stream name with a control character', ['info', 'x', 'a\u0007b'], /control characters/],
    ['an endless stream name', ['info', 'x', 'n'.repeat(100_000)], /at most 255 bytes/],
    ['a negative limit', ['read', 'x', 's', '--limit', '-1'], /non-negative integer/],
    ['a limit that is no number', ['read', 'x', 's', '--limit', '1e3'], /non-negative integer/],
    ['a place that is none', ['read', 'x', 's', '--from', 'yesterday'], /first, last, next, an offset/],
    ['an offset that no number can hold', ['read', 'x', 's', '--from', '99999999999999999999'], /an offset/],
    ['a date that is none', ['read', 'x', 's', '--from', '@2026-99-99'], /a time such as/],
    ['following backwards', ['read', 'x', 's', '--reverse', '--follow'], /'--reverse' cannot be used with .*follow/],
    ['a negative expected offset', ['ingest', 'x', 's', '--expected-offset', '-1'], /non-negative integer/],
    ['a header without a name', ['ingest', 'x', 's', '--header', '=v'], /name/],
    ['a header with a long name', ['ingest', 'x', 's', '--header', `${'n'.repeat(256)}=v`], /255/],
    ['metadata that is no JSON', ['configure', 'x', 's', '--metadata', '{owner:1}'], /Use a JSON object/],
    ['metadata that is no object', ['configure', 'x', 's', '--metadata', '[1]'], /JSON object/],
    ['metadata that would be rounded', ['configure', 'x', 's', '--metadata', '{"id":[9007199254740993]}'], /rounded/],
    ['too much metadata', ['configure', 'x', 's', '--metadata', `{"a":"${'x'.repeat(16_384)}"}`], /16384/],
    ['a profile that is none', ['load', 'x', '--profile', 'up'], /steady, ramp, burst/],
    ['more threads than streams', ['load', 'x', '--threads', '2'], /--streams 2 or more/],
    ['a record without room for its stamp', ['load', 'x', '--size', '7'], /at least 8 bytes/],
    ['an unknown codec', ['ingest', 'x', 's', '--compression', 'zip'], /lz4 or none/],
    ['an age in no unit', ['configure', 'x', 's', '--max-age', '7x'], /with the unit ms, .* 7d/],
    ['an age of nothing', ['configure', 'x', 's', '--max-age', '0d'], /with the unit ms, .* 7d/],
    ['a unit alone', ['configure', 'x', 's', '--max-age', 'd'], /with the unit ms, .* 7d/],
    ['a size in no unit', ['configure', 'x', 's', '--max-bytes', '1.5GiG'], /bytes .* 10GiB/],
    ['a size beyond all', ['configure', 'x', 's', '--max-bytes', '9999TiB'], /bytes .* 10GiB/],
    ['a port that is none', ['serve', 'x', '--port', '99999'], /integer from 0 to 65535/],
    ['no setting to change', ['configure', 'x', 's'], /specify at least one setting/],
    ['only a lock timeout to change', ['configure', 'x', 's', '--lock-timeout=1s'], /specify at least one setting/],
    ['a switch that is none', ['verify', 'x', '--objects', 's3://abc/?conditionalWrites=0'], /must be true or false/],
    ['a timeout without a unit', ['backups', 's3://abc/?requestTimeout=30'], /requestTimeout of <target> .* the unit/],
    ['a number out of range', ['backups', 's3://abc/?attempts=0'], /attempts must be an integer from 1 to 100/],
    [
      'a parameter that is none',
      ['backups', 's3://abc/?constructor=1'],
      /no parameter constructor: .* conditionalWrites, /,
    ],
    ['a bucket without a name', ['verify', 'x', '--objects', 's3://'], /name of a bucket/],
  ];
  for (const [what, args, message] of wrong) {
    test(`${what} is a usage error on one line`, async () => {
      const { code, stdout, stderr } = await host.run(args);
      assert.deepEqual({ code, stdout }, { code: 2, stdout: '' });
      assert.match(stderr, /^millrace: ERR_MILLRACE_INVALID_ARGUMENT: [^\n]+\n$/);
      assert.match(stderr, message);
      const command = COMMANDS.find((name) => name === args[0]);
      const help = command === undefined ? 'millrace --help' : `millrace ${command} --help`;
      assert.ok(stderr.endsWith(` (see ${help})\n`), stderr);
    });
  }

  test('options that the server refuses are a usage error', async () => {
    const fixture = await storeWith({});
    for (const options of [
      ['--token', 'short'],
      ['--host', '0.0.0.0'],
    ]) {
      const { code, stderr } = await host.run(['serve', fixture.store, ...options]);
      assert.equal(code, 2);
      assert.match(stderr, /INVALID_ARGUMENT: [^\n]+ \(see millrace serve --help\)\n$/);
    }
    fixture.remove();
  });

  test('what is only looked at is not made', async () => {
    const fixture = await storeWith({ orders: ['a'] });
    const nowhere = join(fixture.path, 'nowhere');
    const { code, stdout } = await host.run(['verify', fixture.store, '--objects', nowhere]);
    assert.equal(code, 1);
    assert.match(stdout, /it is missing/);
    assert.throws(() => statSync(nowhere), { code: 'ENOENT' });
    const listed = await host.run(['backups', nowhere]);
    assert.deepEqual([listed.code, listed.stderr.includes('no such directory')], [1, true]);
    assert.throws(() => statSync(nowhere), { code: 'ENOENT' });
    fixture.remove();
  });

  test('a stream that there is none of is answered with how to find those there are', async () => {
    const fixture = await storeWith({ orders: ['a'] });
    for (const args of [
      ['read', fixture.store, 'nope'],
      ['info', fixture.store, 'nope'],
      ['trim', fixture.store, 'nope', '1'],
      ['offsets', fixture.store, 'nope'],
    ]) {
      const { code, stderr } = await host.run(args);
      assert.deepEqual([code, stderr.includes('there is no stream "nope": "millrace ls"')], [1, true], stderr);
    }
    fixture.remove();
  });

  test('with --json the details of an error are escaped too, and say the same', async () => {
    const { stderr } = await runCli(['read', '/no\u009b\u202estore', 's', '--json']);
    assert.match(stderr, /^[ -~]+\n$/);
    assert.match(JSON.stringify(JSON.parse(stderr)), /"directory":"[^"]*no\u009b\u202estore"/);
  });

  test('with --json errors are objects, those of usage too', async () => {
    const { code, stderr } = await runCli(['read', 'x', 's', '--limit', '-1', '--json']);
    const { error } = JSON.parse(stderr) as { error: Record<string, unknown> };
    assert.equal(code, 2);
    assert.deepEqual(
      { ...error, message: typeof error['message'] },
      { code: 'ERR_MILLRACE_INVALID_ARGUMENT', kind: 'invalid', retryable: false, message: 'string', details: {} },
    );
  });

  for (const args of [['read', 's'], ['info', 's'], ['ls'], ['verify'], ['compact']]) {
    const [command = '', ...rest] = args;
    test(`${command} of a directory without a store fails and makes none`, async () => {
      const fixture = await storeWith({});
      const missing = join(fixture.path, 'missing');
      const { code, stdout, stderr } = await runCli([command, missing, ...rest]);
      assert.deepEqual({ code, stdout }, { code: 1, stdout: '' });
      assert.match(stderr, /^millrace: ERR_MILLRACE_STORE_NOT_FOUND: [^\n]+\n$/);
      assert.throws(() => readFileSync(missing), { code: 'ENOENT' });
      fixture.remove();
    });
  }

  test('a file where the store should be fails with a coded error', async () => {
    const { code, stderr } = await runCli(['ls', MANIFEST]);
    assert.equal(code, 1);
    assert.match(stderr, /^millrace: ERR_MILLRACE_DIRECTORY_UNUSABLE: [^\n]+\n$/);
    for (const args of [
      ['ingest', MANIFEST, 's'],
      ['trim', MANIFEST, 's', '1'],
    ]) {
      const store = await runCli(args);
      assert.equal(store.code, 1);
      assert.match(store.stderr, /^millrace: ERR_MILLRACE_DIRECTORY_UNUSABLE: [^\n]+ cannot hold a store[^\n]+\n$/);
    }
    for (const args of [
      ['backups', MANIFEST],
      ['restore', MANIFEST, 'nowhere'],
    ]) {
      const target = await runCli(args);
      assert.equal(target.code, 1);
      assert.match(target.stderr, /^millrace: ERR_MILLRACE_DIRECTORY_UNUSABLE: [^\n]+ must be a directory[^\n]+\n$/);
    }
  });
});
