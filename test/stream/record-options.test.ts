/** Every way to append takes the same forms of options, and warns alike. */
import assert from 'node:assert/strict';
import { finished } from 'node:stream/promises';
import { test } from 'node:test';
import type { RecordOptions, Store, Stream } from '../../src/index.ts';
import { warningsOf } from '../support/coded-warnings.ts';
import { coded, openStore } from '../support/test-store.ts';

const DAY = 86_400_000;
let id = 0;
const WAYS: Record<string, (stream: Stream, options: RecordOptions, store: Store) => Promise<unknown>> = {
  append: (stream, options) => stream.append('1', options),
  appendMany: (stream, options) => stream.appendMany([{ value: '1', ...options }, '2']),
  conditional: async (stream, options) =>
    stream.append('1', { ...options, expectedOffset: (await stream.info()).nextOffset }),
  publisher: (stream, options) => stream.publisher('p').append((id += 1), '1', options),
  publisherMany: (stream, options) =>
    stream.publisher('p').appendMany([{ publishingId: (id += 1), value: '1', ...options }]),
  json: (stream, options) => stream.json().appendMany([{ value: 1, ...options }]),
  batch: (stream, options, store) =>
    store
      .batch()
      .append(stream, [{ value: '1', ...options }])
      .commit(),
  writable: (stream, options) => finished(stream.writable().end({ value: '1', ...options })),
};

for (const [name, append] of Object.entries(WAYS)) {
  test(`${name} takes a date and an object of headers, and warns once of expired timestamps`, async (t) => {
    const warnings = warningsOf(t, 'MILLRACE_EXPIRED_TIMESTAMP');
    const store = await openStore(t);
    const stream = await store.stream(name, { retention: { maxAge: 3 * DAY } });
    const timestamp = new Date(Date.now() - 2 * DAY);
    await append(stream, { timestamp, headers: { b: 'x', a: null } }, store);
    const record = await stream.json().get(0);
    assert.deepEqual([record?.timestamp, record?.headers], [timestamp.getTime(), Object.entries({ b: 'x', a: null })]);
    assert.deepEqual(warnings(), []);
    await stream.configure({ retention: { maxAge: DAY } });
    for (let round = 0; round < 2; round += 1) await append(stream, { timestamp }, store);
    assert.deepEqual(
      warnings().map((text) => text.split(':')[0]),
      [`stream ${name}`],
    );
    for (const invalid of [{ timestamp: new Date(NaN) }, { headers: new Map([['a', 'b']]) as never }])
      await assert.rejects(append(stream, invalid, store), coded('ERR_MILLRACE_INVALID_ARGUMENT'));
  });
}

test('the error for an object leads to the JSON view, and the view back to its stream', async (t) => {
  const stream = await (await openStore(t)).stream('orders');
  const advised = coded('ERR_MILLRACE_INVALID_ARGUMENT', 'json()');
  await assert.rejects(stream.append({ id: 1 } as never), advised);
  await assert.rejects(stream.appendMany([{ id: 1 } as never]), advised);
  assert.equal(stream.json().name, 'orders');
  assert.equal(stream.json().stream, stream);
});
