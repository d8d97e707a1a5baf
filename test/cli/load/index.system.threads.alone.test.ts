/** Whole load tests, from scripts and from the command, on directories and servers. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import { type MillraceError, open } from '../../../src/index.ts';
import { load, type LoadOptions, type LoadResult } from '../../../src/products/load/index.ts';
import { loadPage } from '../../../src/products/load/page.ts';
import { MIB } from '../../../src/limits/limits.ts';
import { serve } from '../../../src/server.ts';
import { atEnd } from '../../support/at-end.ts';
import { coded, collect, numbered, StoreFolder, texts } from '../../support/test-store.ts';
import { runCli } from '../cli-process.ts';

/** With a threshold on speed, the outcome does not depend on how busy the machine is. */
const SHORT = { rate: 100, seconds: 1, warmUp: 0, thresholds: ['rate>0'] };
const FLAGS = ['--rate', '100', '--seconds', '1', '--warm-up', '0'];
const token = 'sixteen-secret-letters';

async function served(t: TestContext) {
  const folder = new StoreFolder(t);
  const store = await folder.open({ wal: {} });
  const server = await serve(store, { port: 0, token });
  atEnd(t, () => server.close());
  return { store, target: server.url, pathOf: (name: string) => join(folder.parent, name) };
}

test('on a server, a test writes and removes only its own streams', async (t) => {
  const { store, target } = await served(t);
  for (const name of ['load-00000', 'orders']) await (await store.stream(name)).append('kept');
  const [kept, removed] = await Promise.all([
    load({ ...SHORT, target, token, followers: 0, connections: 1, record: (index) => `r${index}` }),
    load({ ...SHORT, target, token, streams: 3, threads: 2, followers: 3, keys: 5, verify: true, remove: true }),
  ]);
  assert.deepEqual([removed.outcome, removed.received, removed.verification!.read], ['passed', 100, 100]);
  const own = `${kept.settings.prefix}00000`;
  assert.deepEqual(new Set((await store.streams()).map(({ name }) => name)), new Set(['load-00000', own, 'orders']));
  assert.deepEqual(await texts((await store.stream('load-00000')).read()), ['kept']);
  assert.deepEqual(await texts((await store.stream(own)).read()), numbered(100, 'r'));
  await assert.rejects(load({ target, token: 'wrong', remove: true }), coded('ERR_MILLRACE_UNAUTHORIZED'));
});

test('a prefix brings the load to a feed, and spares the streams that have it', async (t) => {
  const { store, target, pathOf } = await served(t);
  const names = ['device-', 'device-0', 'device-00000'];
  for (const name of names) await (await store.stream(name)).append('kept');
  const feed = await store.feed('devices', { prefix: 'device-' });
  await load({ ...SHORT, target, token, prefix: 'device-', keys: 2, remove: true });
  assert.equal((await feed.info()).nextPosition, 103);
  await store.close();
  const dir = pathOf('store');
  const result = await load({ ...SHORT, target: dir, prefix: 'device-', verify: true, remove: true });
  assert.match(result.settings.prefix, /^device-[0-9a-f]{12}-$/);
  await using reopened = await open({ dir, readOnly: true });
  assert.equal((await (await reopened.feed('devices')).info()).nextPosition, 203);
  assert.deepEqual(
    (await reopened.streams()).map(({ name, config }) => [name, config.cleanup]),
    names.map((name) => [name, 'delete']),
  );
  for (const name of names) assert.deepEqual(await texts((await reopened.stream(name)).read()), ['kept']);
  for (const wrong of [{ prefix: 'device-*' }, { prefix: 'device-', slots: 2 }])
    await assert.rejects(load({ target: dir, ...wrong }), coded('ERR_MILLRACE_INVALID_ARGUMENT', 'prefix'));
  await assert.rejects(load({ target: dir, prefix: 'a/' }), coded('ERR_MILLRACE_INVALID_STREAM_NAME'));
});

