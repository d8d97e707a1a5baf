/** Key compaction leaves offsets without records, also at the end of a chunk: a read may begin at each of them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { Stream } from '../../src/index.ts';
import { shortOrLong } from '../support/length.ts';
import { SINGLE_THREAD } from '../support/single-thread.ts';
import { collect, StoreFolder } from '../support/test-store.ts';
import { LoopShare } from '../../src/base/loop-share.ts';

const WAL = { slots: 2, slotBytes: 2 * 1024 * 1024 };

/** Some fill a chunk alone, so that the next one begins behind them. */
const records = fc.array(
  fc.record({ key: fc.constantFrom('a', 'b', 'c'), bytes: fc.constantFrom(10, 20_000, 70_000) }),
  {
    minLength: 1,
    maxLength: 15,
  },
);

async function offsetsFrom(stream: Stream, from: number): Promise<number[]> {
  return (await collect(stream.read({ from }))).map(({ offset }) => offset);
}

test('a read that begins where no record is left goes on at the next one', async (t) => {
  const store = await new StoreFolder(t, SINGLE_THREAD).open({ wal: WAL, compaction: false });
  let number = 0;
  await fc.assert(
    fc.property(records, async (values) => {
      number += 1;
      const stream = await store.stream(`s${number}`, { cleanup: 'compact' });
      for (const { key, bytes } of values) await stream.append(Buffer.alloc(bytes, key), { key });
      await store.flush();
      await store.compact({ stream: stream.name, force: true });
      const left = [...new Map(values.map(({ key }, offset) => [key, offset])).values()].sort((a, b) => a - b);
      for (let from = 0; from <= values.length; from += 1) {
        const expected = left.filter((offset) => offset >= from);
        assert.deepEqual(await offsetsFrom(stream, from), expected, `from ${from}`);
        if (from === values.length) continue;
        await stream.storeOffset('consumer', from);
        const resumed = await collect(stream.read({ from: { reference: 'consumer' } }));
        assert.deepEqual(
          resumed.map(({ offset }) => offset),
          expected.filter((offset) => offset > from),
        );
      }
    }),
    { numRuns: shortOrLong(10, 25) },
  );
});

test('a read from the last record finds it where compaction has taken away what was behind it', async (t) => {
  const store = await new StoreFolder(t, SINGLE_THREAD).open({ wal: WAL, compaction: false });
  let number = 0;
  await fc.assert(
    fc.property(records, fc.nat(), async (values, truncatedAt) => {
      number += 1;
      const stream = await store.stream(`s${number}`, { cleanup: 'compact' });
      for (const { key, bytes } of values) await stream.append(Buffer.alloc(bytes, key), { key });
      await store.flush();
      await store.compact({ stream: stream.name, force: true });
      await stream.truncate({ after: truncatedAt % values.length });
      const left = await offsetsFrom(stream, 0);
      const last = async (): Promise<number[]> =>
        (await collect(stream.read({ from: 'last' }))).map(({ offset }) => offset);
      assert.deepEqual(await last(), left.slice(-1));
      await stream.append('behind it');
      assert.deepEqual(await last(), [(truncatedAt % values.length) + 1]);
    }),
    { numRuns: 25 },
  );
});

for (const [what, change, expected] of [
  ['an append', (stream: Stream) => stream.appendMany(['x', 'y', 'z']), [5, 6, 7, 8]],
  ['a truncation', (stream: Stream) => stream.truncate({ after: 2 }), [0]],
] as const) {
  test(`a read from the last record misses nothing when ${what} overtakes its search`, async (t) => {
    const store = await new StoreFolder(t, SINGLE_THREAD).open({ wal: WAL, compaction: false });
    const stream = await store.stream('s', { cleanup: 'compact' });
    for (const key of 'abbbbc') await stream.append(key, { key });
    await store.flush();
    await store.compact({ force: true });
    // The first thing that the search's cursor waits for.
    const overtake = async () => {
      await change(stream);
    };
    t.mock.method(LoopShare.prototype, 'pause', overtake, { times: 1 });
    const found = await collect(stream.read({ from: 'last' }));
    assert.deepEqual(
      found.map(({ offset }) => offset),
      expected,
    );
  });
}
