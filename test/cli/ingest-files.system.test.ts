import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test, type TestContext } from 'node:test';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { StoreFolder } from '../support/test-store.ts';
import { CliHost, finished, MAIN } from './cli-process.ts';

const host = new CliHost();
after(() => host.end());

const parse = (text: string) => JSON.parse(text) as Record<string, unknown>;

function withFiles(t: TestContext, ...contents: (string | Buffer)[]) {
  const { dir, parent } = new StoreFolder(t);
  const files = contents.map((content, index) => {
    writeFileSync(join(parent, `${index}.txt`), content);
    return join(parent, `${index}.txt`);
  });
  const ingest = (...args: string[]) => host.run(['ingest', dir, 's', '--json', ...args]);
  const read = async (...args: string[]) => (await host.run(['read', dir, 's', ...args])).stdout.trim().split('\n');
  return { dir, parent, files, ingest, read };
}

test('each file has its own encoding, header and last line, and all have one summary', async (t) => {
  const { files, ingest, read } = withFiles(t, 'a,b\n1,2', '', gzipSync('b;a\n3;4\n'));
  const { records, firstOffset, nextOffset, complete } = parse((await ingest('--csv', ...files)).stdout);
  assert.deepEqual([records, firstOffset, nextOffset, complete], [2, 0, 2, true]);
  assert.deepEqual(await read(), ['{"a":"1","b":"2"}', '{"b":"3","a":"4"}']);
});

test('a failure names its file, and resuming there stores each line once', async (t) => {
  const { parent, files, ingest, read } = withFiles(t, '{"k":1}\n', '{"k":2}\nbad\n{"k":3}\n', '{"k":4}\nworse\n');
  const failed = await ingest('--key-field', 'k', ...files);
  assert.equal(parse(failed.stdout).records, 2);
  assert.match(failed.stderr, /1\.txt: line 2.*--from-line 2; all inputs before .*1\.txt are stored/);
  const rejects = join(parent, 'rejects');
  const resumed = await ingest('--key-field', 'k', '--from-line', '2', '--rejects', rejects, ...files.slice(1));
  assert.deepEqual([parse(resumed.stdout).rejected, readFileSync(rejects, 'utf8')], [2, 'bad\nworse\n']);
  assert.deepEqual(await read(), ['{"k":1}', '{"k":2}', '{"k":3}', '{"k":4}']);
});

test('a wrong list of files creates nothing', async (t) => {
  const { dir, parent, files, ingest } = withFiles(t, 'a\n', 'b\n');
  for (const more of [
    [join(parent, 'missing')],
    [parent],
    ['-', '-'],
    ['--expected-offset', '0'],
    ['--rejects', ...files.slice(1)],
  ])
    assert.equal((await ingest(...files, ...more)).code, 2, more.join(' '));
  assert.equal(existsSync(dir), false);
});

test('a timestamp may be in two columns, unless one column has both names', async (t) => {
  const { files, ingest, read } = withFiles(
    t,
    'D,T\n1970-01-02,00:00:01\n',
    'D,T;D;T\n1970-01-03;x;y\n',
    'D,T\n1970-01-02,\n',
  );
  assert.match(
    (await ingest('--csv', '--timestamp-field', 'D,T', ...files)).stderr,
    /2\.txt: line 2.*must not be empty/,
  );
  assert.deepEqual(
    (await read('--json')).map((line) => parse(line).timestamp),
    [86_401_000, 172_800_000],
  );
});

test('a header that differs from --columns in case is skipped', async (t) => {
  const { files, ingest, read } = withFiles(t, 'Day,Item\n1,oats\nDAY,item\n');
  assert.match((await ingest('--csv', '--columns', 'day,item', ...files)).stderr, /repeats the header/);
  assert.deepEqual(await read(), ['{"day":"1","item":"oats"}', '{"day":"DAY","item":"item"}']);
});

test('the advice for GeoJSON leads to its features, however it is laid out', async (t) => {
  const collection = { type: 'FeatureCollection', features: [{ type: 'Feature' }] };
  const { files, ingest, read } = withFiles(t, JSON.stringify(collection), JSON.stringify(collection, null, 2));
  assert.match((await ingest(files[0]!)).stderr, /use --json-path features/);
  assert.match((await ingest(files[1]!)).stderr, /use --format json, with --json-path/);
  await ingest('--json-path', 'features', ...files);
  assert.deepEqual(await read(), ['{"type":"Feature"}', '{"type":"Feature"}']);
});

test('an import of JSON is resumed at the element that its error names', async (t) => {
  const { files, ingest, read } = withFiles(t, '[\n{"id": 1},\n{},\n{"id": 3}\n]');
  const flags = ['--format', 'json', '--key-field', 'id', ...files];
  assert.match((await ingest(...flags)).stderr, /element 2 at byte 14: .*1 element was stored.*--from-line 2/);
  await ingest('--from-line', '3', ...flags);
  assert.deepEqual(await read(), ['{"id":1}', '{"id":3}']);
});

test('a forgotten stream name is noticed, as in ingest ./data *.txt', async (t) => {
  const { dir, parent } = withFiles(t, 'a\n', 'b\n');
  const { stderr } = await finished(spawn(process.execPath, [MAIN, 'ingest', dir, '0.txt', '1.txt'], { cwd: parent }));
  assert.match(stderr, /0\.txt is taken as the name of the stream/);
});

test('an empty input makes its stream, whatever files the working directory holds', async (t) => {
  const { dir, parent } = withFiles(t, 'a\n', 'b\n');
  for (const args of [['0.txt'], ['1.txt', '--expected-offset', '0']] as const) {
    const child = spawn(process.execPath, [MAIN, 'ingest', dir, ...args], { cwd: parent });
    child.stdin.end();
    assert.deepEqual([(await finished(child)).code, (await host.run(['info', dir, args[0]])).code], [0, 0]);
  }
});

test('--yes is refused as an option that ingest does not take', async (t) => {
  const { code, stderr } = await host.run(['ingest', new StoreFolder(t).dir, 's', '--yes'], 'a\n');
  assert.match(`${code} ${stderr}`, /^2 .*unknown option '--yes': ingest does not take it/);
});

test('a compressed file that is cut off is to be resumed from an intact copy', async (t) => {
  const cut = [gzipSync, zstdCompressSync].map((pack) => Buffer.concat([pack('a\n'), pack('b\n').subarray(0, -2)]));
  const { files, ingest } = withFiles(t, ...cut);
  for (const file of files) {
    const { stderr } = await ingest(file);
    assert.match(stderr, /truncated.*on an intact copy of the input with --from-line/);
    assert.doesNotMatch(stderr, /--raw/);
  }
});