test('a test that is slower than its baseline allows exits with 4', async (t) => {
  const { target, pathOf } = await served(t);
  const before = await load({ ...SHORT, target, token });
  writeFileSync(pathOf('before.json'), JSON.stringify({ ...before, latency: { ...before.latency, p99: 0.001 } }));
  const judged = ['--baseline', pathOf('before.json'), '--threshold', 'p99<1.2x'];
  const { code, stdout } = await runCli(['load', target, '--token', token, ...FLAGS, ...judged]);
  assert.equal(code, 4);
  assert.match(stdout, /p99<1\.2x \(0\.00120? ms\)/);

  const other = { ...SHORT, target, token, baseline: { ...before, outcome: 'failed' } } as const;
  await assert.rejects(load({ ...other, thresholds: ['p99<2x'] }), /baseline that did not fail/);
  await assert.rejects(load({ ...other, baseline: before, rate: 7, thresholds: ['rate>=0.9x'] }), /rate was .* is 7/);
  assert.equal((await load({ ...other, thresholds: ['errors==0', 'p99<60s'] })).outcome, 'passed');
});

test('a baseline of other records misses its thresholds, and the result and the report are kept', async (t) => {
  const { target, pathOf } = await served(t);
  const baseline = await load({ ...SHORT, target, token, record: () => 'x'.repeat(10) });
  const thresholds = ['rate>0', 'p99<1000000x'];
  const larger = { record: () => 'x'.repeat(100), baseline, thresholds, report: pathOf('page') };
  const result = await load({ ...SHORT, target, token, ...larger });
  assert.deepEqual([result.outcome, ...result.thresholds.map(({ met }) => met)], ['missed', true, false]);
  assert.match(readFileSync(pathOf('page'), 'utf8'), /recordBytes was 10 and is 100/);
});

test('a missed threshold exits with 4, and every output names it, the baseline and no secret', async (t) => {
  const { store, target, pathOf } = await served(t);
  await store.feed('all', { prefix: '' });
  writeFileSync(pathOf('events'), '{"device":"a"}\n{"device":"b"}\n');
  const args = ['load', target, ...FLAGS, '--records', pathOf('events'), '--key-field', 'device'];
  args.push('--threshold', 'p99<1us', '--threshold', 'errors==0');
  const first = await runCli([...args, '--token', token, '--json']);
  const { thresholds, settings, received } = JSON.parse(first.stdout) as LoadResult;
  assert.deepEqual([first.code, received, settings.recordBytes], [4, 100, 14]);
  assert.equal(thresholds.map(({ threshold, met }) => `${threshold} ${met}`).join(), 'p99<1us false,errors==0 true');
  assert.match(first.stderr, /consumers of the feed all/);
  const records = await collect((await store.stream(`${settings.prefix}00000`)).read());
  const distinct = new Set(records.map(({ key, value }) => [key, value].join(' ')));
  assert.deepEqual(distinct, new Set(['a {"device":"a"}', 'b {"device":"b"}']));

  writeFileSync(pathOf('before'), first.stdout);
  const second = await runCli([
    ...args,
    `--token=${token}`,
    '--baseline',
    pathOf('before'),
    '--report',
    pathOf('page'),
  ]);
  const page = readFileSync(pathOf('page'), 'utf8');
  assert.equal(second.code, 4);
  assert.match(second.stdout, /metric +baseline +this run[^]*\nThresholds: missed p99<1us\n/);
  assert.match(page, /"missed">Missed p99&lt;1us[^]*<h2>Baseline[^]*baseline, due to acknowledged/);
  assert.doesNotMatch(page + first.stdout + second.stdout, /secret|NaN|undefined|Infinity/);
});

test("a server's report has no empty plots, and no heading without plots", async (t) => {
  const { target, pathOf } = await served(t);
  const result = await load({ ...SHORT, target, token, report: pathOf('page') });
  const page = readFileSync(pathOf('page'), 'utf8');
  assert.match(page, /<figcaption>Due to acknowledged[^]*<figcaption>Records per second/);
  assert.doesNotMatch(page, /Storage and compaction|<figcaption>(Dead bytes|Compaction)/);
  const samples = result.samples.map((sample) => ({ ...sample, objects: 1, slotsInUse: 0, latency: undefined }));
  const other = loadPage({ ...result, samples });
  assert.match(other, /Storage and compaction[^]*<figcaption>Compaction backlog/);
  assert.doesNotMatch(other, /<figcaption>(Dead bytes|Ring|Due to acknowledged)/);
});

