import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import { atOnce } from '../../src/base/slices.ts';
import type { FeedCoordinator } from '../../src/coordinator/feeds.ts';
import { stateEvent } from '../../src/coordinator/manifest/event-codec.ts';
import { snapshotRow } from '../../src/coordinator/manifest/snapshot-rows.ts';
import { listStreams } from '../../src/coordinator/queries/stream-queries.ts';
import { violations } from '../../src/coordinator/state/invariants.ts';
import { State } from '../../src/coordinator/state/state.ts';
import { readEntries } from '../../src/record/feed-page.ts';
import { commitRuns, makeStream, PLAIN, reserveKey } from '../../src/testing/coordinator/samples.ts';
import { sampleBatches, sampleRun } from '../../src/testing/coordinator/samples.ts';
import { SimulatedDisk } from '../../src/testing/disk/simulated-disk.ts';
import { coded, numbered } from '../support/test-store.ts';
import { openOver } from './fixture.ts';

const RELATIVE = { relative: true };

/** Streams 1 to 3 are in the feed, whose index is stream 5. */
async function withFeed(logBytesMin = 2 ** 22) {
  const disk = new SimulatedDisk({ directories: ['/store'] });
  const coordinator = await openOver(disk, { logBytesMin });
  for (const name of ['a', 'a2', 'a3', 'b']) await makeStream(coordinator, name);
  await coordinator.declareFeed('f', 'a');
  return { disk, coordinator };
}

/** Each as `stream:offset+count`. */
async function entriesOf(coordinator: FeedCoordinator, streamId: number, from = 0, maxBytes = Infinity) {
  const entries: string[] = [];
  for (const { bytes } of (await coordinator.feedJournal(streamId, from, maxBytes)).pages) {
    readEntries(bytes, { add: (id, offset, count) => void entries.push(`${id}:${offset}+${count}`) });
  }
  return entries;
}

suite('the journal of a feed', () => {
  test('has accepted runs in the order of batches and parts, and nothing of refusals or replays', async () => {
    const { coordinator } = await withFeed();
    await coordinator.declareFeed('longer', 'a3');
    const runs = [1, 1, 1, 2, 3, 4].map((streamId) => sampleRun(streamId, 0, 2));
    const part = (run: number, expectedOffset?: number) => ({ streamId: runs[run]!.streamId, run, expectedOffset });
    const batches = [[part(4), part(5), part(0)], [part(1, 0)], [part(3)]];
    const commit = sampleBatches(await reserveKey(coordinator), runs, batches);
    await coordinator.commitBatches(commit);
    assert.equal((await coordinator.commitBatches(commit)).replayed, true);
    assert.deepEqual(await entriesOf(coordinator, 5), ['3:0+2', '1:0+2', '2:0+2', '1:2+2']);
    assert.deepEqual(await entriesOf(coordinator, 6), ['3:0+2']);
  });

  test('begins with what the streams hold, in pages of bounded size', async () => {
    const { coordinator } = await withFeed();
    const ids = await Promise.all(numbered(2_500, 'c').map((name) => makeStream(coordinator, name)));
    await commitRuns(
      coordinator,
      ids.map((id) => sampleRun(id, 0, 3)),
      RELATIVE,
    );
    await coordinator.trim(6, 2);
    const index = await coordinator.declareFeed('late', 'c');
    assert.deepEqual(await coordinator.declareFeed('late', 'other'), index);
    assert.deepEqual(await entriesOf(coordinator, index.streamId), ['6:2+1', ...ids.slice(1).map((id) => `${id}:0+3`)]);
    assert.equal((await entriesOf(coordinator, index.streamId, 7, 1)).length, 1_024);
    assert.equal((await coordinator.stats()).streams, 2_504);
    await coordinator.deleteStream(index.streamId);
    assert.deepEqual(await coordinator.journalSizes(), []);
    await assert.rejects(coordinator.feedJournal(index.streamId, 0, 0), coded('ERR_MILLRACE_STREAM_NOT_FOUND'));
  });

  for (const [kept, logBytesMin] of [
    ['log', 2 ** 22],
    ['snapshots', 1],
  ] as const) {
    test(`continues its index, also from the ${kept}`, async () => {
      const { coordinator, disk } = await withFeed(logBytesMin);
      for (const streamId of [1, 2, 3]) await commitRuns(coordinator, [sampleRun(streamId, 0, 2)], RELATIVE);
      await commitRuns(coordinator, [sampleRun(5, 0, 4)]);
      await assert.rejects(commitRuns(coordinator, [sampleRun(5, 0, 6)]), coded('ERR_MILLRACE_CONFLICT'));
      await coordinator.close();
      const again = await openOver(disk);
      await commitRuns(again, [sampleRun(1, 0, 1)], RELATIVE);
      assert.deepEqual(await again.feedJournal(5, 3, 99), { firstPosition: 4, nextPosition: 7, pages: [] });
      assert.deepEqual(await entriesOf(again, 5, 5), ['3:0+2', '1:2+1']);
      assert.deepEqual(await again.journalSizes(), [{ streamId: 5, pages: 2, bytes: 8 }]);
      await again.storeOffsets(5, new Map([['r', 6]]));
      await assert.rejects(again.storeOffsets(5, new Map([['r', 7]])), coded('ERR_MILLRACE_OFFSET_OUT_OF_RANGE'));
      assert.deepEqual(await again.verify(), []);
    });
  }

  test('is verified', () => {
    const state = new State();
    state.nextStreamId = 3;
    state.addStream(1, 'b', PLAIN);
    state.setMetadata(state.addStream(2, 'feed/f', PLAIN), '{"prefix":"a"}');
    state.feeds.append(2, { nextPosition: 5, bytes: Uint8Array.of(1, 2, 0, 0, 9, 1, 0, 0) });
    state.feeds.append(2, { nextPosition: 6, bytes: Uint8Array.of(1) });
    assert.deepEqual(
      violations(state).map((problem) => problem.replace('the journal of stream 2: ', '')),
      [
        'stream 1 is not in the feed',
        'stream 1 ends below offset 2',
        'stream 9 was never created',
        'a page starts at 2 instead of 0',
        'the index of a feed has an unfinished number',
      ],
    );
  });
});

suite('the index of a feed', () => {
  test('is listed without a look at other streams', () => {
    const state = new State();
    for (const [at, name] of ['feed/z', 'feed', 'feed/a'].entries()) state.addStream(at + 1, name, PLAIN);
    state.streams.values = () => assert.fail('all streams are scanned');
    assert.deepEqual(
      atOnce(listStreams(state, { prefix: 'feed/' })).map(({ streamId }) => streamId),
      [3, 1],
    );
  });
});
