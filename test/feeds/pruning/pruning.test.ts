import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { SeededRandom } from '../../../src/base/random.ts';
import type { CompactionRunner } from '../../../src/compaction/rewrite/rewrite-job.ts';
import { TRACKING_ENTRY } from '../../../src/record/tracking-format.ts';
import { DAY, HOUR, keyed, plain } from '../../compaction/world.ts';
import { IndexedWorld, inTurn, type Row } from './indexed-world.ts';

async function withStreams(count: number, records: number) {
  const feed = await IndexedWorld.open();
  const ids: number[] = [];
  for (let at = 0; at < count; at += 1) ids.push(await feed.world.stream(`s${at}`));
  for (const streamId of ids) await feed.world.append({ streamId, records: plain(records), frameRecords: 500 });
  return { feed, world: feed.world, ids: ids as [number, number, number, ...number[]] };
}

test('exactly the entries with a record stay, whatever removed the others', async () => {
  for (let seed = 1; seed <= 6; seed += 1) {
    const random = new SeededRandom(seed);
    const feed = await IndexedWorld.open();
    const { world } = feed;
    const ids = [await world.stream('a'), await world.stream('b'), await world.stream('k', { cleanup: 'compact' })];
    const written: { position: number; row: Row }[] = [];
    for (let step = 1, position = 0; step <= 120; step += 1) {
      const streamId = ids[random.below(ids.length)] as number;
      const { firstOffset, nextOffset, epoch } = await world.coordinator.streamTotals(streamId);
      const some = random.below(Math.min(12, nextOffset - firstOffset) + 1);
      const choice = random.below(10);
      if (choice === 0) await world.coordinator.trim(streamId, firstOffset + some);
      else if (choice === 1)
        await world.coordinator.truncateStream({ streamId, nextOffset: nextOffset - some, epoch: epoch + 1 });
      else {
        const records = plain(1 + random.below(8)).map(() => ({ key: `${random.below(9)}`, value: `${position}` }));
        const row: Row = [streamId, nextOffset, records.length, epoch];
        await world.append({ streamId, records, epoch });
        await feed.index([row]);
        written.push({ position, row });
        position += records.length;
      }
      if (step % 60 > 0) continue;
      // Without merges, streams have more runs than one lookup returns.
      const isMerging = seed % 2 === 0;
      await (isMerging ? feed.agent().compact({ force: true }) : feed.prune());
      const left = new Set((await Promise.all(ids.map((id) => world.read(id)))).flat().map(({ value }) => value));
      assert.deepEqual(
        await feed.entries(),
        written.filter((entry) => left.has(`${entry.position}`)),
        `seed ${seed}`,
      );
    }
    await world.check();
  }
});

test('entries stay whose records or truncation are not committed yet', async () => {
  const {
    feed,
    world,
    ids: [a, b],
  } = await withStreams(2, 5);
  await world.coordinator.trim(a, 5);
  await feed.index([
    [a, 0, 3, 0],
    [b, 5, 2, 0],
    [a, 3, 4, 0],
    [b, 6, 1, 1],
  ]);
  const before = await feed.entries();
  await feed.prune();
  assert.deepEqual(await feed.entries(), before.slice(1));
});

test('entries stay whose records cannot be read, and the others still go', async () => {
  const {
    feed,
    world,
    ids: [gone],
  } = await withStreams(1, 10);
  const streamId = await world.stream('keyed', { cleanup: 'compact' });
  await world.append({ streamId, records: keyed(10, 2) });
  await world.coordinator.deleteStream(gone);
  await feed.agent().compact({ force: true });
  await world.memory.delete(await world.committedKeys());
  await feed.index(inTurn([gone, streamId], 10));
  assert.deepEqual((await feed.prune()).errors, []);
  assert.deepEqual(
    (await feed.entries()).map(({ row }) => row),
    inTurn([streamId], 10),
  );
});

test('a missing part of the index is reported', async () => {
  const { feed, world, ids } = await withStreams(2, 5);
  await world.memory.delete([await feed.index(inTurn(ids, 5))]);
  assert.deepEqual(
    (await feed.prune()).errors.map(({ code }) => code),
    ['ERR_MILLRACE_OBJECT_NOT_FOUND'],
  );
});

