import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { KIB, MIB } from '../../src/limits/limits.ts';
import { coded, numbered, openStore, texts } from '../support/test-store.ts';

const ring = { slots: 2, slotBytes: 256 * KIB };

for (const options of [{ wal: ring }, { wal: false, diskless: { ...ring, interval: 1 } }] as const) {
  test(`appendLines stores what a split gives, behind a full ring, ${options.wal ? 'with' : 'without'} a WAL`, async (t) => {
    const store = await openStore(t, options);
    const length = fc.oneof(fc.nat(3), fc.nat(300), fc.constantFrom(64 * KIB - 1, 64 * KIB, 100_000));
    const chunk = fc.record({ lengths: fc.array(length), isEnded: fc.boolean(), short: fc.constantFrom(0, 9_000) });
    let run = 0;
    const property = fc.asyncProperty(fc.array(chunk, { maxLength: 4 }), async (chunks) => {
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
