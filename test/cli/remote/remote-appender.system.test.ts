/** Ingesting through a URL: records keep their order, none is stored twice, and the summary is true. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Stream } from '../../../src/index.ts';
import { RECORD_BYTES_DEFAULT } from '../../../src/limits/limits.ts';
import { serve } from '../../../src/server.ts';
import { served } from '../../server/server-fixture.ts';
import { until } from '../../support/child-processes.ts';
import { finished, runCli } from '../cli-process.ts';
import { proxiedStream, remoteStream, startCommand } from './remote-fixture.ts';
import { stagedOf } from '../../support/staged-records.ts';

const VALUES = Array.from({ length: 1_000 }, (_, index) => `value ${index}`);

async function valuesOf(stream: Stream): Promise<(string | undefined)[]> {
  const values = [];
  for await (const { value } of stream.read()) values.push(value?.toString());
  return values;
}

function holding(stream: Stream, records: number): Promise<void> {
  return until(`${records} records`, async () => (await stream.info()).records === records);
}

test('batches are split to fit a small limit of the body, up to a line that cannot fit', async (t) => {
  const site = await served(t, { maxBodyBytes: 1_000 });
  const input = [...VALUES, 'x'.repeat(1_000), 'behind'].join('\n');
  const { code, stdout, stderr } = await runCli(['ingest', site.server.url, 's', '--json'], input);
  const bytes = VALUES.join('').length;
  const summary = { stream: 's', records: 1_000, bytes, firstOffset: 0, nextOffset: 1_000, complete: false };
  assert.deepEqual([code, JSON.parse(stdout)], [1, summary]);
  assert.match(stderr, /ERR_MILLRACE_BAD_REQUEST.*at most 1000 bytes/);
  assert.deepEqual(await valuesOf(await site.store.stream('s')), VALUES);
});

test('a conditional ingest is never split, and running it again after a lost answer stores nothing twice', async (t) => {
  const { proxy, url, local } = await proxiedStream(t, { maxBodyBytes: 1_000 });
  const args = ['ingest', url, 's', '--expected-offset', '0'];
  const large = await runCli(args, VALUES.join('\n'));
  assert.match(large.stdout + large.stderr, /^0 records .*\n.*at most 1000 bytes/);
  proxy.plan(({ method }) => (method === 'POST' ? { kind: 'lostReply' } : undefined));
  const lost = await runCli(args, 'a\nb\n');
  assert.match(`${lost.code} ${lost.stderr}`, /^1 .*UNAVAILABLE: .*may or may not have been applied/);
  proxy.plan(() => undefined);
  assert.equal((await runCli(args, 'a\nb\n')).code, 3);
  assert.deepEqual(await valuesOf(local), ['a', 'b']);
});

test('a conditional ingest that is interrupted stores nothing', async (t) => {
  const { url, local } = await proxiedStream(t);
  const child = startCommand(t, 'ingest', url, 's', '--expected-offset', '0');
  // More than a pipe holds: once it is written, the command is reading.
  await new Promise((resolve) => child.stdin.write('line\n'.repeat(100_000), resolve));
  child.kill('SIGINT');
  const { code, stdout, stderr } = await finished(child);
  assert.match(`${code} ${stdout}${stderr}`, /^1 0 records .*\n.*ERR_MILLRACE_ABORTED/);
  assert.deepEqual(await valuesOf(local), []);
});

test("a proxy's refusal of the size is met in the same way", async (t) => {
  const { proxy, local, remote } = await proxiedStream(t);
  proxy.plan(({ headers }) =>
    Number(headers['content-length']) > 9_000 ? { kind: 'answer', status: 413 } : undefined,
  );
  await Promise.all([
    remote.appendOrThrow(stagedOf(VALUES.slice(0, 600))),
    remote.appendOrThrow(stagedOf(VALUES.slice(600))),
  ]);
  assert.deepEqual(await valuesOf(local), VALUES);
});

test('a batch that is stored in part is counted so, and nothing follows it', async (t) => {
  const { local, remote } = await proxiedStream(t, { maxLineBytes: 100 });
  await remote.appendOrThrow(stagedOf(['a']));
  await local.append('other');
  const refused = { code: 'ERR_MILLRACE_RECORD_TOO_LARGE', message: /^record 4 exceeds/ };
  const batches = [['bb', 'ccc', 'x'.repeat(200), 'd'], ['e']];
  await Promise.all(batches.map((batch) => assert.rejects(remote.appendOrThrow(stagedOf(batch)), refused)));
  assert.throws(() => remote.appendOrThrow(stagedOf(['f'])), refused);
  assert.deepEqual(remote.kept, { records: 3, bytes: 6, firstOffset: 0, nextOffset: 4 });
  assert.deepEqual(await valuesOf(local), ['a', 'other', 'bb', 'ccc']);
});

test('keys, timestamps, tombstones and the largest record arrive intact', async (t) => {
  const site = await served(t, {}, { wal: { slots: 2 } });
  const remote = await remoteStream(t, site.server.url);
  const records = [
    { value: null, key: Buffer.of(0xff), timestamp: 0 },
    { value: Buffer.alloc(RECORD_BYTES_DEFAULT, 1), key: null, timestamp: -1 },
    { value: Buffer.alloc(0), key: Buffer.alloc(0), timestamp: 7 },
  ];
  await remote.appendOrThrow(stagedOf(records));
  const found = [];
  for await (const { value, key, timestamp } of remote.read({ from: 'first', limit: 9 })) {
    found.push({ value, key, timestamp });
  }
  assert.deepEqual(found, records);
});

test('a lost answer ends a quiet ingest at once, with the outcome unknown and nothing resent', async (t) => {
  const { proxy, url, local } = await proxiedStream(t);
  const child = startCommand(t, 'ingest', url, 's');
  child.stdin.write('one\n');
  await holding(local, 1);
  proxy.plan(() => ({ kind: 'lostReply' }));
  child.stdin.write('two\nthree\n');
  const { code, stdout, stderr } = await finished(child);
  assert.deepEqual([code, stdout], [1, '1 record (3 B) kept in s: offsets 0 to 0\n']);
  assert.match(
    stderr,
    /UNAVAILABLE: .*outcome of the last batch is unknown: up to 2 more records may be stored; 1 line .* certain/,
  );
  assert.deepEqual(await valuesOf(local), ['one', 'two', 'three']);
});

test('a lost answer to another change says that it may have been applied', async (t) => {
  const { proxy, remote } = await proxiedStream(t);
  proxy.plan(() => ({ kind: 'lostReply' }));
  await assert.rejects(remote.trim(0), { code: 'ERR_MILLRACE_UNAVAILABLE', message: /may or may not have been/ });
});

test('a batch that reached no server is not said to be unknown', async (t) => {
  const site = await served(t, { idleTimeout: 1_000 });
  const remote = await remoteStream(t, site.server.url);
  await site.server.close();
  await assert.rejects(remote.appendOrThrow(stagedOf(['a'])), {
    code: 'ERR_MILLRACE_UNAVAILABLE',
    message: /is running$/,
  });
});

test('a quiet pipe outlives its connections and the limit of a body, and Ctrl-C counts what was stored', async (t) => {
  const site = await served(t, { maxBodyBytes: 10, idleTimeout: 1_000 });
  const local = await site.store.stream('s');
  const child = startCommand(t, 'ingest', site.server.url, 's');
  child.stdin.write('12345678\n');
  await holding(local, 1);
  await site.server.close();
  site.server = await serve(site.store, { port: Number(new URL(site.server.url).port), maxBodyBytes: 10 });
  child.stdin.write('abcdefgh\ncut off');
  await holding(local, 2);
  child.kill('SIGINT');
  const { code, stdout, stderr } = await finished(child);
  assert.deepEqual([code, stdout], [1, '2 records (16 B) kept in s: offsets 0 to 1\n']);
  assert.match(stderr, /ERR_MILLRACE_ABORTED: SIGINT/);
});
