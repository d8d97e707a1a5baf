import assert from 'node:assert/strict';
import { missingMethods } from '../../coordinator/component.ts';
import type { StreamFilter } from '../../coordinator/coordinator.ts';
import type { StreamConfig } from '../../record/stream-config.ts';
import { allRuns, commitRuns, makeStream, PLAIN, reserveKey, sampleCommit, sampleRun } from './samples.ts';
import type { Bench } from './bench.ts';
import { withCode } from '../object-store-contract.ts';

/** What a database's JSON type would reorder, round or refuse. */
const AWKWARD = String.raw`{"zz":"\u0000 \ud800 😀 \\u0000 ' $1","a":[1e+21,5e-324,{}],"__proto__":{"\u0000":1}}`;
const FULL: StreamConfig = {
  compression: 'none',
  retention: { maxBytes: 5, maxAge: 6 },
  cleanup: 'compact',
  deletionDeadline: 7,
};

export function streams({ test, coordinator, reopen }: Bench): void {
  test('the coordinator has every method that a store asks for', async () => {
    assert.deepEqual(missingMethods(coordinator), []);
  });

  test('a listing has only the streams that pass its filter', async () => {
    const streamIds = [await makeStream(coordinator, 'b2'), await makeStream(coordinator, 'a', FULL)];
    await makeStream(coordinator, 'b1');
    const names = async (filter: StreamFilter) => (await coordinator.streams(filter)).map(({ name }) => name).join();
    const filters = [{ prefix: 'b' }, { after: 'a', limit: 1 }, { streamIds }, { configured: true } as const];
    assert.deepEqual(await Promise.all(filters.map(names)), ['b1,b2', 'b1', 'b2,a', 'a']);
  });

  test('a stream is created once, and found by its name afterwards', async () => {
    const { stream, created } = await coordinator.createStream('orders', FULL);
    assert.equal(created, true);
    assert.deepEqual(stream, { streamId: stream.streamId, name: 'orders', config: FULL });
    assert.ok(stream.streamId >= 1);
    assert.deepEqual(await coordinator.findStream('orders'), stream);
    assert.equal(await coordinator.findStream('order'), undefined);
  });

  test('creating an existing stream returns it with its own config', async () => {
    const { stream } = await coordinator.createStream('orders', FULL);
    assert.deepEqual(await coordinator.createStream('orders', PLAIN), { stream, created: false });
  });

  test('creations of one name at the same time make one stream', async () => {
    const answers = await Promise.all(Array.from({ length: 20 }, () => coordinator.createStream('orders', PLAIN)));
    assert.equal(answers.filter(({ created }) => created).length, 1);
    assert.equal(new Set(answers.map(({ stream }) => stream.streamId)).size, 1);
  });

  test('a config is replaced as a whole', async () => {
    const streamId = await makeStream(coordinator, 'orders', FULL);
    const configured = await coordinator.configureStream(streamId, () => PLAIN);
    assert.deepEqual(configured, { streamId, name: 'orders', config: PLAIN });
    assert.deepEqual(await coordinator.findStream('orders'), configured);
  });

  test('changes of a config at the same time keep each other', async () => {
    const streamId = await makeStream(coordinator, 'orders', PLAIN);
    await Promise.all([
      coordinator.configureStream(streamId, (config) => ({ ...config, compression: 'none' })),
      coordinator.configureStream(streamId, (config) => ({ ...config, cleanup: 'compact' })),
      coordinator.configureStream(streamId, (config) => ({ ...config, deletionDeadline: 1_000 })),
    ]);
    const config = { ...PLAIN, compression: 'none', cleanup: 'compact', deletionDeadline: 1_000 };
    assert.deepEqual(await coordinator.findStream('orders'), { streamId, name: 'orders', config });
  });

  test('a change of a config that throws changes nothing', async () => {
    const streamId = await makeStream(coordinator, 'orders', FULL);
    const change = (): never => {
      throw new Error('not so');
    };
    await assert.rejects(coordinator.configureStream(streamId, change), /not so/);
    assert.deepEqual(await coordinator.findStream('orders'), { streamId, name: 'orders', config: FULL });
  });

  test('streams are listed by ascending id, and survive reopening', async () => {
    const ids: number[] = [];
    for (const name of ['c', 'a', 'ü/b', 'x'.repeat(255)]) ids.push(await makeStream(coordinator, name, FULL));
    const before = await coordinator.streams();
    assert.deepEqual(
      before.map(({ streamId }) => streamId),
      [...ids].sort((left, right) => left - right),
    );
    await reopen();
    assert.deepEqual(await coordinator.streams(), before);
  });

  test('a deleted stream is gone with its runs, and its id is never used again', async () => {
    const streamId = await makeStream(coordinator, 'orders');
    const key = await commitRuns(coordinator, [sampleRun(streamId, 0, 5)]);
    assert.equal(await coordinator.deleteStream(streamId), true);
    assert.equal(await coordinator.deleteStream(streamId), false);
    assert.equal(await coordinator.findStream('orders'), undefined);
    assert.deepEqual(await coordinator.classifyKeys([key]), ['deleting']);
    await reopen();
    const again = await makeStream(coordinator, 'orders');
    assert.ok(again > streamId);
    assert.deepEqual(await allRuns(coordinator, again), []);
  });

  test('a run of a stream that was deleted meanwhile becomes dead bytes', async () => {
    const gone = await makeStream(coordinator, 'gone');
    const here = await makeStream(coordinator, 'here');
    await coordinator.deleteStream(gone);
    const key = await reserveKey(coordinator);
    const commit = sampleCommit(key, [sampleRun(gone, 7, 5), sampleRun(here, 0, 5)]);
    const runs = [
      { streamId: gone, firstOffset: undefined },
      { streamId: here, firstOffset: 0 },
    ];
    assert.deepEqual(await coordinator.commitObject(commit), { runs, replayed: false });
    assert.deepEqual(await coordinator.commitObject(commit), { runs, replayed: true });
    const [object] = await coordinator.listObjects({});
    assert.equal(object!.liveBytes, 100);
    assert.equal(object!.liveRuns, 1);
  });

  test('an object of deleted streams alone is deleting at once, and its commit still answers a replay', async () => {
    const gone = await makeStream(coordinator, 'gone');
    await coordinator.deleteStream(gone);
    const key = await reserveKey(coordinator);
    const commit = sampleCommit(key, [sampleRun(gone, 0, 5)]);
    await coordinator.commitObject(commit);
    assert.deepEqual(await coordinator.classifyKeys([key]), ['deleting']);
    assert.equal((await coordinator.commitObject(commit)).replayed, true);
  });

  test('questions about a stream that does not exist are refused', async () => {
    const notFound = withCode('ERR_MILLRACE_STREAM_NOT_FOUND');
    await assert.rejects(
      coordinator.configureStream(99, () => PLAIN),
      notFound,
    );
    await assert.rejects(coordinator.findRuns(99, 0, { maxRuns: 1, maxBytes: 1 }), notFound);
    await assert.rejects(coordinator.findTrackingRuns(99), notFound);
    await assert.rejects(coordinator.listOffsets(99, 0), notFound);
    await assert.rejects(coordinator.streamTotals(99), notFound);
    await assert.rejects(coordinator.trim(99, 0), notFound);
    const key = await reserveKey(coordinator);
    await assert.rejects(coordinator.commitObject(sampleCommit(key, [sampleRun(99, 0, 1)])), notFound);
    assert.deepEqual(await coordinator.classifyKeys([key]), ['reserved']);
  });

  for (const name of ['', 'x'.repeat(256), 'é'.repeat(128), '\ud800']) {
    test(`a name of ${name.length} characters that cannot be stored exactly is refused`, async () => {
      await assert.rejects(coordinator.createStream(name, PLAIN), withCode('ERR_MILLRACE_INVALID_STREAM_NAME'));
    });
  }

  test('a config that cannot be stored is refused', async () => {
    const bad: Partial<Record<keyof StreamConfig, unknown>>[] = [
      { compression: 'zip' },
      { cleanup: 'burn' },
      { retention: { maxBytes: -1 } },
      { retention: { maxAge: 0.5 } },
      { deletionDeadline: 0 },
    ];
    for (const part of bad) {
      const config = { ...PLAIN, ...part } as StreamConfig;
      await assert.rejects(coordinator.createStream('bad', config), withCode('ERR_MILLRACE_INVALID_ARGUMENT'));
    }
    assert.deepEqual(await coordinator.streams(), []);
  });
}

