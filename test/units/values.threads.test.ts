import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { promisify } from 'node:util';

import { attachProducer, open } from '../../src/index.ts';
import { CachingObjectStore, MemoryObjectStore, RetryingObjectStore } from '../../src/objects.ts';
import { putObject } from '../../src/testing/object-store-contract.ts';
import { toBytes, toMilliseconds, toPath, toTimestamp } from '../../src/units/values.ts';
import { collect, openStore } from '../support/test-store.ts';

const refused = (message: RegExp) => ({ code: 'ERR_MILLRACE_INVALID_ARGUMENT', message });

test('a time is a number, a Date or an exact time of Temporal', () => {
  const instant = Temporal.Instant.fromEpochMilliseconds(1_234);
  for (const time of [1_234, new Date(1_234), instant, instant.toZonedDateTimeISO('Asia/Tokyo')]) {
    assert.equal(toTimestamp(time), 1_234);
  }
  const day = Temporal.PlainDate.from('2026-01-31');
  assert.equal(toTimestamp(day), day);
});

test('a duration has a unit and a fixed length', () => {
  assert.equal(toMilliseconds('maxAge', '1h30m'), 5_400_000);
  assert.equal(toMilliseconds('maxAge', '0s'), 0);
  assert.equal(toMilliseconds('maxAge', Temporal.Duration.from({ weeks: 1, days: 1, nanoseconds: 1 })), 691_200_000);
  assert.equal(toMilliseconds('maxAge', Infinity), Infinity);
  assert.throws(() => toMilliseconds('maxAge', '30'), refused(/option maxAge cannot be "30": .* write the unit/));
  for (const length of ['1 month', Temporal.Duration.from({ months: 1 }), Temporal.Duration.from({ years: 1 })]) {
    assert.throws(() => toMilliseconds('maxAge', length), refused(/maxAge .* vary in length/));
  }
});

test('a size has a unit', () => {
  assert.equal(toBytes('maxBytes', '1GiB'), 2 ** 30);
  assert.throws(() => toBytes('maxBytes', '500'), refused(/write the unit/));
  assert.throws(() => toBytes('maxBytes', '1G'), refused(/ambiguous/));
});

test('a file URL is its path, and another URL stays text', () => {
  assert.equal(toPath('dir', new URL('file:///a%20b/c')), '/a b/c');
  assert.equal(toPath('dir', 'file:///a%20b/c'), '/a b/c');
  assert.equal(toPath('dir', new URL('s3://bucket/a')), 's3://bucket/a');
  assert.throws(() => toPath('dir', 'file://host/a'), refused(/dir is no URL of a local file/));
});

test('a duration may be the text that Temporal prints', () => {
  assert.equal(toMilliseconds('maxAge', 'P1W1D'), 691_200_000);
  assert.equal(toMilliseconds('maxAge', 'PT1M0.5S'), 60_500);
  assert.throws(() => toMilliseconds('maxAge', 'P1M'), refused(/vary in length/));
  for (const text of ['P', 'PT', 'P1DT', 'P7', 'P1D1W', '-P7D'])
    assert.throws(() => toMilliseconds('maxAge', text), refused(/such as 7d/));
});

test('ISO times and durations are read on a Node without Temporal', async () => {
  const source = (path: string): string => JSON.stringify(import.meta.resolve(`../../src/${path}`));
  const program = `
    import { instantOf } from ${source('text/event-time.ts')};
    import { readDate } from ${source('units/dates.ts')};
    import { readDuration } from ${source('units/quantities.ts')};
    console.log(typeof Temporal, readDuration('P7DT0,5H'), instantOf('1970-01-01T01:00:00.25+01:00[Europe/Paris]'));
    console.log(instantOf('1970-01-01T01:00:00'), readDate('1970-01-01T01:00:01+01:00[Europe/Paris]'));
    try { readDate('1970-01-01T01:00[Europe/Paris]'); } catch (error) { console.log(error.code, error.message); }`;
  const { stdout } = await promisify(execFile)(process.execPath, [
    '--no-harmony-temporal',
    '--input-type=module',
    '-e',
    program,
  ]);
  assert.match(stdout, /^undefined 606600000 250\nNaN 1000\nERR_MILLRACE_INVALID_ARGUMENT .*lacks Temporal/);
});

test('a batch finds any form of a time, and refuses what is none', async (t) => {
  const stream = await (await openStore(t)).stream('a');
  await stream.appendMany([10, 20].map((timestamp) => ({ value: '', timestamp })));
  const [batch] = await collect(stream.readBatches());
  assert.ok(batch !== undefined);
  for (const time of [15, new Date(15), Temporal.Instant.fromEpochMilliseconds(15)])
    assert.equal(batch.indexOfTimestamp(time), 1);
  for (const time of ['15', undefined, NaN])
    assert.throws(() => batch.indexOfTimestamp(time as never), refused(/a Date or a Temporal\.Instant/));
});

test('producers and the wrappers of object stores take units', async (t) => {
  const handle = await (await openStore(t)).producer({ slotBytes: '1MiB' });
  await (await attachProducer(handle)).close();
  assert.equal(handle.lane.geometry.slotBytes, 2 ** 20);

  const policy = { attempts: 2, firstDelay: '1ms', maxDelay: '1s', maxElapsed: '1m' };
  const retrying = new RetryingObjectStore(new MemoryObjectStore(), { policy, replayBytes: '1MiB' });
  const caching = new CachingObjectStore(retrying, { maxBytes: '1MiB', blockBytes: '1KiB', maxFetchBytes: '1KiB' });
  await putObject(retrying, 'a', new Uint8Array(4_096));
  await caching.read('a', 0, 1);
  assert.equal(caching.cachedBytes, 1_024);
  assert.throws(() => new RetryingObjectStore(caching, { replayBytes: '1M' }), refused(/replayBytes/));
  assert.throws(() => new RetryingObjectStore(caching, { policy: { ...policy, maxDelay: '5' } }), refused(/maxDelay/));
});

test('a time or a place in the wrong form is refused with the right one', async (t) => {
  const store = await openStore(t);
  const [stream, feed] = [await store.stream('a'), await store.feed('f', { prefix: 'a' })];
  const plain = Temporal.PlainDateTime.from('2026-01-31T12:00') as never;
  await assert.rejects(stream.append('', { timestamp: plain }), refused(/no time zone/));
  await assert.rejects(async () => collect(stream.read({ since: plain })), refused(/no time zone/));
  for (const from of [new Date(), Temporal.Now.instant()] as never[])
    await assert.rejects(async () => collect(stream.read({ from })), refused(/write from: \{ timestamp/));
  const from = { refrence: 'r' } as never;
  for (const source of [stream, feed])
    await assert.rejects(async () => collect(source.read({ from })), refused(/write from\.reference/));
  await assert.rejects(open({ temporary: true, replica: { target: 's3://bucket' } }), refused(/path or file URL/));
});
