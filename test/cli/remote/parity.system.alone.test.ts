/** One script of commands, against a directory and against the server of its twin: users see no difference. */
import assert from 'node:assert/strict';
import { cpSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import { open, type RecordInput, type Store } from '../../../src/index.ts';
import { serve, type StoreServer } from '../../../src/server.ts';
import { CliHost, type CliResult, startCli } from '../cli-process.ts';
import { SMALL_WAL, type StoreFixture, storeWith } from '../store-fixture.ts';

const TOKEN = 'a-token-of-enough-length';
const PREFIX = '/behind/a%20proxy';
const ODD_NAME = '%2e ü?#&+..';
const ODD_CONSUMERS = ['.', '..', '../../mixed', '%', 'a=b', 'é🙂', '__proto__'];
const MIXED: readonly RecordInput[] = [
  { value: 'text', key: 'k', timestamp: -5_000 },
  { value: Buffer.of(0xff, 0, 10, 0xfe), key: Buffer.of(0x80), timestamp: 5_000 },
  { value: null, key: 'k', timestamp: 1_700_000_000_000 },
  { value: '\uFEFFtwo\r\nlines\u2028é', timestamp: 1_700_000_001_000 },
  { value: '', timestamp: 1_700_000_002_000 },
];

process.env['MILLRACE_TOKEN'] = TOKEN;
const host = new CliHost();
let fixture: StoreFixture;
let twin: Store;
let server: StoreServer;
let url: string;

/** Serves the store under a prefix, and resolves dots in paths as common proxies do. */
const proxy = createServer((incoming, outgoing) => {
  const { pathname, search } = new URL((incoming.url ?? '').replaceAll('%2F', '/'), server.url);
  const path = pathname.startsWith(PREFIX) ? pathname.slice(PREFIX.length) + search : '/nowhere';
  const { method, headers } = incoming;
  incoming.pipe(
    request(server.url, { method, path, headers, agent: false }, (answer) => {
      answer.pipe(outgoing.writeHead(answer.statusCode ?? 502, answer.headers));
    }),
  );
});

before(async () => {
  const many = Object.fromEntries(Array.from({ length: 205 }, (_, index) => [`many-${index}`, []]));
  const long = Array.from({ length: 30_000 }, (_, index) => `record ${index}`);
  fixture = await storeWith({ ...many, mixed: MIXED, [ODD_NAME]: ['odd'], long, empty: [] });
  const dir = join(fixture.path, 'twin');
  cpSync(fixture.store, dir, { recursive: true });
  twin = await open({ dir, wal: SMALL_WAL });
  server = await serve(twin, { port: 0, token: TOKEN });
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}${PREFIX}/`;
});

after(async () => {
  host.end();
  proxy.close();
  await server.close();
  await twin.close();
  fixture.remove();
});

/** Runs the command on both, and returns what they agree on. */
async function both([command = '', ...args]: readonly string[], input?: string | Buffer): Promise<CliResult> {
  const run = async (store: string): Promise<CliResult> => {
    const all = [command, store, ...args];
    const result = await host.run(all, input);
    return { ...result, stdout: result.stdout.replace(store, '<store>') };
  };
  const [local, remote] = await Promise.all([run(fixture.store), run(url)]);
  assert.deepEqual(remote, local, [command, ...args].join(' '));
  return local;
}

async function script(code: number, ...commands: readonly (readonly string[])[]): Promise<void> {
  for (const args of commands) {
    const result = await both(args);
    assert.equal(result.code, code, `${args.join(' ')}: ${result.stderr}`);
  }
}

test('ls and info', async () => {
  await script(
    0,
    ['ls'],
    ['ls', '--json'],
    ['ls', '--prefix', 'many-', '--limit', '200'],
    ['ls', '--prefix', 'many-', '--limit', '205', '--json'],
    ['ls', '--after', ODD_NAME, '--limit', '1', '--json'],
    ['ls', '--prefix', '%2e ü?#&+'],
    ['ls', '--prefix', 'none'],
    ['info', 'mixed'],
    ['info', 'empty', '--json'],
    ['info', ODD_NAME, '--json'],
  );
});

test('read', async () => {
  const places = ['first', 'last', 'next', '2', '5', '@1700000000500', '@1970-01-01', '@1969-01-01', '@2999-01-01'];
  await script(
    0,
    ...places.map((from) => ['read', 'mixed', '--json', '--from', from]),
    ['read', 'long'],
    ['read', 'long', '--from', '29000', '--limit', '1001', '--json'],
    ['read', 'long', '--limit', '0'],
    ['read', 'long', '--follow', '--limit', '20000'],
    ['read', 'long', '--follow', '--limit', '0'],
    ['read', 'mixed', '--follow', '--from', 'last', '--limit', '1', '--json'],
    ['read', 'empty', '--from', 'last'],
    ['read', ODD_NAME],
  );
});

test('read --to', async () => {
  const offsets = async (args: string): Promise<number[]> => {
    const { code, stdout, stderr } = await both(['read', ...args.split(' '), '--json']);
    assert.deepEqual([code, stderr], [0, '']);
    return Array.from(stdout.matchAll(/^\{"offset":(\d+)/gm), ([, offset]) => Number(offset));
  };
  assert.deepEqual(await offsets('mixed --from 1 --to 3'), [1, 2]);
  assert.deepEqual(await offsets('mixed --to 1'), [0]);
  assert.deepEqual(await offsets('mixed --to 3 --follow'), [0, 1, 2]);
  assert.deepEqual(await offsets('mixed --from 3 --to 5 --follow'), [3, 4]);
  assert.deepEqual(await offsets('mixed --to 2 --reverse'), [4, 3]);
  assert.equal((await offsets('long --to 29000')).length, 29_000);
  for (const to of ['last', '@1700000000000', '1.5']) assert.equal((await both(['read', 'mixed', '--to', to])).code, 2);
});

test('read --reverse', async () => {
  const offsets = async (...args: readonly string[]): Promise<number[]> => {
    const { code, stdout, stderr } = await both(['read', ...args, '--reverse', '--json']);
    assert.equal(code, 0, stderr);
    return stdout.match(/(?<=^\{"offset":)\d+/gm)?.map(Number) ?? [];
  };
  for (const from of ['last', 'next', '5', '@2999-01-01']) {
    assert.deepEqual(await offsets('mixed', '--from', from), [4, 3, 2, 1, 0], from);
  }
  assert.deepEqual(await offsets('mixed', '--limit', '2'), [4, 3]);
  assert.deepEqual(await offsets('mixed', '--from', '2'), [2, 1, 0]);
  assert.deepEqual(await offsets('mixed', '--from', '@1700000001000', '--limit', '2'), [3, 2]);
  assert.deepEqual(await offsets('mixed', '--from', 'first'), [0]);
  assert.deepEqual(await offsets('mixed', '--from', '@1969-01-01'), []);
  assert.deepEqual(await offsets('mixed', '--limit', '0'), []);
  assert.deepEqual(await offsets('empty'), []);
  const [forwards, backwards] = [await both(['read', 'long']), await both(['read', 'long', '--reverse'])];
  assert.deepEqual(backwards.stdout.trim().split('\n').reverse(), forwards.stdout.trim().split('\n'));
});

test('binary values and tombstones are printed byte for byte', async () => {
  const [local, remote] = await Promise.all(
    [fixture.store, url].map((store) => buffer(startCli('read', store, 'mixed').stdout)),
  );
  assert.deepEqual(remote, local);
  assert.ok(remote?.includes(Buffer.of(0xff, 0, 10, 0xfe, 10, 10)));
});

test('offsets', async () => {
  const sets = ODD_CONSUMERS.flatMap((name, index) => ['--set', `${name}=${index}`]);
  const { stdout } = await both(['offsets', 'long', ...sets, '--json']);
  assert.equal((JSON.parse(stdout) as { consumers: unknown[] }).consumers.length, ODD_CONSUMERS.length);
  await script(0, ['offsets', 'long']);
  const deleted = await both(['offsets', 'long', ...ODD_CONSUMERS.flatMap((name) => ['--delete', name])]);
  assert.match(deleted.stdout, /^no consumers\n$/);
});

test('repeated --set and --delete all apply, or none does', async () => {
  const offsets = async (...args: readonly string[]): Promise<string[]> => {
    const { stdout } = await both(['offsets', 'mixed', '--json', ...args]);
    const { consumers } = JSON.parse(stdout) as { consumers: { reference: string; offset: number }[] };
    return consumers.map(({ reference, offset }) => `${reference}=${offset}`);
  };
  assert.deepEqual(await offsets('--set', 'a=3', '--set', 'b=2', '--set', 'a=3', '--set', 'c=0'), [
    'a=3',
    'b=2',
    'c=0',
  ]);
  await script(
    1,
    ['offsets', 'mixed', '--set', 'a=0', '--delete', 'b', '--set', 'c=5'],
    ['offsets', 'mixed', '--set', 'a=0', '--delete', 'b', '--delete', 'nobody'],
  );
  for (const other of ['--set=a=1', '--delete=a'])
    assert.equal((await both(['offsets', 'mixed', '--set=a=0', other])).code, 2, other);
  assert.deepEqual(await offsets(), ['a=3', 'b=2', 'c=0']);
  const rest = await offsets('--delete', 'a', '--delete', 'a', '--delete', 'b');
  assert.deepEqual(rest, ['c=0']);
});

test('trim and configure', async () => {
  await script(
    0,
    ['offsets', 'long', '--set', 'overtaken=3'],
    ['trim', 'long', '10'],
    ['trim', 'long', '15', '--no-wait'],
    ['trim', 'long', '20', '--json'],
    ['offsets', 'long', '--delete', 'overtaken'],
    ['configure', 'long', '--max-bytes', '10GiB', '--deletion-deadline', '24h'],
    ['configure', 'long', '--max-age', '7d', '--cleanup', 'compact', '--json'],
    ['configure', 'long', '--max-bytes', 'none', '--deletion-deadline', 'none', '--compression', 'none'],
  );
  await script(1, ['offsets', 'long', '--delete', 'overtaken'], ['offsets', 'long', '--set', 'overtaken=18']);
  assert.equal((await both(['read', 'long', '--reverse', '--from', '3'])).stdout, '');
  const oldest = await both(['read', 'long', '--reverse', '--from', '21']);
  assert.deepEqual(oldest, { code: 0, stdout: 'record 21\nrecord 20\n', stderr: '' });
});

test('metadata is replaced whole, survives other settings, and cannot steer a terminal', async () => {
  const metadata = async (): Promise<unknown> => {
    const { stdout } = await both(['info', 'empty', '--json']);
    return (JSON.parse(stdout) as { metadata: unknown }).metadata;
  };
  const odd = { 'a\nb': ['\u001b[2J\u009b\u202e', 0.1, null] };
  await script(0, ['configure', 'empty', '--metadata', '{"owner":"billing"}']);
  const shown = /^metadata +\{"a\\nb":\["\\u001b\[2J\\u009b\\u202e",0\.1,null\]\}$/m;
  assert.match((await both(['configure', 'empty', '--metadata', JSON.stringify(odd)])).stdout, shown);
  assert.match((await both(['info', 'empty'])).stdout, shown);
  for (const args of [
    ['info', 'empty'],
    ['ls', '--prefix', 'empty'],
    ['configure', 'empty', '--compression', 'lz4'],
  ]) {
    assert.match((await both([...args, '--json'])).stdout, /u009b\\u202e/);
  }
  assert.deepEqual(await metadata(), odd);
  await script(0, ['configure', 'empty', '--metadata', 'none']);
  assert.deepEqual(await metadata(), {});
  assert.doesNotMatch((await both(['info', 'empty'])).stdout, /metadata/);
});

test('errors', async () => {
  await script(
    1,
    ['read', 'nope'],
    ['read', 'nope', '--follow'],
    ['info', 'nope', '--json'],
    ['offsets', 'nope'],
    ['trim', 'nope', '1'],
    ['configure', 'nope', '--max-age', '7d'],
    ['read', 'long', '--from', '3', '--json'],
    ['read', 'long', '--from', '30001', '--reverse'],
    ['read', 'long', '--from', '30001', '--follow'],
    ['trim', 'long', '30001'],
  );
  await script(2, ['configure', 'long', '--yes'], ['read', 'a/b'], ['info', '..']);
});

test('ingest', async () => {
  const lines = Buffer.concat([Buffer.of(0x61, 0xff, 10), Buffer.from('\uFEFFmark\r\n\n{"value":1}\nlast')]);
  assert.equal((await both(['ingest', 'new', '--max-age', '7d', '--json'], lines)).code, 0);
  assert.equal((await both(['ingest', 'new', '--crlf', '--max-bytes', '1GB'], 'a\r\nb\nc\r\n')).code, 0);
  const keyed = await both(['ingest', 'new', '--key-field', 'id'], '{"id":"é"}\n{"id":2}\n{"no":3}\n{"id":4}\n');
  assert.match(keyed.stdout + keyed.stderr, /^2 records .* offsets 8 to 9\n.*line 3/);
  assert.equal((await both(['ingest', 'nothing'], '')).code, 0);
  await script(0, ['read', 'new'], ['read', 'nothing'], ['configure', 'new', '--cleanup', 'delete']);
  assert.equal((await (await twin.stream('new')).get(8))?.key?.toString(), 'é');
});

test('ingest takes keys and timestamps from nested fields, and warns of records that have expired', async () => {
  const fields = ['--key-field', 'm.id', '--timestamp-field', 'm.at', '--timestamp-unit', 's'];
  const input = '{"m":{"id":"a","at":1700000000.5}}\n{"m":{"id":"b","at":"1969-12-31T23:59:59Z"}}\n';
  const notes = async (name: string, ...flags: string[]): Promise<string> => {
    const { code, stderr } = await both(['ingest', name, ...fields, ...flags], input);
    assert.equal(code, 0);
    return stderr;
  };
  assert.equal(await notes('timed'), '');
  const { stdout } = await both(['read', 'timed', '--json']);
  assert.match(stdout, /"timestamp":1700000000500,"key":"a".*\n.*"timestamp":-1000,"key":"b"/);
  const expired = /^.*line 1: timestamp 2023-11-14T22:13:20.500Z is older than .*\n$/;
  assert.match(await notes('aged', '--max-age', '7d'), expired);
  assert.match(await notes('aged', '--expected-offset', '2'), expired);
  assert.match(await notes('aged', '--max-age', 'none'), expired);
  await script(
    2,
    ['ingest', 'timed', '--timestamp-unit', 's'],
    ['ingest', 'timed', '--timestamp-field', 't', '--format', 'records'],
  );
});

test('headers survive read | ingest, and --header adds more', async () => {
  const headers = [
    ['é🙂"', 'ü'],
    ['bytes', { base64: '/wA=' }],
    ['twice', null],
    ['twice', ''],
  ];
  const lines = [
    { offset: 0, timestamp: 1, key: null, value: 'a', headers },
    { offset: 1, timestamp: 2, key: 'k', value: null },
  ].map((record) => `${JSON.stringify(record)}\n`);
  await both(['ingest', 'headed', '--format', 'records'], lines.join(''));
  assert.equal((await both(['read', 'headed', '--json'])).stdout, lines.join(''));
  const flags = ['query=a=b', 'flag', 'empty='].flatMap((header) => ['--header', header]);
  await both(['ingest', 'headed', ...flags], 'b\n');
  await both(['ingest', 'headed', '--format', 'records', '--header', 'copy=1', '--expected-offset', '3'], lines[0]);
  // Not compared whole: each store gave the plain line a timestamp of its own.
  for (const store of [fixture.store, url]) {
    const added = await host.succeed(['read', store, 'headed', '--from', '2', '--json']);
    assert.deepEqual(added.match(/(?<="headers":).*(?=\}$)/gm), [
      '[["query","a=b"],["flag",null],["empty",""]]',
      JSON.stringify([...headers, ['copy', '1']]),
    ]);
  }
  assert.equal((await both(['read', 'headed'])).stdout, 'a\n\nb\na\n');
});

test('ingest --expected-offset stores all of the input and the settings, or nothing', async () => {
  const ingest = (offset: number, input: string, ...args: readonly string[]): Promise<CliResult> =>
    both(['ingest', 'account', '--expected-offset', String(offset), ...args], input);
  assert.match((await ingest(1, 'a\n')).stderr, /STREAM_NOT_FOUND/);
  const first = await ingest(0, 'a\nb\n', '--metadata', '{"by":"winner"}');
  assert.deepEqual(first, { code: 0, stdout: '2 records (2 B) kept in account: offsets 0 to 1\n', stderr: '' });
  const lost = await ingest(0, 'c\n', '--metadata', '{"by":"loser"}');
  assert.deepEqual([lost.code, lost.stdout], [3, '0 records (0 B) kept in account: the next offset is 2\n']);
  assert.match(lost.stderr, /OFFSET_CONFLICT: .*offset 0, but the next offset is 2; nothing was stored\n$/);
  assert.match((await ingest(3, '', '--json')).stderr, /"details":\{"stream":"account","expected":3,"actual":2\}/);
  assert.equal((await ingest(2, '')).code, 0);
  const bad = await ingest(2, '{"id":1}\nbad\n', '--key-field', 'id');
  assert.match(`${bad.code} ${bad.stdout}${bad.stderr}`, /^1 0 records .*\n.*line 2/);
  assert.equal((await both(['read', 'account'])).stdout, 'a\nb\n');
  assert.match((await both(['configure', 'account', '--cleanup', 'delete'])).stdout, /"winner"/);
});

test('batch commits records and offsets together, or neither', async () => {
  const batch = (expectedOffset: number, offset: number, ...args: readonly string[]): Promise<CliResult> => {
    const appends = [
      { stream: 'many-0', records: [{ value: 'debit' }] },
      { stream: 'many-1', expectedOffset, records: [{ value: 'credit' }, { value: 'fee' }] },
    ];
    const body = { appends, offsets: [{ stream: 'many-1', consumer: 'c', offset }] };
    return both(['batch', ...args], JSON.stringify(body, null, 2));
  };
  assert.deepEqual(await batch(0, 0), { code: 0, stdout: 'batch committed; first offsets: 0, 0\n', stderr: '' });
  const lost = await batch(0, 1);
  assert.match(`${lost.code} ${lost.stdout}${lost.stderr}`, /^3 millrace: .*many-1: .*next offset is 2/);
  assert.match((await both(['offsets', 'many-1'])).stdout, /^c +0 +1$/m);
  assert.equal((await batch(2, 3, '--json')).stdout, '{"firstOffsets":[1,2]}\n');
  assert.equal((await both(['read', 'many-0'])).stdout, 'debit\ndebit\n');
  assert.match((await both(['batch'], '{"appends":[')).stderr, /INVALID_ARGUMENT/);
  const missing = await both(['batch'], '{"appends":[{"stream":"nope","records":[]}]}');
  assert.match(missing.stderr, /STREAM_NOT_FOUND/);
});

test('the lock error says what the refused command can do', async () => {
  const locked = join(fixture.path, 'twin');
  const offsets = await host.run(['offsets', locked, 'mixed', '--set', 'a=0']);
  assert.match(offsets.stderr, /ERR_MILLRACE_LOCKED: .*URL of its server.*serve from 'millrace\/server'/);
  const recover = await host.run(['recover', locked]);
  assert.match(recover.stderr, /ERR_MILLRACE_LOCKED: .*exclusive access, so stop that process.*--lock-timeout\n$/);
});

test('what does not go with a URL is a usage error that repeats no secret', async () => {
  for (const [args, message] of [
    [['read', url, 'mixed', '--objects', 'elsewhere'], /--objects must not be used with a URL/],
    [['ls', url.replace('//', '//user:secret@')], /must not contain credentials.*MILLRACE_TOKEN/],
    [['ls', `${url}?token=secret`], /must not contain credentials, a query/],
    [['ls', 'http://user:secret@'], /URL must be valid/],
    [['verify', url], /only ingest, batch, read/],
  ] as const) {
    const { code, stderr } = await host.run(args);
    assert.equal(code, 2);
    assert.match(stderr, message);
    assert.doesNotMatch(stderr, /secret/);
  }
});