export function metadata({ test, coordinator, reopen }: Bench): void {
  const stored = async (): Promise<string | undefined> =>
    JSON.stringify((await coordinator.findStream('orders'))?.config.metadata);

  test('keyCompaction is kept until it is cleared, and reaches jobs', async () => {
    const keyCompaction = { minLag: 5, maxLag: Number.MAX_SAFE_INTEGER, tombstoneRetention: 0 };
    const streamId = await makeStream(coordinator, 'orders', { keyCompaction });
    await commitRuns(coordinator, [sampleRun(streamId, 0, 10)]);
    await reopen();
    const stream = { streamId, name: 'orders', config: { ...PLAIN, keyCompaction } };
    assert.deepEqual(await coordinator.streams({ configured: true }), [stream]);
    const inputKeys = (await coordinator.listObjects({ state: 'committed' })).map(({ key }) => key);
    const job = await coordinator.claimJob('worker', { kind: 'rewrite', inputKeys, hints: {} }, 1_000);
    assert.deepEqual(job?.streams[0]?.stream.config, stream.config);
    await coordinator.configureStream(streamId, () => PLAIN);
    await reopen();
    assert.deepEqual((await coordinator.findStream('orders'))?.config, PLAIN);
  });

  test('metadata is kept exactly until it is replaced or cleared', async () => {
    const metadata = JSON.parse(AWKWARD) as Record<string, unknown>;
    const streamId = await makeStream(coordinator, 'orders', { metadata });
    await commitRuns(coordinator, [sampleRun(streamId, 0, 10)]);
    await coordinator.configureStream(streamId, (config) => ({ ...config, compression: 'none' }));
    await reopen();
    assert.equal(await stored(), AWKWARD);
    const config = { ...PLAIN, compression: 'none', metadata };
    assert.deepEqual(await coordinator.streams(), [{ streamId, name: 'orders', config }]);
    await coordinator.configureStream(streamId, () => ({ ...PLAIN, metadata: { owner: 'billing' } }));
    await reopen();
    assert.equal(await stored(), '{"owner":"billing"}');
    await coordinator.configureStream(streamId, () => PLAIN);
    await reopen();
    assert.deepEqual(await coordinator.findStream('orders'), { streamId, name: 'orders', config: PLAIN });
  });
}
