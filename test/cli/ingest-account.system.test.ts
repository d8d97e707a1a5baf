/** Imports with bad lines: whoever follows the messages ends up with every line exactly once. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { closeSync, existsSync, linkSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test, type TestContext } from 'node:test';
import { gzipSync } from 'node:zlib';
import { served } from '../server/server-fixture.ts';
import { atEnd } from '../support/at-end.ts';
import { CliHost, type CliResult, finished, MAIN, startCli } from './cli-process.ts';
import { storeWith } from './store-fixture.ts';

const host = new CliHost();
after(() => host.end());

const TIMED = ['--timestamp-field', 't'];
const good = (day: number): string => `{"t":"2026-01-0${day}"}\n`;

interface Site {
  readonly store: string;
  readonly file: string;
  readonly ingest: (input: string | Buffer, ...args: string[]) => Promise<CliResult>;
  readonly read: (...args: string[]) => Promise<string>;
}

async function site(t: TestContext, kind = 'server'): Promise<Site> {
  const fixture = await storeWith({});
  atEnd(t, () => fixture.remove());
  const store = kind === 'server' ? (await served(t, {}, { maxRecordBytes: 2_048 })).server.url : fixture.store;
  return {
    store,
    file: join(fixture.path, 'rejects'),
    ingest: (input, ...args) => host.run(['ingest', store, 's', ...args], input),
    read: (...args) => host.succeed(['read', store, 's', ...args]),
  };
}

function adviceOf({ code, stderr }: CliResult, stored: string): string[] {
  assert.equal(code, 1, stderr);
  const advice = new RegExp(`; ${stored} stored: to resume, .*(--from-line) (\\d+)\\n$`).exec(stderr);
  assert.ok(advice, stderr);
  return advice.slice(1);
}

for (const kind of ['directory', 'server']) {
  test(`${kind}: several files with blank lines are resumed twice`, async (t) => {
    const { ingest, read, file } = await site(t, kind);
    const input = (line: string): Buffer =>
      Buffer.concat([`\n${good(1)}\n`, `${good(2)}${line}\noops\n${good(4)}`].map((text) => gzipSync(text)));
    const first = adviceOf(await ingest(input('{}\n'), ...TIMED), '2 lines were');
    const second = adviceOf(await ingest(input(good(3)), ...TIMED, ...first), '1 line was');
    const { code, stdout } = await ingest(input(good(3)), ...TIMED, ...second, '--rejects', file);
    assert.match(stdout, /^1 record .*; 1 rejected line set aside in /);
    assert.deepEqual([code, await read(), readFileSync(file, 'utf8')], [0, [1, 2, 3, 4].map(good).join(''), 'oops\n']);
  });

  test(`${kind}: CSV with cells of several lines is resumed, and its rejects are mended and ingested`, async (t) => {
    const { ingest, read, file } = await site(t, kind);
    const args = ['--csv', '--header-line', '2', '--key-field', 'k', ...TIMED, '--timestamp-unit', 's'];
    const [head, bad] = ['Title\r\nk;t\r\n', '"c\r\nd";soon\r\n'];
    const input = Buffer.from(`\uFEFF${head}"a\nb";1700000001\r\n\r\n${bad}007;1700000002`, 'utf16le');
    await ingest(input, ...args, ...adviceOf(await ingest(input, ...args), '1 row was'), '--rejects', file);
    assert.equal(readFileSync(file, 'utf8'), head + bad);
    await ingest(head + bad.replace('soon', '1700000003'), ...args);
    assert.match((await ingest('x,y\n1,2\n', '--csv', '--rejects', file)).stderr, /does not begin with the header/);
    await ingest(`${head}e;\r\n`, ...args, '--rejects', file);
    assert.equal(readFileSync(file, 'utf8'), `${head}${bad}e;\r\n`);
    const expected = ['a\nb', '007', 'c\r\nd'].map((key, offset) => {
      const seconds = 1_700_000_001 + offset;
      return { offset, timestamp: seconds * 1_000, key, value: JSON.stringify({ k: key, t: String(seconds) }) };
    });
    assert.deepEqual(JSON.parse(`[${(await read('--json')).trim().replaceAll('\n', ',')}]`), expected);
  });

  test(`${kind}: unparsed lines are skipped across chunks`, async (t) => {
    const { ingest, read } = await site(t, kind);
    await ingest(`${'skipped\n'.repeat(20_000)}a\n\nb`, '--from-line', '20001');
    assert.match((await ingest('a\n', '--from-line', '5')).stderr, /ends at line 1/);
    assert.equal(await read(), 'a\n\nb\n');
  });
}

test('a row that holds the names of the columns is stored once the user says that it is data', async (t) => {
  const { ingest, read } = await site(t);
  const input = 'a,b\n1,2\nb,a\na,b\n';
  const stopped = await ingest(input, '--csv');
  assert.match(stopped.stdout, /^2 columns: "a, b"$/m);
  assert.match(stopped.stderr, /if it is data, add --single-header/);
  const resume = ['--csv', ...adviceOf(stopped, '1 row was')];
  assert.equal((await ingest(input, ...resume)).code, 1);
  await ingest(input, ...resume, '--single-header');
  assert.equal(await read(), '{"a":"1","b":"2"}\n{"a":"b","b":"a"}\n{"a":"a","b":"b"}\n');
});

test('CSV that is read as JSON names the flag that is missing', async (t) => {
  const { ingest } = await site(t);
  assert.match((await ingest('id,t\na,2026-01-01\n', ...TIMED)).stderr, /line 1: .*add --csv/);
});

test('a live input goes on in a new stream when its own was deleted as empty', async (t) => {
  const { store, server } = await served(t);
  const retention = { maxAge: 3_600_000, deleteWhenEmpty: true };
  const first = await store.stream('s', { ifNew: { retention, compression: 'none', metadata: { a: 1 } } });
  const child = startCli('ingest', server.url, 's', '--json');
  atEnd(t, () => void child.kill());
  child.stdin.write('early\n');
  await first.read({ follow: true, limit: 1 }).next();
  await store.deleteStream('s');
  const later = Array.from({ length: 50_000 }, (_, index) => `${index}\n`).join('');
  child.stdin.end(later);
  const { stdout, stderr } = await finished(child);
  assert.match(stdout, /"records":50001,.*"firstOffset":0,"nextOffset":50000,"complete":true/, stderr);
  assert.equal(await host.succeed(['read', server.url, 's']), later);
  assert.deepEqual((await store.stream('s')).config, first.config);
});

test('rejects keep their bytes behind earlier ones, and a refused rerun adds none', async (t) => {
  const { ingest, read, file } = await site(t);
  writeFileSync(file, 'earlier');
  const input = Buffer.from(`\xff\0 \r\n${good(1)}last\r`, 'latin1');
  const args = [...TIMED, '--crlf', '--rejects', file, '--json', '--expected-offset', '0'];
  assert.match((await ingest(input, ...args)).stdout, /"records":1,"rejected":2,.*"complete":true/);
  assert.equal((await ingest(input, ...args)).code, 3);
  assert.deepEqual([await read(), readFileSync(file, 'latin1')], [good(1), 'earlier\n\xff\0 \r\nlast\r\n']);
});

test('after a line that only the server refuses, neither records nor rejects are doubled', async (t) => {
  const { ingest, read, file } = await site(t);
  const input = (padding: number): string => `x\n\n${good(1)}${' '.repeat(padding)}${good(2)}y\n${good(3)}`;
  const args = [...TIMED, '--rejects', file];
  await ingest(input(0), ...args, ...adviceOf(await ingest(input(3_000), ...args), '1 line was'));
  assert.deepEqual([await read(), readFileSync(file, 'utf8')], [[1, 2, 3].map(good).join(''), 'x\ny\n']);
});

test(
  'a reject that cannot be written ends the input',
  { skip: !existsSync('/dev/full') && 'needs /dev/full' },
  async (t) => {
    const { ingest } = await site(t);
    const result = await ingest(`${good(1)}x\n${good(2)}`, ...TIMED, '--rejects', '/dev/full');
    assert.deepEqual(adviceOf(result, '1 line was'), ['--from-line', '2']);
  },
);

test('rejects go neither into the input nor into a file of the store', async (t) => {
  const { ingest, store, file } = await site(t, 'directory');
  const link = join(store, 'link');
  const earlier = 'x\n'.repeat(10_000);
  writeFileSync(file, earlier);
  assert.match((await ingest(earlier, ...TIMED, '--rejects', file)).stderr, /seems to come from/);
  assert.match((await ingest(good(1), '--rejects', join(file, 'below'))).stderr, /WRITE_FAILED/);
  linkSync(file, link);
  assert.match((await ingest('y\n', ...TIMED, '--rejects', link)).stderr, /inside the store/);
  const input = openSync(link, 'r');
  atEnd(t, () => closeSync(input));
  const args = [MAIN, 'ingest', store, 's', ...TIMED, '--rejects', file];
  assert.match(String(spawnSync(process.execPath, args, { stdio: [input] }).stderr), /must not be the input/);
  assert.equal(readFileSync(file, 'utf8'), earlier);
});

test('a program whose greeting was set aside yesterday is not taken for the file of rejects', async (t) => {
  const { ingest, file } = await site(t, 'directory');
  for (const day of [1, 2]) assert.equal((await ingest('starting\n', ...TIMED, '--rejects', file)).code, 0, `${day}`);
  assert.equal(readFileSync(file, 'utf8'), 'starting\nstarting\n');
});

test('a hole that is longer than any line is set aside whole', async (t) => {
  const { ingest, read, file } = await site(t, 'directory');
  const hole = Buffer.concat([Buffer.alloc(20_000_000), Buffer.from('first\n')]);
  const input = Buffer.concat([hole, Buffer.from('second\n')]);
  assert.match((await ingest(input)).stderr, /TOO_LARGE: line 1 .*--rejects FILE/);
  assert.match((await ingest(input, '--rejects', file)).stdout, /^1 record .*; 1 rejected line/);
  assert.deepEqual([await read(), readFileSync(file).equals(hole)], ['second\n', true]);
});