test('an index is rewritten once half of it is dead, and no page counts as a dropped record', async () => {
  const { feed, world, ids } = await withStreams(4, 20_000);
  await feed.index(inTurn(ids, 20_000));
  const before = await feed.entries();
  await world.coordinator.deleteStream(ids[0]);
  assert.equal((await feed.agent().compact()).jobs, 0);
  await world.coordinator.deleteStream(ids[1]);
  await world.coordinator.deleteStream(ids[2]);
  await world.coordinator.trim(ids[3] as number, 1_000);
  const { jobs, recordsDropped } = await feed.agent().compact();
  assert.deepEqual({ jobs, recordsDropped }, { jobs: 1, recordsDropped: 0 });
  assert.deepEqual(
    await feed.entries(),
    before.filter(({ row }) => row[0] === ids[3] && row[1] >= 1_000),
  );
  assert.equal((await feed.agent().compact()).jobs, 0);
  assert.deepEqual(new Set(feed.chunksRead), new Set([feed.indexId]), 'dense runs are judged without a read');
});

test('a large index without dead entries is only sampled, and not again while the store is idle', async (t) => {
  const { feed, world, ids } = await withStreams(2, 200);
  for (let at = 0; at < 200; at += 1) await feed.index(inTurn(ids, 1, at));
  const agent = feed.agent({ minFirstGenerationAge: HOUR, maxFirstGenerationAge: HOUR });
  await agent.compact();
  assert.ok(feed.chunksRead.length > 0 && feed.chunksRead.length <= 32, `${feed.chunksRead.length} chunks`);
  await feed.index(inTurn(ids, 2_000, 200));
  agent.start();
  t.after(() => agent.stop());
  const readsIn = async (hours: number): Promise<number> => {
    feed.chunksRead.length = 0;
    for (let hour = 0; hour < hours; hour += 1) {
      world.clock.advance(HOUR);
      while (agent.counters.lastSuccessAt !== world.clock.now()) await nextTurn();
    }
    return feed.chunksRead.length;
  };
  assert.ok((await readsIn(12)) > 0);
  assert.equal(await readsIn(48), 0);
});

test('passes that end after one job each go on where it is needed', async () => {
  const { feed, world, ids } = await withStreams(2, 8_000);
  for (let at = 0; at < 8; at += 1) await feed.index(inTurn(ids, 1_000, 1_000 * at));
  for (const id of ids) await world.coordinator.deleteStream(id);
  for (let left = 7; left >= 0; left -= 1) {
    const ending = new AbortController();
    const runner: CompactionRunner = { rewrite: (job) => world.rewrite(job).finally(() => ending.abort()) };
    const agent = feed.agent({ minInputs: 8 }, { runner, limits: { streamInputs: 1 } });
    await assert.rejects(agent.compact({ signal: ending.signal }), { code: 'ERR_MILLRACE_ABORTED' });
    assert.equal((await feed.entries()).length, 2_000 * left);
  }
});

test('spans beyond 2^32 and consumer positions survive every kind of job', async () => {
  const {
    feed,
    world,
    ids: [kept, huge],
  } = await withStreams(2, 6);
  const store = (offset: number, snapshot: boolean): Promise<string> =>
    world.append({
      streamId: feed.indexId,
      snapshot,
      tracking: [{ type: TRACKING_ENTRY.offset, reference: 'c', offset }],
    });
  for (let at = 0; at < 6; at += 1) {
    await feed.index([
      [kept, at, 1, 0],
      [huge, at * 2 ** 34, 2 ** 34, 0],
    ]);
    await store(at * 2 ** 33, at === 2);
  }
  const before = await feed.entries();
  const agent = feed.agent({}, { limits: { stepRuns: 5 } });
  await agent.compact({ force: true });
  assert.deepEqual(await feed.entries(), before);
  await world.coordinator.deleteStream(huge);
  await agent.compact({ force: true });
  assert.deepEqual((await world.tracking(feed.indexId)).offsets, { c: 5 * 2 ** 33 });
  await store(2 ** 35, true);
  world.clock.advance(31 * DAY);
  await agent.compact();
  await agent.compact({ force: true });
  assert.deepEqual(
    await feed.entries(),
    before.filter(({ row }) => row[0] === kept),
  );
  assert.deepEqual((await world.tracking(feed.indexId)).offsets, { c: 2 ** 35 });
  const { firstOffset, nextOffset, runs } = await world.coordinator.streamTotals(feed.indexId);
  assert.deepEqual([firstOffset, nextOffset, runs], [0, 6 * (2 ** 34 + 1), 1]);
  assert.deepEqual([agent.counters.recordsDropped, agent.counters.failures], [0, 0]);
  for (const { job, result } of world.jobs.slice()) {
    const dry = await world.rewrite({ ...job, isDry: true });
    assert.equal(dry.counters.writtenBytes, result.counters.writtenBytes);
  }
  await world.check();
});

test('an index is no stream that compact can be asked for', async () => {
  const feed = await IndexedWorld.open();
  await assert.rejects(feed.agent().compact({ stream: 'feed/all' }), { code: 'ERR_MILLRACE_STREAM_NOT_FOUND' });
});
