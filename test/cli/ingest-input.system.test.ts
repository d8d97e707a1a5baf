/** The input of `ingest` beside that of HTTP. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { after, test, type TestContext } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import * as fc from 'fast-check';
import type { RecordInput, Store } from '../../src/index.ts';
import { MIB, RECORD_BYTES_DEFAULT } from '../../src/limits/limits.ts';
import { jsonLinesOf } from '../../src/products/lines/record-lines.ts';
import { answerOf, served } from '../server/server-fixture.ts';
import { atEnd } from '../support/at-end.ts';
import { splitAt, fileOf, places } from '../support/input-samples.ts';
import { CliHost, type CliResult, finished, MAIN } from './cli-process.ts';
import { storeWith, withStore } from './store-fixture.ts';

const host = new CliHost();
after(() => host.end());

async function directory(t: TestContext, streams: Record<string, RecordInput[]> = {}): Promise<string> {
  const fixture = await storeWith(streams);
  atEnd(t, () => fixture.remove());
  return fixture.store;
}

/** Where `ingest` makes a store that takes records of the default size. */
async function newPath(t: TestContext): Promise<string> {
  return join(await directory(t), '..', 'new');
}

/** As `read --json` prints them, without the timestamps that the store has chosen. */
async function contentsOf(store: Store, name: string): Promise<string> {
  const stream = await store.findStream(name);
  let lines = '';
  if (stream !== undefined) for await (const batch of stream.readBatches()) lines += String(jsonLinesOf(batch));
  return lines.replaceAll(/"timestamp":\d{13},/g, '');
}

function withSmallHeap(args: readonly string[], input: string): Promise<CliResult> {
  const child = spawn(process.execPath, ['--max-old-space-size=128', MAIN, ...args]);
  child.stdin.on('error', () => undefined).end(input);
  return finished(child);
}

/** Only `ingest` can resume at a line. */
const withoutResuming = (name: string, value: unknown): unknown => (name === 'fromLine' ? undefined : value);

const MODES = [
  [['--format', 'lines'], 'format=lines'],
  [['--raw'], 'format=lines&raw=true'],
  [['--format', 'lines', '--crlf'], 'format=lines&crlf=true'],
  [['--format', 'lines', '--key-field', 'key'], 'format=lines&keyField=key'],
  [['--format', 'records'], 'format=records'],
  [['--format', 'json', '--key-field', 'key'], 'format=json&keyField=key'],
] as const;

for (const [flags, query] of MODES) {
  test(`${query}: the same bytes give the same records, warnings and errors through ingest and HTTP`, async (t) => {
    const [client, dir] = await Promise.all([served(t), directory(t)]);
    const record = fc.record({
      key: fc.string({ unit: 'grapheme' }),
      value: fc.option(fc.string()),
      timestamp: fc.constantFrom(-1, 1_800_000_000),
    });
    const good = record.map((fields) => JSON.stringify(fields));
    const lines = fc.array(fc.oneof({ arbitrary: good, weight: 8 }, fc.constantFrom('', ' ', '[', '{"key":1}\r')));
    let runs = 0;
    await fc.assert(
      fc.property(lines.chain(fileOf), places, async (file, splits) => {
        const name = `s${(runs += 1)}`;
        const request = client.start('POST', `/v1/streams/${name}/records?create=true&${query}`);
        const answered = answerOf(request);
        for (const chunk of splitAt(file, splits)) await setImmediate(request.write(chunk));
        request.end();
        const answer = (await answered).json<{ code?: string; details?: object; warnings?: string[] }>();
        const { stderr } = await host.run(['ingest', dir, name, '--json', ...flags], file);
        const said = stderr.split('\n').filter((line) => line !== '');
        const objects = said.map(
          (line) => JSON.parse(line, withoutResuming) as { note?: string; error?: typeof answer },
        );
        const error = objects.at(-1)?.error;
        assert.deepEqual(
          [objects.flatMap(({ note }) => note ?? []), error?.code, error?.details],
          [answer.warnings ?? [], answer.code, answer.details],
        );
        const stored = await withStore({ dir, readOnly: true }, (store) => contentsOf(store, name));
        assert.equal(stored, await contentsOf(client.store, name));
      }),
      { numRuns: 3, endOnFailure: true },
    );
  });
}

test('--format records copies the output of read --json, and without it the input is refused', async (t) => {
  const dir = await directory(t, {
    from: [
      { value: '\ufeffa\r\n"\\\0\u2028😀', key: 'k', timestamp: 0 },
      { value: Buffer.of(0xff, 10), key: Buffer.of(0xfe), timestamp: Date.UTC(10_000, 0) - 1 },
      { value: null, key: '', timestamp: Number.MIN_SAFE_INTEGER },
      { value: '', timestamp: -1 },
    ],
  });
  const printed = await host.succeed(['read', dir, 'from', '--json']);
  await host.succeed(['ingest', dir, 'to', '--format', 'records'], printed);
  assert.equal(await host.succeed(['read', dir, 'to', '--json']), printed);
  assert.match((await host.run(['ingest', dir, 'plain'], printed)).stderr, /INVALID_ARGUMENT: .*--format records/);
  assert.equal((await host.run(['ingest', dir, 'to', '--format', 'records', '--key-field', 'id'])).code, 2);
});

