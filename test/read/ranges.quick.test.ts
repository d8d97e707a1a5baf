/** Reads with `to`. That adjacent ranges fit together is a property in `reading-backwards.system.alone.test.ts`. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import type { ReadOptions, Store, Stream } from '../../src/index.ts';
import { openInThread } from '../support/single-thread.ts';
import { coded, collect } from '../support/test-store.ts';

async function streamWith(t: TestContext, timestamps: readonly number[]): Promise<{ store: Store; stream: Stream }> {
  const store = await openInThread(t, { compaction: false });
  const stream = await store.stream('s');
  await stream.appendMany(timestamps.map((timestamp) => ({ value: '1', timestamp })));
  return { store, stream };
}

async function offsetsOf(records: AsyncIterable<{ offset: number }>): Promise<number[]> {
  return (await collect(records)).map(({ offset }) => offset);
}

test('every way to read ends before the place', async (t) => {
  const { stream } = await streamWith(t, [10, 20, 20, 30, 40]);
  await stream.storeOffset('billing', 0);
  const cases: [ReadOptions, number[]][] = [
    [{ from: 1, to: 3 }, [1, 2]],
    [{ from: 3, to: 1 }, []],
    [{ from: 3, to: 99 }, [3, 4]],
    [{ to: 3, limit: 1 }, [0]],
    [{ from: { timestamp: 40 }, to: 2 }, []],
    [{ from: { reference: 'billing' }, to: 3 }, [1, 2]],
    [{ reverse: true, to: 2 }, [4, 3]],
    [{ reverse: true, from: 1, to: -1 }, [1, 0]],
    [{ reverse: true, to: 99 }, []],
  ];
  for (const [options, expected] of cases) {
    for (const records of [stream.read(options), stream.readable(options), stream.json().read(options)]) {
      assert.deepEqual(await offsetsOf(records), expected, JSON.stringify(options));
    }
  }
  assert.equal((await collect(stream.readBatches({ to: 3 }))).at(-1)?.nextOffset, 3);
});

test('a follower waits for the end, and needs no record behind an offset', async (t) => {
  const { stream } = await streamWith(t, [10]);
  const records = stream.read({ to: 2, follow: true });
  await records.next();
  const rest = offsetsOf(records);
  await stream.append('1');
  assert.deepEqual(await rest, [1]);
});

test('a trim counts only inside the range', async (t) => {
  const { store, stream } = await streamWith(t, [1, 2, 3, 4, 5]);
  await store.flush();
  await stream.append('1');
  const gaps: number[][] = [];
  const skipped = (...gap: number[]): number => gaps.push(gap);
  const [above, across] = [
    stream.read({ reverse: true, to: 3, onTrimmed: 'error' }),
    stream.read({ reverse: true, to: 1, skipped }),
  ];
  await Promise.all([above.next(), across.next()]);
  await stream.trim(4);
  assert.deepEqual([await offsetsOf(above), await offsetsOf(across)], [[4], [4]]);
  assert.deepEqual(await offsetsOf(stream.read({ from: 0, to: 2, onTrimmed: 'skip', skipped })), []);
  assert.deepEqual(gaps.map(String), ['2,4', '0,2']);
  await assert.rejects(collect(stream.read({ from: 0, to: 2 })), coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE'));
});

test('what is no end is refused', async (t) => {
  const { stream } = await streamWith(t, [1]);
  for (const to of [null, '3', 'last', 3n, new Date(), {}, { timestamp: 1 }]) {
    assert.throws(() => stream.read({ to } as unknown as ReadOptions), {
      code: 'ERR_MILLRACE_INVALID_ARGUMENT',
      message: /option until/,
    });
  }
  for (const to of [-1, 1.5, NaN]) assert.throws(() => stream.read({ to }), coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE'));
});

test('a record from the future hides none from a read that starts at a time', async (t) => {
  const { stream } = await streamWith(t, [10, 99, 20, 30, 40]);
  assert.deepEqual(await offsetsOf(stream.read({ from: { timestamp: 30 } })), [1, 2, 3, 4]);
  assert.deepEqual(await offsetsOf(stream.read({ from: { timestamp: 30 }, reverse: true })), [3, 2, 1, 0]);
});

test('a time may be an instant, with or without a zone', async (t) => {
  const { stream } = await streamWith(t, [10, 20, 30]);
  const instant = Temporal.Instant.fromEpochMilliseconds(20);
  for (const time of [instant, instant.toZonedDateTimeISO('Asia/Tokyo')]) {
    assert.deepEqual(await offsetsOf(stream.read({ since: time })), [1, 2]);
    assert.deepEqual(await offsetsOf(stream.json().read({ until: time })), [0]);
    assert.deepEqual(await offsetsOf(stream.read({ from: { timestamp: time }, reverse: true })), [1, 0]);
  }
});

test('a start with a second field is refused', async (t) => {
  const { stream } = await streamWith(t, [1]);
  for (const from of [
    { reference: 'a', timestamp: 1 },
    { reference: 'a', offset: 1 },
    { timestamp: 1, limit: 1 },
  ]) {
    assert.throws(() => stream.read({ from }), coded('ERR_MILLRACE_INVALID_ARGUMENT'));
  }
});
