/** A filtered reader knows how far it has looked, in streams and feeds. */
import assert from 'node:assert/strict';
import { test, type TestContext } from 'node:test';
import { SeededRandom } from '../../src/base/random.ts';
import type { OpenOptions } from '../../src/index.ts';
import { MIB } from '../../src/limits/limits.ts';
import { ReadFilter } from '../../src/read/read-filter.ts';
import { SEED } from '../support/seed.ts';
import { coded, collect, StoreFolder } from '../support/test-store.ts';

const WAL = { slots: 2, slotBytes: 4 * MIB, flushInterval: 3_600_000 };
const where = { n: 1 };
/** One record for each digit. Those with a 1 match. */
const records = (digits: string) => Array.from(digits, (digit) => `{"n":${digit}}`);
const offsetsOf = async (items: AsyncIterable<{ offset: number }>) =>
  (await collect(items)).map(({ offset }) => offset);

async function setUp(t: TestContext, options: Partial<OpenOptions> = { wal: WAL }) {
  const folder = new StoreFolder(t);
  const store = await folder.open({ compaction: false, ...options });
  const feed = await store.feed('f', { prefix: 's' });
  const stream = await store.stream('s');
  const addRuns = async (...runs: string[]) => {
    for (const run of runs) {
      await stream.appendMany(records(run));
      await store.flush();
    }
  };
  return { folder, store, feed, stream, addRuns };
}