test('a malformed threshold is a usage error before a store is made', async (t) => {
  const { dir } = new StoreFolder(t);
  const { code, stderr } = await runCli(['load', dir, '--threshold', 'p99<fast']);
  assert.deepEqual([code, existsSync(dir)], [2, false]);
  assert.match(stderr, /the threshold .p99<fast. must/);
});

test('the smallest and the largest record work', async (t) => {
  for (const place of [{ target: new StoreFolder(t).dir }, { target: (await served(t)).target, token }]) {
    for (const size of [8, 16 * MIB]) {
      const { outcome, received, verification } = await load({ ...SHORT, ...place, rate: 1, size, verify: true });
      assert.deepEqual([outcome, received, verification!.read], ['passed', 1, 1]);
    }
  }
});

test('threads are verified with their warm-up, which followers do not count', async (t) => {
  const cast = { streams: 2, threads: 2, followers: 2, warmUp: 1, verify: true };
  const { outcome, received, verification } = await load({ ...SHORT, ...cast, target: new StoreFolder(t).dir });
  assert.deepEqual([outcome, received, verification!.acknowledged], ['passed', 100, 200]);
});

test('a test with keys takes the streams that one without keys has left', async (t) => {
  const folder = new StoreFolder(t);
  for (const keys of [0, 5]) assert.equal((await load({ ...SHORT, target: folder.dir, keys })).outcome, 'passed');
  assert.equal((await (await folder.open({ wal: {} })).stream('load-00000')).config.cleanup, 'compact');
});

test('a function may reuse its buffer, and gives every field of a record', async (t) => {
  const folder = new StoreFolder(t);
  const value = Buffer.alloc(1);
  const record = (index: number) => ({ value: value.fill(index), key: value, timestamp: index });
  await load({ ...SHORT, target: folder.dir, rate: 20_000, batch: 50, record });
  const records = await collect((await (await folder.open({ wal: {} })).stream('load-00000')).read());
  assert.equal(records.length, 20_000);
  assert.ok(records.every((one, at) => one.value![0] === at % 256 && one.key![0] === at % 256 && one.timestamp === at));
});

test('a signal or a failing callback ends the test, and its streams are removed', async (t) => {
  const { store, target } = await served(t);
  const stop = new AbortController();
  const long = { ...SHORT, target, token, seconds: 60, remove: true };
  const result = await load({ ...long, signal: stop.signal, progress: () => stop.abort('enough') });
  assert.deepEqual([result.interrupted, result.outcome], ['enough', 'failed']);
  await assert.rejects(load({ ...long, signal: stop.signal }), coded('ERR_MILLRACE_ABORTED'));
  await assert.rejects(load({ ...long, progress: () => assert.fail('mine') }), /mine/);
  await assert.rejects(load({ ...long, record: () => assert.fail('mine') }), /mine/);
  await assert.rejects(load({ ...long, record: (async () => assert.fail('mine')) as never }), /not a promise/);
  for (const made of [undefined, 7, { id: 1 }, Promise.resolve('a'), { value: 'a', keys: 'b' }]) {
    await assert.rejects(load({ ...long, record: () => made as never }), coded('ERR_MILLRACE_INVALID_ARGUMENT'));
  }
  assert.deepEqual(await store.streams(), []);
});

