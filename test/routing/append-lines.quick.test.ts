import assert from 'node:assert/strict';
import { test } from 'node:test';
import { promiseHooks } from 'node:v8';
import { SeededRandom } from '../../src/base/random.ts';
import { switchTextKernel } from '../../src/codec/text-memory.ts';
import { MillraceError, type Store } from '../../src/index.ts';
import { Memtable } from '../../src/memtable/memtable.ts';
import { warningsOf } from '../support/coded-warnings.ts';
import { storeBehindOutages } from '../support/full-ring.ts';
import { overriding, sharedStores } from '../support/shared-stores.ts';
import { coded, collect, openStore, StoreFolder, texts } from '../support/test-store.ts';
import { BY_TENANT, contents, line, WITH_ODD } from './lines.ts';

const TIMED = { timestampField: 'time', timestampUnit: 'ms' } as const;
const tenants = (count: number, from = 0) => Array.from({ length: count }, (_, at) => line(from + at)).join('\n');

test('each line goes to its stream with its key and time, survives a kill, and enters feeds', async (t) => {
  const folder = new StoreFolder(t);
  const store = await folder.open();
  const feed = await store.feed('all', { prefix: 'logs.' });
  await store.stream('logs.blank');
  await (await store.stream('logs.old')).append('first');
  const time = Date.now();
  const lines = ['a', 'old', 'a', 'blank'].map((id, at) => JSON.stringify({ org: { id }, user: at, time: time - at }));
  const ifNew = { retention: { maxAge: '30d' } };
  const options = { ...TIMED, prefix: 'logs.', streamField: 'org.id', keyField: 'user', ifNew };
  assert.deepEqual(await store.appendLines(lines.join('\n\n'), options), { records: 4, oddRecords: 0 });
  assert.equal((await collect(feed.read())).length, 5);
  const killed = await folder.openKilled();
  const records = await collect((await killed.stream('logs.a')).read());
  assert.deepEqual(
    records.map(({ key, value, timestamp }) => [String(key), String(value), timestamp]),
    [0, 2].map((at) => [String(at), lines[at], time - at]),
  );
  const ages = (await killed.streams()).map(({ config }) => config.retention.maxAge);
  assert.deepEqual(ages, [30 * 86_400_000, 30 * 86_400_000, undefined]);
});

const GOOD = ['a', 'é', '£', '日本', 'a b', '.a', '@a', 'q"', 7, -1.5, true, 'x'.repeat(250), 'Ã©'];
const BAD = [
  ...['', '/millrace-consumer1/x', '../a', 'a\\b', 'a\n', 'a\x7f', 'a\x85', '\ud800', 'x'.repeat(251)].map((name) =>
    line(name),
  ),
  ...[null, [], {}, undefined].map((value) => line(value)),
  ...['plain text', '[1]', '{"tenant":"a"', '{"tenant":"a"}{"tenant":"b"}', '{"tenant":1e400}'],
];

for (const hasKernel of [true, false]) {
  test(`${hasKernel ? 'with' : 'without'} the kernel, only a valid name inside the prefix chooses a stream`, async (t) => {
    switchTextKernel(hasKernel);
    t.after(() => switchTextKernel(true));
    const warnings = warningsOf(t, 'MILLRACE_ODD_LINE');
    const store = await openStore(t);
    for (const bad of BAD) {
      const refusal = { code: 'ERR_MILLRACE_INVALID_ARGUMENT', details: { line: 3 } };
      await assert.rejects(store.appendLines(`${line('a')}\n\n${bad}\n${line('b')}`, BY_TENANT), refusal, bad);
    }
    const reserved = [
      ['', '@kafka-lease'],
      ['@', 'kafka-lease'],
      ['', 'feed/all'],
      ['.', '.'],
      ['', '..'],
    ] as const;
    for (const [prefix, name] of reserved)
      await assert.rejects(store.appendLines(line(name), { ...BY_TENANT, prefix }), { details: { line: 1 } });
    assert.deepEqual(await store.streams(), []);
    const spelt = ['{"tenant":"b","ten\\u0061nt":"\\u0061"}', '{"tenant":"a"}\r'];
    const chunk = [...GOOD.map((name) => line(name)), ...BAD, ...spelt, `\ufeff${line('a')}`].join('\n');
    const appended = await store.appendLines(chunk, WITH_ODD);
    assert.deepEqual(appended, { records: GOOD.length + BAD.length + 3, oddRecords: BAD.length });
    assert.deepEqual(await contents(store), {
      ...Object.fromEntries(GOOD.map((name) => [`logs.${name}`, [line(name)]])),
      'logs.a': [line('a'), ...spelt, line('a')],
      odd: BAD,
    });
    await store.appendLines('more', WITH_ODD);
    assert.equal(warnings().length, 1);
    assert.match(warnings().join(), /"odd".*field "tenant" must not be empty/);
  });
}

