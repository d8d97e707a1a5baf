import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { KIB, MIB } from '../../src/limits/limits.ts';
import type { MillraceError } from '../../src/errors/millrace-error.ts';
import { coded, collect, numbered, openStore, texts } from '../support/test-store.ts';

const ring = { slots: 2, slotBytes: 256 * KIB };

for (const options of [{ wal: ring }, { wal: false, diskless: { ...ring, interval: 1 } }] as const) {
  test(`appendLines stores what a split gives, behind a full ring, ${options.wal ? 'with' : 'without'} a WAL`, async (t) => {
    const store = await openStore(t, options);
    const length = fc.oneof(fc.nat(3), fc.nat(300), fc.constantFrom(64 * KIB - 1, 64 * KIB, 100_000));
    const chunk = fc.record({ lengths: fc.array(length), isEnded: fc.boolean(), short: fc.constantFrom(0, 9_000) });
    let run = 0;
    const property = fc.property(fc.array(chunk, { maxLength: 4 }), async (chunks) => {
      const stream = await store.stream(`run-${(run += 1)}`);
      const expected: string[] = [];
      const appends = chunks.map(async ({ lengths, isEnded, short }) => {
        const lines = [...lengths.map((bytes, index) => ''.padEnd(bytes, `${index}\r`)), ...numbered(short), 'é'];
        const firstOffset = expected.push(...lines) - lines.length;
        const bytes = Buffer.from(lines.join('\n') + (isEnded ? '\n' : ''));
        const appended = stream.appendLines(bytes);
        bytes.fill(10);
        assert.equal(await appended, firstOffset);
      });
      await Promise.all(appends);
      assert.deepEqual(await texts(stream.read()), expected);
    });
    await fc.assert(property, { numRuns: 15 });
  });
}

test('appendLines writes up to 1 MiB in one block', async (t) => {
  const store = await openStore(t, { wal: { slots: 2, slotBytes: 4 * MIB, preallocate: true } });
  const stream = await store.stream('lines');
  const before = store.stats().wal?.blocks ?? NaN;
  await stream.appendLines(`${'x'.repeat(128)}\n`.repeat(MIB / 128));
  assert.equal(store.stats().wal?.blocks, before + 1);
});

test('appendLines takes conditions and signals, keeps the order of calls, and stores nothing that it refuses', async (t) => {
  const stream = await (await openStore(t, { maxRecordBytes: 10 })).stream('lines');
  assert.equal(await stream.appendLines('a\n\nb', { expectedOffset: 0 }), 0);
  assert.equal(await stream.appendLines(new Uint8Array(0)), 3);
  await assert.rejects(stream.appendLines('c', { expectedOffset: 0 }), coded('ERR_MILLRACE_OFFSET_CONFLICT'));
  await assert.rejects(stream.appendLines('c', { signal: AbortSignal.abort() }), coded('ERR_MILLRACE_ABORTED'));
  await assert.rejects(stream.appendLines('c\n12345678901'), coded('ERR_MILLRACE_RECORD_TOO_LARGE'));
  await assert.rejects(stream.appendLines(['c'] as never), coded('ERR_MILLRACE_INVALID_ARGUMENT'));
  await Promise.all([stream.truncate({ after: 1 }), stream.appendLines('d\n')]);
  assert.deepEqual(await texts(stream.read()), ['a', '', 'd']);
});

const FIELDS = { keyField: 'user.id', timestampField: 'at', timestampUnit: 's' } as const;
const event = (n: number, at: unknown = 2e9 + n) => JSON.stringify({ user: { id: n }, at, pad: 'é'.repeat(n % 99) });

for (const options of [{ wal: ring }, { wal: false, diskless: { ...ring, interval: 1 } }] as const) {
  test(`appendLines takes fields behind a full ring, ${options.wal ? 'with' : 'without'} a WAL`, async (t) => {
    const stream = await (await openStore(t, options)).stream('events');
    // The kernel leaves an exponent to the reader.
    const lines = Array.from({ length: 30_000 }, (_, n) => event(n, n % 1_000 === 7 ? `${2e9 + n}e0` : undefined));
    const appends = [0, 10_000, 20_000].map((first) => {
      const bytes = Buffer.from(`\n${lines.slice(first, first + 10_000).join('\n \n')}`);
      const appended = stream.appendLines(bytes, FIELDS);
      bytes.fill(0);
      return appended;
    });
    assert.deepEqual(await Promise.all(appends), [0, 10_000, 20_000]);
    assert.deepEqual(
      (await collect(stream.read())).map(({ key, timestamp, value }) => `${String(key)} ${timestamp} ${String(value)}`),
      lines.map((line, n) => `${n} ${1_000 * (2e9 + n)} ${line}`),
    );
  });
}

test('appendLines stores nothing of a chunk with a bad line, and gives its number', async (t) => {
  const stream = await (await openStore(t, { maxRecordBytes: 1_000 })).stream('events');
  const good = `${event(1)}\n\n`.repeat(3_000);
  for (const [bad, code] of [
    ['{"user":', 'ERR_MILLRACE_INVALID_ARGUMENT'],
    ['{"at":1,"user":{"id":"\ud800"}}', 'ERR_MILLRACE_INVALID_ARGUMENT'],
    ['{"at":1}', 'ERR_MILLRACE_INVALID_ARGUMENT'],
    [event(2, 'soon'), 'ERR_MILLRACE_INVALID_ARGUMENT'],
    [event(2) + ' '.repeat(1_000), 'ERR_MILLRACE_RECORD_TOO_LARGE'],
  ] as const) {
    await assert.rejects(stream.appendLines(`${good}${bad}\n${good}`, FIELDS), (error: MillraceError) => {
      assert.deepEqual([error.code, error.details['line']], [code, 6_001]);
      return true;
    });
  }
  for (const fields of [{ keyField: 5 }, { timestampUnit: 's' }, { timestampField: 'at', dateOrder: 'ydm' }]) {
    await assert.rejects(stream.appendLines('', fields as never), coded('ERR_MILLRACE_INVALID_ARGUMENT'));
  }
  assert.equal(await stream.appendLines(' \n', FIELDS), 0);
});

test('appendLines with fields takes conditions and signals, and keeps the order of calls', async (t) => {
  const stream = await (await openStore(t)).stream('events');
  const append = (n: number, more = {}) => stream.appendLines(event(n, '2040-01-31 12:00'), { ...FIELDS, ...more });
  assert.deepEqual(await Promise.all([append(0, { expectedOffset: 0 }), append(1), append(2)]), [0, 1, 2]);
  await assert.rejects(append(3, { expectedOffset: 0 }), coded('ERR_MILLRACE_OFFSET_CONFLICT'));
  await assert.rejects(append(3, { signal: AbortSignal.abort() }), coded('ERR_MILLRACE_ABORTED'));
  await Promise.all([stream.truncate({ after: 0 }), append(4), append(5, { expectedOffset: 2 }), append(6)]);
  assert.deepEqual(
    (await collect(stream.read())).map(({ key }) => String(key)),
    ['0', '4', '5', '6'],
  );
});
