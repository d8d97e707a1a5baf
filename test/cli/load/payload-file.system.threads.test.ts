import assert from 'node:assert/strict';
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import { load, type PayloadOptions } from '../../../src/products/load/index.ts';
import { recordsOfParts } from '../../../src/products/load/makers.ts';
import { formatOf } from '../../../src/products/load/option-checks.ts';
import { PayloadFile } from '../../../src/products/load/payload-file.ts';
import { coded, numbered, StoreFolder } from '../../support/test-store.ts';
import { runCli } from '../cli-process.ts';

function fileOf(t: TestContext, content: string | Buffer): string {
  const path = join(new StoreFolder(t).parent, 'payload');
  writeFileSync(path, content);
  return path;
}

async function opened(t: TestContext, path: string, options: PayloadOptions = {}) {
  const file = await PayloadFile.open(path, formatOf(options), () => undefined, new AbortController().signal);
  t.after(() => file.close());
  const next = await recordsOfParts(file.nextPart);
  return async (count: number) => {
    const texts: string[] = [];
    while (texts.length < count) {
      const record = next(texts.length);
      if (record === undefined) await setImmediate();
      else texts.push([record.key, record.timestamp, record.value].filter(Boolean).join(' '));
    }
    return texts;
  };
}

test('a file is read as ingest reads it, and repeated', async (t) => {
  const cases: [string | Buffer, PayloadOptions, string[]][] = [
    ['a\nb', {}, ['a', 'b', 'a']],
    [gzipSync('\ufeffa\r\nb\r\n'), { crlf: true }, ['a', 'b', 'a']],
    [Buffer.from('\ufeffä\n', 'utf16le'), {}, ['ä', 'ä']],
    ['id;n\nx;1\n', { csv: true, keyField: 'id' }, ['x {"id":"x","n":"1"}', 'x {"id":"x","n":"1"}']],
    ['{"t":7}\n', { timestampField: 't', timestampUnit: 's' }, ['7000 {"t":7}']],
    ['{"key":"k","value":null}\n{"value":"a\\nb"}', { format: 'records' }, ['k', 'a\nb', 'k']],
  ];
  for (const [content, options, expected] of cases) {
    assert.deepEqual(await (await opened(t, fileOf(t, content), options))(expected.length), expected);
  }
});

test('a long file is read only a bounded way ahead, and then from its start again', async (t) => {
  const lines = numbered(200_000);
  const path = fileOf(t, lines.join('\n'));
  const take = await opened(t, path);
  appendFileSync(path, '\nlate');
  assert.equal((await take(200_003)).join(), [...lines, 'late', lines[0], lines[1]].join());
});

test('a file that is missing, empty or wrong is refused with the cause', async (t) => {
  const refused = (cause: string) => coded('ERR_MILLRACE_INVALID_ARGUMENT', 'file of records', cause);
  await assert.rejects(opened(t, `${fileOf(t, '')}-not`), refused('ENOENT'));
  await assert.rejects(opened(t, fileOf(t, '')), refused('no records'));
  await assert.rejects(opened(t, fileOf(t, '{"a":1}\noops\n'), { keyField: 'a' }), refused('line 2'));
});

test('a wrong line far into the file ends the test with its error, in any thread', async (t) => {
  const records = fileOf(t, `${`{"a":1,"b":"${'x'.repeat(100_000)}"}\n`.repeat(400)}oops\n`);
  for (const threads of [0, 1]) {
    const running = load({ target: new StoreFolder(t).dir, records, keyField: 'a', threads });
    await assert.rejects(running, coded('ERR_MILLRACE_INVALID_ARGUMENT', 'line 401'));
  }
});

test('a pipe that is too long to repeat says so when it ends', async (t) => {
  const input = `${'x'.repeat(100_000)}\n`.repeat(400);
  const { code, stderr } = await runCli(['load', new StoreFolder(t).dir, '--records', '-'], input);
  assert.equal(code, 2);
  assert.match(stderr, /too long to repeat from memory: use a regular file/);
});

test('--records sends the records of a file', async (t) => {
  const args = ['--records', fileOf(t, 'abc\n'), '--rate', '10', '--seconds', '1', '--warm-up', '0', '--json'];
  const { stdout } = await runCli(['load', new StoreFolder(t).dir, ...args]);
  const { settings } = JSON.parse(stdout) as { settings: { records: string; recordBytes: number } };
  assert.deepEqual([settings.records, settings.recordBytes], ['file', 3]);
});
