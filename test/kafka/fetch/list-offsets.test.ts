import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SeededRandom } from '../../../src/base/random.ts';
import { Signal } from '../../../src/base/signal.ts';
import { CODES } from '../../../src/products/kafka/errors.ts';
import { LIST_OFFSETS, SEARCH_TIMEOUT } from '../../../src/products/kafka/fetch/list-offsets.ts';
import { OFFSET_FOR_LEADER_EPOCH } from '../../../src/products/kafka/fetch/offset-for-leader-epoch.ts';
import type { Fields } from '../../support/kafka.ts';
import { collect, numbered } from '../../support/test-store.ts';
import { isWaiting, openWorld, type World } from './world.ts';

async function list({ client }: World, names: string[], asked: object, version = 7): Promise<Fields[]> {
  const { topics } = await client.call(LIST_OFFSETS, version, {
    topics: names.map((name) => ({ name, partitions: [asked] })),
  });
  return topics.flatMap(({ partitions }: Fields) => partitions);
}

test('offsets agree with a scan through unordered appends, trims, truncations and compaction', async (t) => {
  const world = await openWorld(t);
  const { store } = world;
  const stream = await store.stream('a', { cleanup: 'compact' });
  const random = new SeededRandom(1);
  const below = (bound: number): number => random.uint32() % bound;
  const append = (): Promise<unknown> =>
    stream.appendMany(numbered(6).map((value) => ({ value, key: String(below(8)), timestamp: below(100) })));
  for (let step = 0; step < 120; step += 1) {
    const records = await collect(stream.read());
    const { firstOffset, durableOffset } = await stream.info();
    for (const timestamp of [-3, 0, below(100), 90, 2 ** 63]) {
      const least = timestamp < 0 ? Math.max(...records.map((each) => each.timestamp)) : timestamp;
      const expected = records.find((each) => each.timestamp >= least) ?? { offset: -1, timestamp: -1 };
      const [found] = await list(world, ['a'], { timestamp });
      assert.deepEqual([found.errorCode, found.offset, found.timestamp], [0, expected.offset, expected.timestamp]);
    }
    assert.equal((await list(world, ['a'], { timestamp: -2 }, 1 + below(7)))[0].offset, firstOffset);
    assert.equal((await list(world, ['a'], { timestamp: -1 }, 1 + below(7)))[0].offset, durableOffset);
    const offset = firstOffset + below(durableOffset - firstOffset + 1);
    const removals = [
      () => stream.trim(offset),
      () => stream.truncate({ after: offset - 1 }),
      () => store.compact({ force: true }),
    ];
    await [append, append, append, () => store.flush(), ...removals][below(7)]!();
  }
});

test('each partition is refused by itself', async (t) => {
  const world = await openWorld(t);
  for (const name of ['a', 'b']) await world.filled(name, 1);
  const codes = async (names: string[], asked: object, version = 7): Promise<number[]> =>
    (await list(world, names, asked, version)).map(({ errorCode }) => errorCode);
  assert.deepEqual(await codes(['a', 'a', 'b', 'c'], {}), [CODES.INVALID_REQUEST, 0, CODES.UNKNOWN_TOPIC_OR_PARTITION]);
  assert.deepEqual(await codes(['a'], { timestamp: -3 }, 6), [CODES.UNSUPPORTED_VERSION]);
  assert.deepEqual(await codes(['a'], { timestamp: -4 }), [CODES.UNSUPPORTED_VERSION]);
  assert.deepEqual(await codes(['a'], { currentLeaderEpoch: 1 }), [CODES.UNKNOWN_LEADER_EPOCH]);
});

test('a hanging search fails alone', async (t) => {
  const world = await openWorld(t);
  await world.filled('a', 1);
  await world.store.flush();
  const others = numbered(20, 's');
  await Promise.all(others.map((name) => world.filled(name, 1)));
  const [reached, answer] = [new Signal(), new Signal()];
  world.bucket.beforeRead = () => {
    reached.notify();
    return answer.wait();
  };
  const listing = list(world, ['a', ...others], { timestamp: 0 });
  await reached.wait();
  assert.ok(await isWaiting(listing));
  world.time.advance(SEARCH_TIMEOUT);
  assert.deepEqual(
    (await listing).map(({ errorCode }) => errorCode),
    [CODES.KAFKA_STORAGE_ERROR, ...others.map(() => 0)],
  );
});

test('epoch 0 ends where the partition does, and there is no other', async (t) => {
  const world = await openWorld(t);
  await world.filled('a', 3);
  const partitions = [{ leaderEpoch: 0 }, { leaderEpoch: 1 }, { leaderEpoch: -1 }, { partition: 1 }];
  for (const version of [1, 2, 3, 4]) {
    const { topics } = await world.client.call(OFFSET_FOR_LEADER_EPOCH, version, {
      topics: [{ topic: 'a', partitions }],
    });
    const ends = topics[0].partitions.map((end: Fields) => [end.errorCode, end.leaderEpoch, end.endOffset].join());
    assert.deepEqual(ends, ['0,0,3', '0,-1,-1', '0,-1,-1', '3,-1,-1']);
  }
});
