import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, before, test } from 'node:test';
import { CliHost, finished, MAIN, runCli, succeed } from '../cli-process.ts';
import { proxiedStream, startCommand } from '../remote/remote-fixture.ts';
import { startWriter, type StoreFixture, storeWith, withStore } from '../store-fixture.ts';
import { AWKWARD } from './awkward-records.ts';

const NOON = Date.UTC(2026, 0, 31, 12);
const MINUTES = [0, 1, 2, 3].map((minute) => ({ value: '{"a": 1.10}', timestamp: NOON + minute * 60_000 }));
const STREAMS = { s: AWKWARD, 'o-b': MINUTES, 'o-a': MINUTES.slice(0, 1), 'o-c': [] };

let fixture: StoreFixture;
const host = new CliHost();
before(async () => {
  fixture = await storeWith(STREAMS);
});
after(() => {
  host.end();
  fixture.remove();
});

/** The only file of a new directory. */
function oldFile(): string {
  const file = join(mkdtempSync(join(fixture.path, 'out-')), 'file');
  writeFileSync(file, 'old', { mode: 0o600 });
  return file;
}

function assertUntouched(file: string): void {
  assert.deepEqual([readdirSync(dirname(file)), readFileSync(file, 'utf8')], [['file'], 'old']);
}

async function places(...args: readonly string[]): Promise<string> {
  const lines = (await host.succeed(['export', ...args])).split('\n').slice(0, -1);
  return lines
    .map((line) =>
      Object.values(JSON.parse(line) as object)
        .slice(0, 2)
        .join(''),
    )
    .join(' ');
}

test('a line has every column, and JSON as it was written', async () => {
  assert.equal(
    await succeed(['export', fixture.store, 'o-a']),
    `{"stream":"o-a","offset":0,"time":"2026-01-31T12:00:00.000Z","timestamp":${NOON},"key":null,"key_base64":null,` +
      '"value":{"a": 1.10},"value_text":null,"value_base64":null,"headers":[]}\n',
  );
});

test('a directory and a URL give the same files, prefixes and ranges', async (t) => {
  const { site, url } = await proxiedStream(t);
  for (const [name, records] of Object.entries(STREAMS)) await (await site.store.stream(name)).appendMany(records);
  const files: Buffer[] = [];
  for (const store of [fixture.store, url]) {
    assert.equal(await places(store, '--prefix=o-'), 'o-a0 o-b0 o-b1 o-b2 o-b3');
    assert.equal(await places(store, '--prefix=o-', '--from=2', '--to=3'), 'o-b2');
    assert.equal(await places(store, '--prefix=o-', '--from=last'), 'o-a0 o-b3');
    assert.equal(await places(store, '--prefix=o-', '--until=2026-01-31T12:01:00Z'), 'o-a0 o-b0');
    assert.equal(await places(store, 'o-b', '--from=@2026-01-31T12:01:00Z', '--to=3'), 'o-b1 o-b2');
    const file = oldFile();
    await host.succeed(['export', store, '--prefix=', '--format=parquet', '-o', file]);
    files.push(readFileSync(file));
  }
  assert.deepEqual(files[0], files[1]);
  await (await site.store.stream('o-b')).trim(3);
  assert.equal(await places(url, '--prefix=o-', '--from=0'), 'o-a0 o-b3');
  assert.equal(await places(url, '--prefix=o-', '--from=0', '--to=2'), 'o-a0');
});

test('a file is replaced through a link, and stays private', async () => {
  const file = oldFile();
  const output = `${file}.parquet`;
  symlinkSync(file, output);
  const summary: unknown = JSON.parse(await host.succeed(['export', fixture.store, 'o-b', '-o', output, '--json']));
  const { size, mode } = statSync(file);
  assert.deepEqual(summary, { output, format: 'parquet', streams: 1, records: 4, bytes: size });
  assert.equal(mode & 0o777, 0o600);
});

test('mistakes are named, and change no file', async () => {
  const file = oldFile();
  const own = readdirSync(fixture.store, { withFileTypes: true }).find((entry) => entry.isFile())?.name ?? '';
  for (const [code, message, ...args] of [
    [2, /either a stream or --prefix/],
    [2, /either a stream or --prefix/, 's', '--prefix=s'],
    [2, /ndjson, parquet/, 's', '--format=csv'],
    [2, /regular file/, 's', '-o', fixture.path],
    [2, /inside the store/, 's', '-o', join(fixture.store, own)],
    [1, /WRITE_FAILED: cannot write .*ENOENT/, 's', '-o', `${file}-missing/file`],
    [1, /WRITE_FAILED: cannot write .*ENOTDIR/, 's', '-o', `${file}/file`],
    [1, /STREAM_NOT_FOUND/, 'missing', '-o', file],
    [0, /warning: no stream's name starts with "x"/, '--prefix=x'],
  ] as const) {
    const result = await host.run(['export', fixture.store, ...args]);
    assert.match(result.stderr, message);
    assert.equal(result.code, code);
  }
  assertUntouched(file);
});

for (const [when, stream, blocks] of [
  ['half way', 's', 8],
  ['at the last part', 'o-b', 0],
] as const) {
  test(`a write that fails ${when} leaves the old file`, async () => {
    const file = oldFile();
    const command = [process.execPath, MAIN, 'export', fixture.store, stream, '-o', file];
    const { stderr } = await finished(spawn('bash', ['-c', `ulimit -f ${blocks}; exec "$@"`, '-', ...command]));
    assert.match(stderr, /WRITE_FAILED: cannot write .*EFBIG/);
    assertUntouched(file);
  });
}

for (const [signal, code] of [
  ['SIGINT', 130],
  ['SIGTERM', 143],
  ['SIGHUP', 129],
] as const) {
  test(`${signal} leaves the old file, even while the server is silent`, async (t) => {
    const { proxy, url } = await proxiedStream(t);
    const file = oldFile();
    const child = startCommand(t, 'export', url, 's', '-o', file);
    let files = 0;
    proxy.plan(() => {
      files = readdirSync(dirname(file)).length;
      child.kill(signal);
      return { kind: 'silence' };
    });
    assert.deepEqual([(await finished(child)).code, files], [code, 2]);
    assertUntouched(file);
  });
}

test('records that are not flushed are exported too', async (t) => {
  const dir = join(fixture.path, 'running');
  const writer = await startWriter(dir, 'busy', 2, 3);
  t.after(() => writer.kill());
  const { stdout, stderr } = await runCli(['export', dir, '--prefix=b']);
  assert.deepEqual([stdout.trimEnd().split('\n').length, stderr], [5, '']);
});

test('a stream may be larger than the heap', async () => {
  const dir = join(fixture.path, 'large');
  const records = Array.from({ length: 10 }, () => JSON.stringify(randomBytes(50).toString('hex').repeat(500)));
  await withStore({ dir }, async (store) => {
    const stream = await store.stream('s');
    for (let round = 0; round < 250; round += 1) await stream.appendMany(records);
  });
  for (const format of ['ndjson', 'parquet']) {
    const args = ['--max-old-space-size=64', MAIN, 'export', dir, 's', '--format', format, '-o', oldFile()];
    assert.match((await finished(spawn(process.execPath, args))).stdout, /^exported 2,500 records of 1 stream/);
  }
});