test('an odd line keeps a readable time, an oversized one all its bytes, and neither is compacted', async (t) => {
  warningsOf(t, 'MILLRACE_ODD_LINE');
  const store = await openStore(t, { maxRecordBytes: 100 });
  const large = JSON.stringify({ tenant: 'a', time: 7e11, text: 'x'.repeat(200) });
  const lines = ['{"time":5e11}', '{"time":600000000000}', '{"tenant":"a","time":"soon"}', large];
  await assert.rejects(store.appendLines(large, BY_TENANT), coded('ERR_MILLRACE_RECORD_TOO_LARGE', 'line 1'));
  const before = Date.now();
  await store.appendLines(lines.join('\n'), { ...WITH_ODD, ...TIMED, ifNew: { cleanup: 'compact' } });
  const odd = await store.stream('odd');
  const records = await collect(odd.read());
  assert.equal(records.map(({ value }) => String(value)).join(''), lines.join(''));
  const times = records.map(({ timestamp }) => (timestamp >= before ? 'now' : timestamp));
  assert.deepEqual(times, [5e11, 6e11, 'now', 7e11, 7e11, 7e11]);
  assert.equal(odd.config.cleanup, 'delete');
});

test('an unpaired surrogate elsewhere in a line is kept as its escape', async (t) => {
  const store = await openStore(t);
  await store.appendLines('{"tenant":"a","n":"\ud83d"}', BY_TENANT);
  await assert.rejects(store.appendLines('{"tenant":"\ud83d"}', BY_TENANT), /unpaired surrogate/);
  assert.deepEqual(await contents(store), { 'logs.a': [line('a', '\ud83d')] });
});

test('a call creates up to 1,000 streams, and existing ones do not count', async (t) => {
  warningsOf(t, 'MILLRACE_ODD_LINE');
  const folder = new StoreFolder(t);
  const first = await folder.open();
  await assert.rejects(first.appendLines(tenants(1_001), BY_TENANT), coded('ERR_MILLRACE_TOO_MANY_STREAMS', '1001'));
  assert.deepEqual(await first.streams(), []);
  await first.appendLines(tenants(1_000), BY_TENANT);
  await first.close();
  const store = await folder.open();
  assert.deepEqual(await store.appendLines(tenants(1_001), BY_TENANT), { records: 1_001, oddRecords: 0 });
  const beyond = [line('new'), line('x'), 'text', line(5), line('y'), line('x')];
  const appended = await store.appendLines(beyond.join('\n'), { ...WITH_ODD, maxNewStreams: 1 });
  assert.deepEqual(appended, { records: 6, oddRecords: 4 });
  assert.deepEqual(await texts((await store.stream('odd')).read()), [line('x'), 'text', line('y'), line('x')]);
  assert.equal((await store.streams()).length, 1_003);
});

