/** Consumers and publishers of stores whose logs carry no tracking. */
import assert from 'node:assert/strict';
import { PUBLISHERS_MAX, REFERENCES_MAX } from '../../limits/limits.ts';
import type { CommitAnswer, Coordinator, PendingLastId } from '../../coordinator/coordinator.ts';
import { commitRuns, makeStream, offsetMap, reserveKey, sampleCommit, sampleRun } from './samples.ts';
import type { Bench } from './bench.ts';

function pendingId(
  reference: string,
  previousId: number | undefined,
  publishingId: number,
  offset: number,
): PendingLastId {
  return { reference, previousId, publishingId, offset };
}

/** Commits ten records that the coordinator places. */
async function publish(
  coordinator: Coordinator,
  streamId: number,
  ...publishers: readonly PendingLastId[]
): Promise<CommitAnswer> {
  const key = await reserveKey(coordinator);
  return coordinator.commitObject(sampleCommit(key, [sampleRun(streamId, 0, 10, { publishers })], { relative: true }));
}

async function offsetsOf(coordinator: Coordinator, streamId: number): Promise<ReadonlyMap<string, number>> {
  return (await coordinator.trackedOffsets(streamId)).offsets;
}

export function references({ test, coordinator, reopen }: Bench): void {
  test('one consumer more than a stream may have is refused, until one goes', async () => {
    const streamId = await makeStream(coordinator, 'read');
    await commitRuns(coordinator, [sampleRun(streamId, 0, 10)]);
    const names = Array.from({ length: REFERENCES_MAX }, (_, index) => `reader-${index}`);
    await coordinator.storeOffsets(streamId, new Map(names.map((name) => [name, 1])));
    const tooMany = { code: 'ERR_MILLRACE_TOO_MANY_REFERENCES' };
    await assert.rejects(coordinator.storeOffsets(streamId, offsetMap({ 'one more': 1 })), tooMany);
    const swap = offsetMap({ 'one more': 1, 'reader-7': undefined });
    await coordinator.storeOffsets(streamId, swap);
    const offsets = await offsetsOf(coordinator, streamId);
    assert.deepEqual([offsets.size, offsets.get('one more'), offsets.has('reader-7')], [REFERENCES_MAX, 1, false]);
  });

  test('the publisher whose latest record lies lowest is forgotten when there is one too many', async () => {
    const streamId = await makeStream(coordinator, 'written');
    const publishers = Array.from({ length: PUBLISHERS_MAX }, (_, index) =>
      pendingId(`p${index}`, undefined, 1, index),
    );
    const runs = [sampleRun(streamId, 0, PUBLISHERS_MAX, { publishers })];
    await coordinator.commitObject(sampleCommit(await reserveKey(coordinator), runs, { relative: true }));
    await publish(coordinator, streamId, pendingId('p0', 1, 2, 0));
    await publish(coordinator, streamId, pendingId('one more', undefined, 1, 9));
    assert.equal(await coordinator.publisherMark(streamId, 'p1'), undefined);
    assert.deepEqual(
      [await coordinator.publisherMark(streamId, 'p0'), await coordinator.publisherMark(streamId, 'p2')],
      [
        { publishingId: 2, offset: PUBLISHERS_MAX },
        { publishingId: 1, offset: 2 },
      ],
    );
  });

  test('the store id is one of 16 bytes that stays the same', async () => {
    const { storeId } = coordinator;
    assert.equal(storeId.length, 16);
    await reopen();
    assert.deepEqual([...coordinator.storeId], [...storeId]);
  });

  test('offsets of consumers are stored, replaced and forgotten, and survive a reopening', async () => {
    const streamId = await makeStream(coordinator, 'read');
    await commitRuns(coordinator, [sampleRun(streamId, 0, 10)]);
    await coordinator.storeOffsets(streamId, offsetMap({ a: 3, ü: 9, gone: 1 }));
    await coordinator.storeOffsets(streamId, offsetMap({ a: 2, gone: undefined }));
    await reopen();
    assert.deepEqual(await offsetsOf(coordinator, streamId), offsetMap({ a: 2, ü: 9 }));
  });

  test('an offset that holds no record yet is refused, and none of its call is stored', async () => {
    const streamId = await makeStream(coordinator, 'read');
    await commitRuns(coordinator, [sampleRun(streamId, 0, 10)]);
    await assert.rejects(coordinator.storeOffsets(streamId, offsetMap({ a: 1, b: 10 })), {
      code: 'ERR_MILLRACE_OFFSET_OUT_OF_RANGE',
    });
    for (const reference of ['', 'x'.repeat(256), 'a\0b', '\ud800']) {
      await assert.rejects(coordinator.storeOffsets(streamId, new Map([[reference, 1]])), {
        code: 'ERR_MILLRACE_INVALID_REFERENCE',
      });
    }
    assert.deepEqual(await offsetsOf(coordinator, streamId), new Map());
  });

  test('consumers below the log start are not listed', async () => {
    const streamId = await makeStream(coordinator, 'read');
    await commitRuns(coordinator, [sampleRun(streamId, 0, 10)]);
    await coordinator.storeOffsets(streamId, offsetMap({ slow: 3, fast: 8 }));
    await coordinator.trim(streamId, 5);
    const offsets = offsetMap({ fast: 8 });
    assert.deepEqual(await coordinator.trackedOffsets(streamId), { offsets, firstOffset: 5, nextOffset: 10 });
    await coordinator.storeOffsets(streamId, offsetMap({ slow: 4, third: 5 }));
    assert.deepEqual(await offsetsOf(coordinator, streamId), offsetMap({ fast: 8, third: 5 }));
  });

  test('what is kept of consumers below the log start, if anything, is what they stored', async () => {
    const streamId = await makeStream(coordinator, 'read');
    await commitRuns(coordinator, [sampleRun(streamId, 0, 10)]);
    const stored = offsetMap({ slow: 1, done: 4, fast: 8 });
    await coordinator.storeOffsets(streamId, stored);
    await coordinator.trim(streamId, 5);
    await coordinator.storeOffsets(streamId, stored);
    const { offsets } = await coordinator.trackedOffsets(streamId, { belowStart: true });
    assert.equal(offsets.get('fast'), 8);
    for (const [reference, offset] of offsets) assert.equal(offset, stored.get(reference));
  });

  test('a stream takes its consumers and publishers with it', async () => {
    const streamId = await makeStream(coordinator, 'read');
    await publish(coordinator, streamId, pendingId('p', undefined, 4, 9));
    await coordinator.storeOffsets(streamId, offsetMap({ a: 3 }));
    await coordinator.deleteStream(streamId);
    const missing = { code: 'ERR_MILLRACE_STREAM_NOT_FOUND' };
    await assert.rejects(coordinator.trackedOffsets(streamId), missing);
    await assert.rejects(coordinator.publisherMark(streamId, 'p'), missing);
    await assert.rejects(coordinator.storeOffsets(streamId, offsetMap({ a: 3 })), missing);
  });

  test('a publisher moves with the run that holds its records', async () => {
    const streamId = await makeStream(coordinator, 'written');
    assert.equal(await coordinator.publisherMark(streamId, 'p'), undefined);
    await publish(coordinator, streamId, pendingId('p', undefined, 0, 4), pendingId('q', undefined, 7, 9));
    await publish(coordinator, streamId, pendingId('p', 0, 30, 2));
    await reopen();
    assert.deepEqual(await coordinator.publisherMark(streamId, 'p'), { publishingId: 30, offset: 12 });
    assert.deepEqual(await coordinator.publisherMark(streamId, 'q'), { publishingId: 7, offset: 9 });
  });

  test('a run is refused alone when a publisher of its has moved on, also when it is committed again', async () => {
    const streamId = await makeStream(coordinator, 'written');
    const other = await makeStream(coordinator, 'other');
    await publish(coordinator, streamId, pendingId('p', undefined, 5, 9));
    const publishers = [pendingId('fresh', undefined, 1, 0), pendingId('p', undefined, 6, 9)];
    const runs = [sampleRun(streamId, 0, 10, { publishers }), sampleRun(other, 0, 10)];
    const commit = sampleCommit(await reserveKey(coordinator), runs, { relative: true });
    const answer = await coordinator.commitObject(commit);
    assert.deepEqual(answer.runs, [
      { streamId, firstOffset: undefined, refused: true },
      { streamId: other, firstOffset: 0 },
    ]);
    await reopen();
    assert.deepEqual(await coordinator.commitObject(commit), { runs: answer.runs, replayed: true });
    assert.equal((await coordinator.streamTotals(streamId)).nextOffset, 10);
    assert.equal(await coordinator.publisherMark(streamId, 'fresh'), undefined);
    assert.deepEqual(await coordinator.publisherMark(streamId, 'p'), { publishingId: 5, offset: 9 });
  });

  test('an object of which every run is refused is deleted', async () => {
    const streamId = await makeStream(coordinator, 'written');
    const key = await reserveKey(coordinator);
    const runs = [sampleRun(streamId, 0, 10, { publishers: [pendingId('p', 3, 6, 9)] })];
    const { runs: answers } = await coordinator.commitObject(sampleCommit(key, runs, { relative: true }));
    assert.equal(answers[0]?.refused, true);
    assert.deepEqual(await coordinator.classifyKeys([key]), ['deleting']);
  });

  for (const [who, previousId] of [
    ['behind', 4],
    ['ahead of', 6],
  ] as const) {
    test(`a pending id from ${who} where its publisher is says that somebody else has published`, async () => {
      const streamId = await makeStream(coordinator, 'written');
      await publish(coordinator, streamId, pendingId('p', undefined, 5, 9));
      const { runs } = await publish(coordinator, streamId, pendingId('p', previousId, 7, 0));
      assert.equal(runs[0]?.refused, true);
      assert.deepEqual(await coordinator.publisherMark(streamId, 'p'), { publishingId: 5, offset: 9 });
      assert.equal((await coordinator.streamTotals(streamId)).nextOffset, 10);
    });
  }

  test('pending ids that cannot be are refused before anything changes', async () => {
    const streamId = await makeStream(coordinator, 'written');
    const invalid = { code: 'ERR_MILLRACE_INVALID_ARGUMENT' };
    await assert.rejects(publish(coordinator, streamId, pendingId('p', undefined, 5, 10)), invalid);
    await assert.rejects(publish(coordinator, streamId, pendingId('p', 5, 5, 0)), invalid);
    await assert.rejects(publish(coordinator, streamId, pendingId('p', undefined, -1, 0)), invalid);
    await assert.rejects(
      publish(coordinator, streamId, pendingId('p', undefined, 1, 0), pendingId('p', undefined, 2, 1)),
      invalid,
    );
    await assert.rejects(publish(coordinator, streamId, pendingId('', undefined, 1, 0)), {
      code: 'ERR_MILLRACE_INVALID_REFERENCE',
    });
    assert.equal((await coordinator.streamTotals(streamId)).nextOffset, 0);
  });
}
