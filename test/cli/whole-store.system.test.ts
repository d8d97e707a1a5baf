/** `info`, `offsets` and `configure` without a stream: on a directory, through a server and on a shared store. */
import assert from 'node:assert/strict';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { type DiskUsage, open, type Store } from '../../src/index.ts';
import { postgres } from '../../src/postgres.ts';
import { serve } from '../../src/server.ts';
import { atEnd } from '../support/at-end.ts';
import { until } from '../support/child-processes.ts';
import { findPostgres, PostgresServer } from '../support/postgres-server.ts';
import { StoreFolder } from '../support/test-store.ts';
import { leaveWaiting } from '../support/waiting-records.ts';
import { CliHost } from './cli-process.ts';

const DAY = 86_400_000;
const programs = findPostgres();

function hostOf(t: TestContext): CliHost {
  const host = new CliHost();
  t.after(() => host.end());
  return host;
}

async function fill(store: Store): Promise<void> {
  const feed = await store.feed('devices', { prefix: 'device-' });
  for (const [name, days] of Object.entries({ 'device-a': 0, 'device-b': 3, 'device-c': 4, other: 5 })) {
    const stream = await store.stream(name);
    await stream.appendMany([0, 1].map(() => ({ value: name, timestamp: Date.now() - days * DAY })));
    await stream.storeOffset('billing', Number(days === 0), { durable: true });
  }
  await feed.storeOffset('rollup', 1, { durable: true });
}

/** What the reading commands show of a store that was filled. Returns its disk usage. */
async function checkReports(host: CliHost, place: readonly string[]): Promise<DiskUsage> {
  const lines = (await host.succeed(['offsets', ...place])).trimEnd().split('\n');
  assert.deepEqual(
    lines.map((line) => line.replaceAll(/ +/g, ' ')),
    [
      'stream consumer offset lag oldest unread',
      'device-a billing 1 0 -',
      'device-b billing 0 1 3d 0h',
      'device-c billing 0 1 4d 0h',
      'feed/devices rollup 1 4 3d 0h',
      'other billing 0 1 5d 0h',
    ],
  );
  assert.match(await host.succeed(['info', ...place]), /^segments .*\ntotal .*\nlargest streams.*\ndevice-/s);
  return JSON.parse(await host.succeed(['info', ...place, '--json'])) as DiskUsage;
}

async function checkConfigure(host: CliHost, place: readonly string[]): Promise<void> {
  const configure = ['configure', ...place, '--prefix', 'device-', '--json', '--max-age'];
  const limits = async (): Promise<unknown[]> => {
    const { streams } = JSON.parse(await host.succeed(['ls', ...place, '--json'])) as {
      streams: { config: { retention: { maxAge?: number } } }[];
    };
    return streams.map(({ config }) => (config.retention.maxAge ?? 0) / DAY);
  };
  const refused = await host.run([...configure, '1d']);
  assert.equal(refused.code, 1);
  assert.match(refused.stderr, /2 of 3 streams would lose about 4 records.*"streams":2,"records":4/);
  const contradicting = await host.run([...configure, 'none', '--delete-when-empty']);
  assert.match(contradicting.stderr, /device-.*needs a stream with a --max-age/);
  assert.deepEqual(await limits(), [0, 0, 0, 0]);
  await host.succeed(['configure', ...place, 'device-b', '--max-age', '7d']);
  const changed = ['device-a', 'device-c'];
  assert.deepEqual(JSON.parse(await host.succeed([...configure, '7d'])), { prefix: 'device-', matched: 3, changed });
  await host.succeed([...configure, '1d', '--yes']);
  assert.deepEqual(await limits(), [1, 1, 1, 0]);
}

function bytesIn(directory: string): number {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  return files.reduce((sum, file) => sum + statSync(join(file.parentPath, file.name)).size, 0);
}

test('on a directory, beside its writer and after it', async (t) => {
  const [folder, host] = [new StoreFolder(t), hostOf(t)];
  const store = await folder.open({ wal: {} });
  await fill(store);
  const { walBytes } = await checkReports(host, [folder.dir]);
  assert.equal(walBytes, bytesIn(folder.path('wal')));
  assert.ok(walBytes < store.stats().ring!.slots * store.stats().ring!.slotBytes);
  await store.close();
  assert.equal((await checkReports(host, [folder.dir])).totalBytes, bytesIn(folder.dir));
  await checkConfigure(host, [folder.dir]);
});

test('records that wait for a retry have an age', async (t) => {
  const folder = new StoreFolder(t);
  const stream = await (await folder.open()).stream('s');
  await stream.appendMany(['a', 'b', 'c', 'd'].map((value) => ({ value, timestamp: Date.now() - 5 * 3_600_000 })));
  await leaveWaiting(stream);
  assert.match(await hostOf(t).succeed(['offsets', folder.dir]), /deliver +3 +3 +5h \d+m +3 +1\n/);
});

test('an overtaken consumer is marked, and a caught-up one is not', async (t) => {
  const [folder, host] = [new StoreFolder(t), hostOf(t)];
  const store = await folder.open();
  const server = await serve(store, { port: 0 });
  atEnd(t, () => server.close());
  const stream = await store.stream('s');
  await stream.appendMany(['a', 'b', 'c'].map((value) => ({ value })));
  await stream.storeOffset('late', 0, { durable: true });
  await stream.storeOffset('prompt', 1, { durable: true });
  await stream.trim(2);
  for (const place of [folder.dir, server.url]) {
    assert.match(await host.succeed(['offsets', place]), /late +0 +1 +removed \(overtaken\)\ns +prompt +1 +1 +\d/);
    assert.match(await host.succeed(['offsets', place, '--json']), /"overtaken": ?true/);
    assert.match(await host.succeed(['offsets', place, 's']), /\nconsumer +late\novertaken +its next record[^\n]*\n$/);
  }
  const marks = store.lagGauge.largest().map(({ overtaken }) => overtaken);
  assert.deepEqual(marks, [true, undefined]);
});

