import assert from 'node:assert/strict';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test, type TestContext } from 'node:test';
import { gzipSync } from 'node:zlib';
import { RoutedCall } from '../../src/routing/routed-call.ts';
import { CliHost } from '../cli/cli-process.ts';
import { served } from '../server/server-fixture.ts';
import { warningsOf } from '../support/coded-warnings.ts';
import { collect, StoreFolder } from '../support/test-store.ts';
import { contents, line } from './lines.ts';

const host = new CliHost();
after(() => host.end());

const ROUTE = '/v1/lines?prefix=logs.&streamField=tenant';
const FLAGS = ['--prefix', 'logs.', '--stream-field', 'tenant'];

test('the route stores all lines of a body or none', async (t) => {
  warningsOf(t, 'MILLRACE_ODD_LINE');
  const site = await served(t);
  const post = (query: string, body: string | Buffer, headers = {}) =>
    site.ask('POST', ROUTE + query, { body, headers });
  const body = `${line('a')}\n${line('b')}\n`;
  const refused = await post('', `${body}${line('../c')}`);
  assert.deepEqual([refused.status, refused.json().details], [400, { line: 3 }]);
  assert.match((await post('', body.replaceAll('\n', '\r'))).text, /not with CR alone/);
  assert.equal((await post('&maxNewStreams=1', body)).status, 409);
  assert.equal((await post('&oddStream=odd', 'x\n'.repeat(500_001))).code, 'ERR_MILLRACE_BATCH_TOO_LARGE');
  for (const query of ['&ifNew=30d', '&ifNew={"maxAge":1}', '&timestampUnit=ms', '&create=true'])
    assert.equal((await post(query, body)).status, 400, query);
  assert.equal((await post('', body, { 'millrace-publisher': 'p', 'millrace-publishing-id': '0' })).status, 400);
  assert.match((await site.ask('POST', '/v1/lines?streamField=a', { body })).text, /prefix is required/);
  assert.deepEqual(await site.store.streams(), []);
  const taken = await post('&oddStream=odd&ifNew={"retention":{"maxAge":"1d"}}', gzipSync(`\ufeff${body}text`));
  assert.deepEqual(taken.json(), { records: 3, oddRecords: 1 });
  assert.deepEqual(await contents(site.store), { 'logs.a': [line('a')], 'logs.b': [line('b')], odd: ['text'] });
  assert.equal((await site.store.stream('logs.a')).config.retention.maxAge, 86_400_000);
});

test('the route lets the event loop run while it reads a long body, which stays one call', async (t) => {
  const site = await served(t);
  const lines = Array.from({ length: 10_000 }, (_, n) => line(n % 2, n));
  const seen = { isStaging: false };
  const add = Reflect.get(RoutedCall.prototype, 'add');
  const slices = t.mock.method(RoutedCall.prototype, 'add', function (this: RoutedCall, ...given: [Uint8Array]) {
    assert.equal(seen.isStaging, false);
    seen.isStaging = true;
    setImmediate(() => (seen.isStaging = false));
    return add.apply(this, given);
  });
  const refused = await site.ask('POST', ROUTE, { body: [...lines, 'text'].join('\n') });
  assert.deepEqual([refused.json().details, await site.store.streams()], [{ line: 10_001 }, []]);
  assert.equal(slices.mock.callCount(), 7);
  slices.mock.restore();
  assert.deepEqual((await site.ask('POST', ROUTE, { body: lines.join('\n') })).json().records, 10_000);
  const { 'logs.1': stored } = await contents(site.store);
  assert.deepEqual(
    stored,
    lines.filter((_, n) => n % 2 === 1),
  );
});

async function placeOf(t: TestContext, isRemote: boolean) {
  warningsOf(t, 'MILLRACE_ODD_LINE');
  // The limit makes the command divide its requests.
  const site = isRemote ? await served(t, { maxBodyBytes: 20_000 }) : undefined;
  const folder = site?.folder ?? new StoreFolder(t);
  const ingest = (input: string, ...args: string[]) =>
    host.run(['ingest', site?.server.url ?? folder.dir, ...FLAGS, ...args], input);
  return { ingest, parent: folder.parent, open: async () => site?.store ?? folder.open() };
}

