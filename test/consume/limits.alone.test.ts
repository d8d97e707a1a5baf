/** A consumer beyond each of its limits. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { Signal } from '../../src/base/signal.ts';
import { warningsOf } from '../support/coded-warnings.ts';
import { collect, numbered, openStore } from '../support/test-store.ts';
import { drain, fail, hang, HOUR, keyed, leaveWaiting, originOf, start } from './running.ts';

for (const [how, handler] of [
  ['fails', fail],
  ['hangs', hang],
] as const) {
  test(`a key that ${how} with more records than memory takes holds up no other, and keeps its order`, async (t) => {
    const stream = await (await openStore(t, { wal: {} })).stream('s');
    await stream.appendMany(keyed(...numbered(12_000), 'other'));
    const options = { concurrency: 2, attempts: Infinity, backoff: () => 50 };
    const consumer = start(
      t,
      stream,
      (record, context) => record.offset === 12_000 || handler(record, context),
      options,
    );
    await consumer.shows(stream, { offset: 12_000, lag: 12_000 });
    await consumer.stop();
    assert.deepEqual((await drain(t, stream)).values, numbered(12_000));
  });
}

test('beyond 100,000 waiting keys, new records wait with a warning until one is done', async (t) => {
  const warnings = warningsOf(t, 'MILLRACE_CONSUMER_FULL');
  const stream = await (await openStore(t, { wal: {} })).stream('s');
  await stream.appendMany(numbered(100_005));
  const [release, error] = [new Signal(), new Error('refused')];
  const consumer = start(
    t,
    stream,
    (record, context) => {
      if (record.offset === 0) return Promise.race([release.wait(), hang(record, context)]);
      return record.offset >= 100_000 || Promise.reject(error);
    },
    { concurrency: 8, backoff: () => HOUR },
  );
  await consumer.shows(stream, { waiting: 100_000, lag: 100_005 });
  assert.equal(warnings().length, 1);
  release.notify();
  await consumer.shows(stream, { lag: 99_999 });
});

test('a save that exceeds a batch is written in steps', async (t) => {
  const stream = await (await openStore(t)).stream('s');
  await stream.appendMany(numbered(1_500).map((value, at) => ({ key: String(at % 300), value })));
  await leaveWaiting(t, stream, 1_500);
  await start(t, stream, fail, { attempts: 1, concurrency: 300 }).shows(stream, { lag: 0 });
  assert.equal((await stream.lags())[0]?.deadLetters, 1_500);
});

for (const options of [{}, { maxRecordBytes: 1_024 }]) {
  test(`records with no room for a header wait and become dead letters whole: ${JSON.stringify(options)}`, async (t) => {
    const store = await openStore(t, options);
    const stream = await store.stream('s');
    const records = [
      { key: Buffer.from('k'), value: randomBytes(stream.maxRecordBytes - 1), headers: [] },
      { key: Buffer.from('k'), value: null, headers: Array.from({ length: 1_023 }, () => ['h', null] as const) },
    ];
    await stream.appendMany(records);
    await leaveWaiting(t, stream, 2);
    await stream.trim(2);
    await start(t, stream, fail, { attempts: 1 }).shows(stream, { lag: 0, deadLetters: 2 });
    const letters = await collect((await store.stream('dead.s.c')).read());
    for (const [at, record] of records.entries()) {
      const [{ note, offset }, { key, value, headers }] = [originOf(letters[2 * at]!), letters[2 * at + 1]!];
      assert.deepEqual([note, offset, { key, value, headers }], [true, at, record]);
    }
  });
}