test('a consumer of a feed is marked if its next record was removed, but not for a truncation', async (t) => {
  const [folder, host] = [new StoreFolder(t), hostOf(t)];
  const store = await folder.open();
  const server = await serve(store, { port: 0 });
  atEnd(t, () => server.close());
  const feed = await store.feed('f', { prefix: 's' });
  const [old, truncated, last] = [
    await store.stream('s-old'),
    await store.stream('s-cut'),
    await store.stream('s-last'),
  ];
  for (const stream of [old, truncated, last]) await stream.appendMany(['a', 'b', 'c']);
  for (const [name, position] of Object.entries({ late: 0, prompt: 1, cut: 3, stranded: 6, done: 8 }))
    await feed.storeOffset(name, position, { durable: true });
  await old.trim(2);
  await truncated.truncate({ after: 0 });
  await truncated.append('d');
  const marked = async (place: string): Promise<string[]> => {
    const { consumers } = JSON.parse(await host.succeed(['offsets', place, '--json'])) as {
      consumers: { reference: string; overtaken?: true }[];
    };
    return consumers.filter(({ overtaken }) => overtaken).map(({ reference }) => reference);
  };
  assert.deepEqual(await marked(server.url), ['late']);
  await last.append('d');
  await feed.storeOffset('stranded', 9, { durable: true });
  await feed.storeOffset('done', 10, { durable: true });
  await last.trim(4);
  // Behind the truncated positions, this trim has taken the next record of `cut` too.
  for (const place of [folder.dir, server.url]) assert.deepEqual(await marked(place), ['cut', 'late', 'stranded']);
});

test('through a server, whose metrics have the age and the duplicates', async (t) => {
  const [folder, host] = [new StoreFolder(t), hostOf(t)];
  const store = await folder.open();
  const server = await serve(store, { port: 0 });
  atEnd(t, () => server.close());
  await fill(store);
  assert.equal((await checkReports(host, [server.url])).walBytes, bytesIn(folder.path('wal')));
  const age = /^millrace_consumer_oldest_unread_age_seconds\{stream="other",consumer="billing"\} 432\d{3}\b/m;
  await until('the survey', async () => age.test(await store.freshMetrics()));
  await checkConfigure(host, [server.url]);
  const publisher = (await store.stream('other')).publisher('p');
  await publisher.append(1, 'new');
  await publisher.append(1, 'again');
  await publisher.appendMany([0, 1, 2].map((publishingId) => ({ publishingId, value: 'v' })));
  assert.match(store.metrics(), /^millrace_append_duplicates_total 3$/m);
  await publisher.appendLines(1, 'again\nagain\nnew\n');
  assert.match(store.metrics(), /^millrace_append_duplicates_total 5$/m);
});

test('on a shared store', { skip: 'missing' in programs && programs.missing }, async (t) => {
  assert.ok('bin' in programs);
  const database = await PostgresServer.start(programs.bin);
  atEnd(t, () => database.stop());
  const [{ dir: objects }, host] = [new StoreFolder(t), hostOf(t)];
  const { password, port } = database.options;
  const url = `postgresql://postgres:${encodeURIComponent(password as string)}@127.0.0.1:${port}/postgres`;
  const place = ['--coordinator', url, '--objects', objects];
  {
    await using store = await open({ wal: false, objects, coordinator: postgres({ connectionString: url }) });
    await fill(store);
  }
  const { totalBytes, segmentBytes, obsoleteBytes, walBytes } = await checkReports(host, place);
  assert.deepEqual([totalBytes, walBytes], [segmentBytes + obsoleteBytes, undefined]);
  assert.ok(segmentBytes > 0);
  await checkConfigure(host, place);
});

test('wrong uses are refused, and a prefix must match', async (t) => {
  const [folder, host] = [new StoreFolder(t), hostOf(t)];
  await (await folder.open({ wal: false })).close();
  for (const [code, message, command, ...rest] of [
    [2, /either a stream or --prefix/, 'configure', '--max-age', '1d'],
    [2, /either a stream or --prefix/, 'configure', 's', '--prefix', 's', '--max-age', '1d'],
    [2, /must not be empty/, 'configure', '--prefix', '', '--max-age', '1d', '--yes'],
    [2, /at least one setting/, 'configure', '--prefix', 's'],
    [1, /STREAM_NOT_FOUND.*not a pattern/, 'configure', '--prefix', 's*', '--max-age', '1d'],
    [2, /require the name/, 'offsets', '--delete', 'billing'],
    [2, /require the name/, 'offsets', '--feed'],
    [2, /pass --feed/, 'offsets', 'feed/devices'],
  ] as const) {
    const result = await host.run([command, folder.dir, ...rest]);
    assert.match(result.stderr, message);
    assert.equal(result.code, code);
  }
  assert.equal(await host.succeed(['offsets', folder.dir]), 'no consumers\n');
  assert.doesNotMatch(await host.succeed(['info', folder.dir]), /WAL/);
});