for (const isRemote of [false, true]) {
  const kind = isRemote ? 'against a server' : 'in a directory';

  test(`${kind}, ingest stops at a bad line, resumes, and sets lines aside`, async (t) => {
    const { ingest, parent, open } = await placeOf(t, isRemote);
    const input = [line('a', 1), '', line('a/b'), line('b'), 'text', line('a', 2)].join('\n');
    const failed = await ingest(input, '--max-age', '30d');
    assert.match(failed.stderr, /line 3: field "tenant" gives no valid name.*1 line was stored.*--from-line 3/);
    const [file, rejects] = [join(parent, 'input.gz'), join(parent, 'rejects')];
    writeFileSync(file, gzipSync(input));
    const resumed = await ingest('', file, '--from-line', '3', '--rejects', rejects, '--json');
    const bytes = line('b').length + line('a', 2).length;
    const summary = { prefix: 'logs.', records: 2, rejected: 2, bytes, oddRecords: 0, complete: true };
    assert.deepEqual(JSON.parse(resumed.stdout), summary);
    assert.equal(readFileSync(rejects, 'utf8'), `${line('a/b')}\ntext\n`);
    const store = await open();
    assert.deepEqual(await contents(store), { 'logs.a': [line('a', 1), line('a', 2)], 'logs.b': [line('b')] });
    assert.equal((await store.stream('logs.a')).config.retention.maxAge, 30 * 86_400_000);
  });

  test(`${kind}, ingest takes odd lines, CSV, JSON and any number of new streams`, async (t) => {
    const { ingest, open } = await placeOf(t, isRemote);
    const many = Array.from({ length: 1_100 }, (_, at) => line(at));
    const { code, stdout } = await ingest(['text', '', ...many, '{}'].join('\n'), '--odd-stream', 'odd');
    assert.equal(code, 0);
    assert.match(stdout, /^1,102 records .* kept: 1,100 in the streams that begin with "logs\.", and 2 in odd\n$/);
    const fields = ['--key-field', 'id', '--timestamp-field', 'day'];
    assert.equal((await ingest('tenant,id,day\nc,7,2026-01-31\n', '--csv', ...fields)).stderr, '');
    assert.equal(
      (await ingest('[{"tenant":"c",\n"id":8,"day":"2026-02-01"}]', '--format', 'json', ...fields)).stderr,
      '',
    );
    assert.match((await ingest('tenant,id\nc/d,7\n', '--csv')).stderr, /line 2: .*slash/);
    assert.match((await ingest('name,id\nc,7\n', '--csv', '--odd-stream', 'odd')).stderr, /no column "tenant"/);
    const store = await open();
    assert.equal((await store.streams()).length, 1_102);
    const records = await collect((await store.stream('logs.c')).read());
    const facts = records.map(({ key, timestamp }) => `${String(key)} ${timestamp}`);
    assert.deepEqual(facts, [`7 ${Date.UTC(2026, 0, 31)}`, `8 ${Date.UTC(2026, 1, 1)}`]);
  });
}

test('a wrong command line creates nothing', async (t) => {
  const { dir } = new StoreFolder(t);
  const wrong = [
    [['s', '--stream-field', 'tenant'], /requires --prefix/],
    [['--prefix', 'logs.'], /--prefix requires --stream-field/],
    [['s', '--odd-stream', 'odd'], /--odd-stream requires --stream-field/],
    [['--prefix', 'logs.*', '--stream-field', 'tenant'], /not a pattern/],
    [[...FLAGS, '--expected-offset', '0'], /--expected-offset/],
    [[...FLAGS, '--header', 'a=b'], /--header/],
    [[...FLAGS, '--format', 'records'], /--format records/],
  ] as const;
  for (const [args, message] of wrong) {
    const { code, stderr } = await host.run(['ingest', dir, ...args], line('a'));
    assert.equal(code, 2, stderr);
    assert.match(stderr, message);
  }
  assert.equal(existsSync(dir), false);
});