for (const kind of ['stream', 'feed'] as const) {
  for (const options of [{ wal: WAL }, { wal: false, diskless: { interval: 1 } }] as const) {
    test(`a follower of a ${kind} ${options.wal ? 'with' : 'without'} a WAL is told its place as it moves`, async (t) => {
      const parts = await setUp(t, options);
      await parts.addRuns('010', '00');
      const seen: unknown[] = [];
      const later = ['000', '0', '10', '1'];
      const onCaughtUp = async (next: number) => {
        seen.push(`to ${next}`);
        await parts.stream.appendMany(records(later.shift()!));
      };
      for await (const { offset } of parts[kind].json().read({ where, follow: true, limit: 3, onCaughtUp }))
        seen.push(offset);
      assert.deepEqual(seen, [1, 'to 5', 'to 8', 'to 9', 9, 'to 11', 11]);
    });
  }

  test(`a consumer of a ${kind} that stores its place is not overtaken, also without follow`, async (t) => {
    const parts = await setUp(t);
    const source = parts[kind];
    const onCaughtUp = (next: number) => next > 0 && source.storeOffset('c', next - 1);
    const read = (limit = Infinity) =>
      offsetsOf(source.read({ from: { reference: 'c' }, where, onTrimmed: 'error', onCaughtUp, limit }));
    assert.deepEqual(await read(), []);
    await parts.addRuns('110', '00');
    assert.deepEqual([await read(1), await source.queryOffset('c')], [[0], undefined]);
    assert.deepEqual([await read(), await read(), (await source.offsets())[0]?.lag], [[0, 1], [], 0]);
    await parts.stream.append(records('1')[0]!);
    await parts.stream.trim(5);
    assert.deepEqual(await read(), [5]);
  });

  test(`a ${kind} refuses a read by name with a filter by content, unless it says what a trim means`, async (t) => {
    const source = (await setUp(t))[kind];
    const from = { reference: 'c' };
    const refusal = coded('ERR_MILLRACE_INVALID_ARGUMENT', "onTrimmed: 'skip'", "onTrimmed: 'error'", 'onCaughtUp');
    for (const filter of [{ where }, { key: null }, { contains: 'x' }]) {
      assert.throws(() => source.readBatches({ from, ...filter }), refusal);
      await assert.rejects(
        source
          .json()
          .read({ from, ...filter, onInvalid: 'skip', limit: 0 })
          .next(),
        refusal,
      );
      for (const choice of [{ onTrimmed: 'skip' }, { onTrimmed: 'error' }, { skipped: String }, { from: 0 }] as const)
        assert.deepEqual(await collect(source.read({ from, ...filter, ...choice })), []);
    }
    assert.deepEqual(await collect(source.read({ from, since: '1h', until: '1s' })), []);
  });

  test(`a strict follower of a ${kind} that has had no match fails when it is overtaken`, async (t) => {
    const parts = await setUp(t);
    await parts.addRuns('0');
    const onCaughtUp = () => parts.addRuns('11').then(() => parts.stream.trim(2));
    const following = parts[kind].read({ where, follow: true, onTrimmed: 'error', onCaughtUp });
    await assert.rejects(following.next(), coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE'));
  });
}

test('a backward read has no use for onCaughtUp', async (t) => {
  const { stream } = await setUp(t);
  const refusal = coded('ERR_MILLRACE_INVALID_ARGUMENT', 'onCaughtUp');
  assert.throws(() => stream.read({ reverse: true, onCaughtUp: String }), refusal);
});

test('a follower gets a match after a short scan of large chunks or of many runs', async (t) => {
  const { store, stream, addRuns } = await setUp(t);
  const applied = t.mock.method(ReadFilter.prototype, 'apply');
  const batchesUntil = async (from: number) => {
    applied.mock.resetCalls();
    const batches = stream.readBatches({ from, where, follow: true });
    assert.equal((await batches.next()).value?.firstOffset, from);
    await batches.return(undefined);
    return applied.mock.callCount();
  };
  await addRuns('1');
  for (let run = 0; run < 3; run += 1) await stream.appendMany(Array<string>(32).fill('x'.repeat(60_000)));
  await store.flush();
  assert.ok((await batchesUntil(0)) < 25);
  await addRuns('1', ...Array<string>(80).fill('0'));
  assert.ok((await batchesUntil(97)) < 70);
});

test('the place moves over runs that are skipped unread, and is never ahead of a match that is held back', async (t) => {
  const { store, stream } = await setUp(t);
  for (const timestamp of [9, 1, 9, 9, 1, 1, 9]) {
    await stream.append('x', { timestamp });
    await store.flush();
  }
  const seen: unknown[] = [];
  const looked = ({ next }: { next: number }) => seen.at(-1) !== `to ${next}` && seen.push(`to ${next}`);
  const options = { until: 5, follow: true, to: 7, reuse: true };
  for await (const batch of stream.readWatched(options, { placeWatch: { looked } })) seen.push(batch.firstOffset);
  assert.deepEqual(seen, ['to 0', 'to 1', 1, 4, 5, 'to 7']);
});

test('a truncation drops the matches that a follower holds back, and they do not count towards its limit', async (t) => {
  const { stream, addRuns } = await setUp(t);
  await addRuns('1', '11', '0');
  const batches = stream.readBatches({ where, follow: true, limit: 4 });
  const seen = [...(await batches.next()).value!];
  await stream.truncate({ after: 1 });
  await addRuns('01', '1', '1');
  for await (const batch of batches) seen.push(...batch);
  assert.deepEqual(
    seen.map(({ offset, epoch }) => `${offset}.${epoch}`),
    ['0.0', '1.0', '3.1', '4.1'],
  );
});

test('a truncation below the start fails only a read that was given its offset', async (t) => {
  const { stream } = await setUp(t);
  const follow = async (from: 'next' | number | { timestamp: number }) => {
    await stream.truncate({ after: -1 });
    await stream.appendMany([1, 1, 1, 5].map((timestamp) => ({ value: '0', timestamp })));
    const matches = [1, 5, 1].map((timestamp) => ({ value: '{"n":1}', timestamp }));
    const onCaughtUp = () => stream.truncate({ after: 0 }).then(() => stream.appendMany(matches));
    return offsetsOf(stream.read({ from, where, follow: true, limit: 2, onCaughtUp }));
  };
  assert.deepEqual(await follow('next'), [1, 2]);
  assert.deepEqual(await follow({ timestamp: 5 }), [2, 3]);
  await assert.rejects(follow(3), coded('ERR_MILLRACE_STREAM_TRUNCATED'));
});

for (const readOnly of [false, true]) {
  test(`a ${readOnly ? 'read-only ' : ''}follower gets each match once, whatever is truncated behind it`, async (t) => {
    const { folder, store, stream } = await setUp(t);
    const source = readOnly ? await (await folder.open({ readOnly })).stream('s') : stream;
    const random = new SeededRandom(SEED);
    const got: number[] = [];
    let digits = '';
    let rounds = readOnly ? 8 : 60;
    const append = async (more: string) => {
      digits += more;
      await stream.appendMany(records(more));
      if (random.below(2) === 0) await store.flush();
    };
    const onCaughtUp = async (next: number) => {
      const matches = Array.from(digits.slice(0, next).matchAll(/1/g), ({ index }) => index);
      // A read-only store may show only a part of the last round.
      if (next !== digits.length && readOnly) return;
      assert.deepEqual([next, got], [digits.length, matches]);
      if (rounds-- === 0) return stream.truncate({ after: got.at(-1)! - 1 });
      const kept = (got.at(-1) ?? -1) + 1;
      digits = digits.slice(0, kept + random.below(digits.length - kept + 1));
      await stream.truncate({ after: digits.length - 1 });
      if (random.below(2) === 0) await store.flush();
      await append(Array.from({ length: 6 + random.below(6) }, () => Number(random.below(9) === 0)).join(''));
    };
    await append('100');
    await assert.rejects(async () => {
      for await (const { offset } of source.read({ where, follow: true, onCaughtUp })) got.push(offset);
    }, coded('ERR_MILLRACE_STREAM_TRUNCATED'));
    assert.equal(rounds, -1);
  });
}