test('the largest records are taken in base64 and with every byte escaped, with a small heap', async (t) => {
  const dir = await newPath(t);
  const values = [0xff, 1].map((byte) => Buffer.alloc(RECORD_BYTES_DEFAULT, byte));
  const input = `{"value":{"base64":"${values[0]?.toString('base64')}"}}\n{"value":"${'\\u0001'.repeat(16 * MIB)}"}\n`;
  assert.equal((await withSmallHeap(['ingest', dir, 's', '--format', 'records'], input)).stderr, '');
  await withStore({ dir, readOnly: true }, async (store) => {
    const stream = await store.stream('s');
    for (const [offset, value] of values.entries()) assert.ok((await stream.get(offset))?.value?.equals(value));
  });
});

test('with a small heap, a line of millions of objects is taken and a deeply nested one refused', async (t) => {
  const input = `{"x":[${'{},'.repeat(5e6)}0],"id":1}\n{"id":2,"x":${'['.repeat(7e6)}${']'.repeat(7e6)}}\n`;
  const { code, stdout, stderr } = await withSmallHeap(['ingest', await newPath(t), 's', '--key-field', 'id'], input);
  assert.equal(code, 1);
  assert.match(stdout, /^1 record /);
  assert.match(stderr, /^millrace: ERR_MILLRACE_INVALID_ARGUMENT: line 2: JSON must not be nested more than/);
});

test("the lines in front of one that exceeds a small store's limit are kept, though in its chunk", async (t) => {
  const dir = await newPath(t);
  await withStore({ dir, wal: { slots: 2, slotBytes: 65_536 } }, () => Promise.resolve());
  const { stdout, stderr } = await host.run(['ingest', dir, 's'], `a\nbc\n${'x'.repeat(60_000)}\nd\n`);
  assert.match(stdout, /^2 records \(3 B\)/);
  assert.match(stderr, /ERR_MILLRACE_RECORD_TOO_LARGE/);
});

test('a quiet pipe is not waited for when Ctrl-C came before the first read', async () => {
  const urlOf = (path: string): string => JSON.stringify(new URL(`../../src/${path}.ts`, import.meta.url));
  const script = `
    const { appendInput } = await import(${urlOf('products/cli/ingest-input')});
    const { BoundedAppender } = await import(${urlOf('products/lines/bounded-appender')});
    await appendInput(new BoundedAppender({}), { format: 'lines' }, AbortSignal.abort('SIGINT'));
    console.log('stopped');`;
  // Its input stays open, so without the stop only the timeout ends it.
  const child = spawn(process.execPath, ['--input-type=module', '--eval', script], { timeout: 30_000 });
  assert.deepEqual(await finished(child), { code: 0, stdout: 'stopped\n', stderr: '' });
});

test('a look at piped input leaves Node able to resolve packages behind symbolic links', async (t) => {
  const link = await newPath(t);
  symlinkSync(import.meta.dirname, link);
  const script = `import { refuseDirectory } from '${import.meta.resolve('../../src/products/cli/input-source.ts')}';
    import.meta.resolve('${pathToFileURL(link).href}/store-fixture.ts');
    refuseDirectory('');
    console.log(import.meta.resolve('${pathToFileURL(link).href}/cli-process.ts'));`;
  const { stdout } = await finished(spawn(process.execPath, ['--input-type=module', '--eval', script]));
  assert.equal(stdout.trim(), import.meta.resolve('./cli-process.ts'));
});

test('a file without a header and with the day first is stored, with its times in UTC', async (t) => {
  const dir = await directory(t);
  const csv = ['ingest', dir, 's', '--csv', '--timestamp-field', 'day'];
  const input = '04/07/2026 12:00;flour\n';
  for (const [flags, message] of [
    [[], /no column "day".*--columns/],
    [['--columns', 'day,day'], /--columns has "day" twice/],
    [['--columns', 'day;item'], /--columns has no column "day"/],
    [['--columns', 'day,item'], /set --date-order to dmy or mdy/],
    [['--columns', 'day,item', '--date-order', 'dmy'], /^$/],
  ] as const) {
    assert.match((await host.run([...csv, ...flags], input)).stderr, message);
  }
  const { value, timestamp } = JSON.parse(await host.succeed(['read', dir, 's', '--json'])) as Record<string, unknown>;
  assert.deepEqual([value, timestamp], ['{"day":"04/07/2026 12:00","item":"flour"}', Date.UTC(2026, 6, 4, 12)]);
});