test('wrong options are refused, also when they have changed since the last call', async (t) => {
  const store = await openStore(t);
  const ifNew = { retention: { maxAge: '1d' } };
  await store.appendLines(line('a'), { ...BY_TENANT, ifNew });
  ifNew.retention.maxAge = '2d';
  const called = store.appendLines(line('b'), { ...BY_TENANT, ifNew });
  ifNew.retention.maxAge = 'soon';
  await called;
  const wrong = [{ ifNew }, { prefix: undefined }, { prefix: 'a/' }, { prefix: 'logs.*' }, { streamField: 1 }];
  for (const options of [...wrong, { oddStream: '' }, { maxNewStreams: -1 }, { retention: {} }, { signal: 1 }])
    await assert.rejects(store.appendLines(line('c'), { ...BY_TENANT, ...options } as never), MillraceError);
  await assert.rejects(store.appendLines(7 as never, BY_TENANT), coded('ERR_MILLRACE_INVALID_ARGUMENT'));
  const ages = (await store.streams()).map(({ config }) => config.retention.maxAge);
  assert.deepEqual(ages, [86_400_000, 2 * 86_400_000]);
});

for (const kind of ['local', 'diskless', 'shared']) {
  test(`${kind}: unawaited calls and deletions take effect in their order, from one reused buffer`, async (t) => {
    const folder = new StoreFolder(t);
    const { options: shared } = await sharedStores();
    const options = { local: {}, diskless: { wal: false, diskless: shared.diskless }, shared }[kind] as object;
    const store = await folder.open(options);
    const random = new SeededRandom(160);
    const buffer = Buffer.alloc(20_000);
    const model = new Map<string, string[]>();
    const calls: Promise<unknown>[] = [];
    for (let step = 0; step < 300; step += 1) {
      const tenant = (): number => random.below(2 + (step >> 3));
      if (random.below(8) === 0) {
        const name = `logs.${tenant()}`;
        calls.push(store.deleteStream(name));
        model.delete(name);
      }
      const chosen = Array.from({ length: random.below(20) }, tenant);
      const lines = chosen.map((id, at) => line(id, `${step} ${at}`.padEnd(200)));
      for (const [at, id] of chosen.entries()) model.getOrInsert(`logs.${id}`, []).push(lines[at] as string);
      calls.push(store.appendLines(buffer.subarray(0, buffer.write(lines.join('\n'))), BY_TENANT));
      buffer.fill(0);
      if (random.below(30) === 0) await calls.at(-1);
      else if (random.below(3) === 0) await new Promise(setImmediate);
    }
    calls.push(store.appendLines(line('last'), BY_TENANT), store.close());
    await Promise.all(calls);
    assert.deepEqual(await contents(await folder.open(options)), {
      ...Object.fromEntries(model),
      'logs.last': [line('last')],
    });
  });
}

test('a stream that another process has deleted is created again, and gets its lines in order', async (t) => {
  const folder = new StoreFolder(t);
  const { options } = await sharedStores();
  const store = await folder.open(options);
  const other = await folder.open(options);
  const feed = await other.feed('all', { prefix: 'logs.' });
  for (const isReopened of [false, true]) {
    await store.appendLines(`${line('a')}\n${line('b')}`, BY_TENANT);
    await other.deleteStream('logs.a');
    const calls = [store.appendLines(`${line('a', 1)}\n${line('b', 1)}`, BY_TENANT)];
    if (isReopened) await (await store.stream('logs.a')).info();
    calls.push(...[2, 3].map((n) => store.appendLines(line('a', n), BY_TENANT)));
    await Promise.all(calls);
    assert.deepEqual((await contents(other))['logs.a'], [line('a', 1), line('a', 2), line('a', 3)]);
  }
  assert.deepEqual((await contents(other))['logs.b'], [line('b'), line('b', 1), line('b'), line('b', 1)]);
  assert.equal((await collect(feed.read())).length, 7);
});

test('the creation of a stream waits through an outage, and a signal withdraws its call', async (t) => {
  const { options } = await sharedStores();
  let refusals = 0;
  const stop = new AbortController();
  const coordinator = overriding(options.coordinator as never, (inner) => ({
    createStream: async (...given) => {
      if (++refusals > 2) return inner.createStream(...given);
      if (refusals === 2) stop.abort();
      throw new MillraceError('ERR_MILLRACE_UNAVAILABLE', 'down');
    },
  }));
  const store = await openStore(t, { ...options, coordinator });
  const first = store.appendLines(line('a'), BY_TENANT);
  const withdrawn = store.appendLines(line('b'), { ...BY_TENANT, signal: stop.signal });
  await Promise.all([first, assert.rejects(withdrawn, coded('ERR_MILLRACE_ABORTED'))]);
  assert.deepEqual(await contents(store), { 'logs.a': [line('a')] });
});