test('record() may return what an append takes, and is refused as an append is', async (t) => {
  const { store, target } = await served(t);
  const [timestamp, reused] = [new Date(), Buffer.alloc(1)];
  const record = (index: number) => {
    reused[0] = index;
    return { value: reused, key: reused, timestamp, headers: { trace: reused, none: null, name: 'é' } };
  };
  const { outcome, settings } = await load({ ...SHORT, target, token, followers: 0, connections: 1, record });
  const stream = await store.stream(`${settings.prefix}00000`);
  const stored = await collect(stream.read());
  assert.deepEqual([outcome, stored.length], ['passed', 100]);
  for (const [index, { value, key, headers, timestamp: time }] of stored.entries()) {
    const bytes = Buffer.of(index);
    const pairs = Object.entries({ trace: bytes, none: null, name: Buffer.from('é') });
    assert.deepEqual([value, key, headers, time], [bytes, bytes, pairs, timestamp.getTime()]);
  }
  const replayed = await load({ ...SHORT, target, token, verify: true, record: (index) => stored[index]! });
  assert.equal(replayed.outcome, 'passed');
  for (const fields of [{ timestamp: new Date(NaN) }, { headers: new Map() }, { headers: { a: 1 } }, { key: 1 }]) {
    const made = { value: 'a', ...fields } as never;
    const { code, message } = (await stream.appendMany([made]).catch((error: unknown) => error)) as MillraceError;
    await assert.rejects(load({ ...SHORT, target, token, record: () => made }), { code, message });
  }
});

test('the headers of a payload file may be an object', async (t) => {
  const { store, target, pathOf } = await served(t);
  writeFileSync(pathOf('events'), 'a\n');
  const options = { ...SHORT, target, token, followers: 0, records: pathOf('events') };
  const { settings } = await load({ ...options, headers: { source: 'file' } as never });
  const record = await (await store.stream(`${settings.prefix}00000`)).get(0);
  assert.deepEqual(record?.headers, [['source', Buffer.from('file')]]);
});