test('calls wait for room in a full ring, and behind a truncation', async (t) => {
  const { store, fill, recover } = await storeBehindOutages(t);
  const append = (to: Store, n: number) => to.appendLines(`${line('a', n)}\n${line('b', n)}`, BY_TENANT);
  await append(store, 0);
  const stream = await store.stream('logs.a');
  await Promise.all([stream.truncate({ after: -1 }), append(store, 1)]);
  fill();
  const calls = [append(store, 2), append(store, 3)];
  recover();
  await Promise.all(calls);
  assert.deepEqual(await texts(stream.read()), [line('a', 1), line('a', 2), line('a', 3)]);
});

test('a call for open streams makes as many promises for 200 streams as for two', async (t) => {
  const store = await openStore(t, { wal: { slotBytes: 1 << 20 } });
  await store.appendLines(tenants(200), BY_TENANT);
  const promisesOf = async (chunk: string): Promise<number> => {
    let promises = 0;
    const stop = promiseHooks.onInit(() => void (promises += 1)) as () => void;
    const appended = store.appendLines(chunk, BY_TENANT);
    stop();
    await appended;
    return promises;
  };
  assert.equal(await promisesOf(tenants(200)), await promisesOf(tenants(2)));
});

test('calls that come during a write share frames, but neither a refusal nor their counts', async (t) => {
  warningsOf(t, 'MILLRACE_ODD_LINE');
  const store = await openStore(t);
  const pair = (n: number): string => `${line('a', n)}\n${line('b', n)}\n`;
  await store.appendLines(`${pair(0)}text`, WITH_ODD);
  const frames = t.mock.method(Memtable.prototype, 'add');
  const calls = [1, 2].map((n) => store.appendLines(pair(n), BY_TENANT));
  const refused = store.appendLines(`${pair(-1)}text`, BY_TENANT);
  calls.push(...[3, 4].map((n) => store.appendLines(pair(n), BY_TENANT)));
  await assert.rejects(refused, { details: { line: 3 } });
  await Promise.all(calls);
  assert.equal(frames.mock.callCount(), 4);
  const chunks = [pair(5), `${pair(6)}text`, pair(7), pair(8) + line('new'), pair(9)];
  const counts = await Promise.all(chunks.map((chunk) => store.appendLines(chunk, WITH_ODD)));
  assert.deepEqual(counts.map(Object.values).join(' '), '2,0 3,1 2,0 3,0 2,0');
  const all = (tenant: string) => Array.from({ length: 10 }, (_, n) => line(tenant, n));
  const expected = { 'logs.a': all('a'), 'logs.b': all('b'), 'logs.new': [line('new')], odd: ['text', 'text'] };
  assert.deepEqual(await contents(store), expected);
});

test('long streaks of one stream go on across buffers, frames and a full ring', async (t) => {
  const store = await openStore(t, { wal: { slotBytes: 1 << 20, slots: 2 } });
  const lines = Array.from({ length: 12_000 }, (_, n) => line(Math.floor(n / 5_000) % 2, String(n).padEnd(300)));
  await store.appendLines(tenants(2), BY_TENANT);
  await store.appendLines(lines.join('\n'), BY_TENANT);
  assert.deepEqual(await contents(store), {
    'logs.0': [line(0), ...lines.toSpliced(5_000, 5_000)],
    'logs.1': [line(1), ...lines.slice(5_000, 10_000)],
  });
});

test('a read-only store refuses lines', async (t) => {
  const folder = new StoreFolder(t);
  await (await folder.open()).close();
  const store = await folder.open({ readOnly: true });
  await assert.rejects(store.appendLines(line('a'), BY_TENANT), coded('ERR_MILLRACE_READ_ONLY'));
  await assert.rejects(store.destination(WITH_ODD), coded('ERR_MILLRACE_READ_ONLY'));
});