test('after the signal, a server that has stopped answering does not hold back the result', async (t) => {
  const server = createServer((request, response) => {
    if (request.method === 'POST' || request.method === 'DELETE') return;
    response.setHeader('content-type', 'application/json').end('{"feeds":[],"config":{}}');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  atEnd(t, () => server.close());
  const target = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const stop = new AbortController();
  const { mock } = t.mock.method(process, 'emitWarning', () => undefined);
  const options = { ...SHORT, target, followers: 0, remove: true, signal: stop.signal, progress: () => stop.abort() };
  assert.equal((await load(options)).outcome, 'failed');
  assert.match(String(mock.calls[0]?.arguments[0]), /were not removed: .*no answer for 3 s/);
});

test('a search shows each trial and plots them', async (t) => {
  const { store, target, pathOf } = await served(t);
  const flags = '--rate 4 --seconds 1 --warm-up 0 --streams 20 --find-max --threshold p99<1us --verify --remove'.split(
    ' ',
  );
  const { code, stdout, stderr } = await runCli(['load', target, '--token', token, ...flags, '--report', pathOf('p')]);
  assert.deepEqual([code, await store.streams()], [4, []]);
  assert.match(stderr, /^millrace: note: 4 records\/s: .*missed p99<1us.*\n.*note: 1 records\/s/);
  assert.match(stdout, /Search: no rate passed/);
  assert.match(readFileSync(pathOf('p'), 'utf8'), /<figcaption>Latency against rate/);
});

test('a repeated trial has streams of its own', async (t) => {
  const { store, target } = await served(t);
  const options = { ...SHORT, target, token, rate: 1, findMax: true, thresholds: ['p95<1us'], verify: true };
  const { search, verification } = await load(options);
  assert.deepEqual([search!.trials.length, verification!.ok, (await store.streams()).length], [2, true, 2]);
});

test('wrong options are refused by their names, before a store is made', async (t) => {
  const { dir, parent } = new StoreFolder(t);
  const file = join(parent, 'file');
  writeFileSync(file, 'a\n');
  const cases: [object, string][] = [
    [{ rat: 1 }, 'no option rat'],
    [{ rate: '5' }, 'option rate must'],
    [{ target: undefined }, 'specify either'],
    [{ thresholds: 'p99<1' }, 'array of strings'],
    [{ keyField: 'a' }, 'keyField requires records'],
    [{ records: file, size: 9 }, 'size is for made-up records'],
    [{ records: file, report: file }, 'would overwrite'],
    [{ record: String, threads: 1 }, 'threads must not be combined with record'],
    [{ findMax: true, profile: 'ramp' }, 'findMax requires profile steady'],
    [{ baseline: file }, 'cannot be read'],
    [{ lowRate: 1 }, 'lowRate requires profile ramp or burst'],
    [{ profile: 'ramp', period: 2 }, 'period requires profile burst'],
    [{ profile: 'burst', seconds: 4, period: 5 }, 'raise seconds to the period of 5'],
    [{ profile: 'ramp', seconds: 1, rate: 2, lowRate: 1 }, 'no ramp is sent'],
    [{ rate: 1, seconds: 1, threads: 2, streams: 2 }, 'no record is due'],
    [{ seconds: '1500ms' }, 'seconds must be whole seconds'],
    [{ seconds: '5' }, 'write the unit'],
    [{ target: parent, remove: true }, 'name a new directory, or omit remove'],
    [{ verify: true, rate: 1e6, seconds: 500 }, 'at most 500000000 records'],
  ];
  for (const [options, text] of cases) {
    const all: LoadOptions = { target: dir, ...options };
    await assert.rejects(load(all), coded('ERR_MILLRACE_INVALID_ARGUMENT', text));
  }
  await assert.rejects(load({ target: dir, size: 16 * MIB + 1 }), coded('ERR_MILLRACE_RECORD_TOO_LARGE', '16 MiB'));
  assert.ok(!existsSync(dir));
});

test('bursts, and ramps in both directions, are sent', async (t) => {
  const { target } = await served(t);
  const shapes: LoadOptions[] = [
    { profile: 'burst', period: 1 },
    { profile: 'ramp' },
    { profile: 'ramp', lowRate: 200 },
  ];
  const results = await Promise.all(shapes.map((shape) => load({ ...SHORT, target, token, ...shape })));
  assert.deepEqual(
    results.map(({ outcome, sent }) => `${outcome} ${sent}`),
    ['passed 32', 'passed 55', 'passed 150'],
  );
});

test('durations, sizes and places may have their readable forms', async (t) => {
  const { dir, parent } = new StoreFolder(t);
  const [target, report] = [pathToFileURL(dir), pathToFileURL(join(parent, 'page'))];
  const forms = { seconds: Temporal.Duration.from('PT1S'), warmUp: '0s', size: '2KiB', slotBytes: '1MiB' };
  const { settings } = await load({ ...SHORT, ...forms, target, report });
  const { seconds, warmUpSeconds, recordBytes, slotBytes } = settings;
  assert.deepEqual([seconds, warmUpSeconds, recordBytes, slotBytes, settings.dir], [1, 0, 2_048, MIB, dir]);
  assert.ok(existsSync(report));
});

test('without a threshold, a test that falls behind fails', async (t) => {
  const record = (index: number): string => {
    if (index === 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_200);
    return 'a';
  };
  const { outcome, verdict, acknowledged } = await load({
    ...SHORT,
    thresholds: [],
    target: new StoreFolder(t).dir,
    record,
  });
  assert.deepEqual([outcome, verdict.keptUp, acknowledged], ['failed', false, 100]);
});

test('a script names its file as the command does', async (t) => {
  const { target, pathOf } = await served(t);
  const file = pathOf('songs');
  writeFileSync(file, 'a\tb\n"1\t2\n');
  writeFileSync(pathOf('wrapped'), '{"Records": [{"a": 1}, {"a": 2}]}');
  const wrapped = await load({ ...SHORT, target, token, records: pathOf('wrapped'), jsonPath: 'Records' });
  assert.equal(wrapped.settings.recordBytes, '{"a":1}'.length);
  const common = { ...SHORT, target, token, csv: true, quote: 'none' } as const;
  const { settings } = await load({ ...common, records: file });
  assert.deepEqual([settings.records, settings.recordBytes], ['file', String.raw`{"a":"\"1","b":"2"}`.length]);
  for (const other of [{ payloadFile: file }, { record: String }]) {
    await assert.rejects(load({ ...common, records: file, ...other }), coded('ERR_MILLRACE_INVALID_ARGUMENT'));
  }
});
