/** `retention.maxBytes` inside runs. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { RecordInput, Store, Stream } from '../../../src/index.ts';
import { SegmentAccess } from '../../../src/read/segment-access.ts';
import { noise, SimulatedHost } from '../../support/simulated-host.ts';
import { collect, numbered } from '../../support/test-store.ts';

const MINUTE = 60_000;
const records = (length: number, bytes = 100): Buffer[] => Array.from({ length }, () => noise(bytes));
const countOf = async (stream: Stream) => (await stream.info()).records;

/** Makes one run of the flushes in each stream. Compaction is paused afterwards. */
async function merge(store: Store, streams: Stream[], ...flushes: RecordInput[][]): Promise<void> {
  store.pauseCompaction();
  for (const flush of flushes) {
    await Promise.all(streams.map((stream) => stream.appendMany(flush)));
    await store.flush();
  }
  await store.compact({ force: true });
  assert.equal((await streams[0]!.info()).runs, 1);
}

async function flushOneMore(store: Store, streams: Stream[], bytes = 100): Promise<void> {
  await Promise.all(streams.map((stream) => stream.append(noise(bytes))));
  await store.flush();
}

for (const kind of ['default merges', 'forced merges', 'key compaction']) {
  test(`a slow stream stays near its limit through ${kind}`, async (t) => {
    const host = new SimulatedHost(t);
    const store = await host.open();
    store.pauseCompaction();
    const cleanup = kind === 'key compaction' ? 'compact' : 'delete';
    const log = await store.stream('log', { ifNew: { cleanup, retention: { maxBytes: 2_000 } } });
    for (let count = 1; count <= 100; count += 1) {
      await log.append(noise(80), { key: noise(10), headers: [['é', noise(8)]] });
      await store.flush();
      await host.pass(20 * MINUTE, 1);
      await store.compact({ force: kind === 'forced merges' });
      const kept = await countOf(log);
      assert.ok(kept >= Math.min(count, 20) && kept <= (cleanup === 'compact' ? 42 : 26), `${kept} of ${count}`);
    }
  });
}

test('a limit that is set or lowered trims a large run, down to the newest record', async (t) => {
  const host = new SimulatedHost(t);
  const store = await host.open();
  const log = await store.stream('log');
  await merge(store, [log], records(300, 1_000), records(300, 1_000));
  await flushOneMore(store, [log], 1_000);
  for (const maxBytes of [400_000, 10_001, 1]) {
    await log.configure({ retention: { maxBytes } });
    await host.pass(MINUTE, 6);
    assert.equal(await countOf(log), Math.ceil(maxBytes / 1_000));
  }
});

for (const cleanup of ['delete', 'compact'] as const) {
  test(`a lower limit trims the only run of a quiet stream with cleanup ${cleanup}`, async (t) => {
    const host = new SimulatedHost(t);
    const store = await host.open();
    const log = await store.stream('log', { cleanup });
    const keyed = () => records(300, 990).map((value) => ({ key: noise(10), value }));
    await merge(store, [log], keyed(), keyed());
    for (const maxBytes of [400_000, 10_001, 1]) {
      await log.configure({ retention: { maxBytes } });
      await host.pass(MINUTE, 6);
      assert.equal(await countOf(log), Math.ceil(maxBytes / 1_000));
    }
  });
}

for (const compression of ['zstd', 'lz4'] as const) {
  test(`one compact() trims a flush above the limit and frees its space, with ${compression}`, async (t) => {
    const store = await new SimulatedHost(t).open();
    const log = await store.stream('log', { compression });
    await log.appendMany(records(1_000));
    await store.flush();
    await flushOneMore(store, [log]);
    await log.configure({ retention: { maxBytes: 1_000 } });
    await store.compact();
    assert.equal(await countOf(log), 10);
    assert.ok((await store.objects()).every(({ bytes }) => bytes < 20_000));
  });
}

test('truncated records do not count towards what a trim keeps', async (t) => {
  const store = await new SimulatedHost(t).open();
  const log = await store.stream('log');
  await merge(store, [log], records(20), records(20));
  await log.appendMany(records(19));
  await store.flush();
  await log.truncate({ after: 40 });
  await store.flush();
  await log.configure({ retention: { maxBytes: 2_000 } });
  await store.compact();
  assert.equal(await countOf(log), 21);
});

test('records of uneven size are trimmed exactly, and not read again until the stream has grown', async (t) => {
  const host = new SimulatedHost(t);
  const store = await host.open();
  const log = await store.stream('log');
  await merge(store, [log], records(2, 50_000), records(100));
  await log.configure({ retention: { maxBytes: 8_000 } });
  const reads = t.mock.method(SegmentAccess.prototype, 'chunks');
  const after = async (appended: number): Promise<number[]> => {
    await log.appendMany(records(appended));
    await store.flush();
    await host.pass(MINUTE, 6);
    return [await countOf(log), reads.mock.callCount()];
  };
  assert.deepEqual(await after(1), [80, 1]);
  assert.deepEqual(await after(20), [100, 1]);
  assert.deepEqual(await after(2), [80, 2]);
});

test('the next process reads nothing of idle streams that were trimmed', async (t) => {
  const host = new SimulatedHost(t);
  const store = await host.open();
  const streams = await Promise.all(numbered(100, 's').map((name) => store.stream(name)));
  await merge(store, streams, records(8), records(8));
  await flushOneMore(store, streams);
  await Promise.all(streams.map((stream) => stream.configure({ retention: { maxBytes: 1_000 } })));
  await host.pass(MINUTE, 6);
  assert.deepEqual(new Set(await Promise.all(streams.map(countOf))), new Set([10]));
  await store.close();
  const reads = t.mock.method(SegmentAccess.prototype, 'chunks');
  await host.open();
  await host.pass(MINUTE, 6);
  assert.equal(reads.mock.callCount(), 0);
});

for (const [keys, idleCompacted] of [
  [70, 0],
  [20, 10],
] as const) {
  test(`a compacted stream at ${keys}% of its limit keeps its keys while one is hot, beside ${idleCompacted} others`, async (t) => {
    const host = new SimulatedHost(t);
    const store = await host.open();
    store.pauseCompaction();
    const rows = (count: number) => numbered(count, 'k').map((key) => ({ key, value: noise(1_000) }));
    const config = { cleanup: 'compact', retention: { maxBytes: 100_000 } } as const;
    for (const name of numbered(idleCompacted, 'idle'))
      await (await store.stream(name, { ifNew: config })).appendMany(rows(40));
    const compacted = await store.stream('table', { ifNew: config });
    await compacted.appendMany(rows(keys));
    for (let turn = 0; turn < 40; turn += 1) {
      await store.flush();
      await host.pass(20 * MINUTE, 1);
      await store.compact();
      await compacted.appendMany([1, 1, 1, 1].flatMap(rows));
    }
    assert.equal(new Set((await collect(compacted.read())).map(({ key }) => String(key))).size, keys);
  });
}

for (const name of ['maxAge', 'maxBytes']) {
  test(`a ${name} that is raised while its run is read removes nothing`, async (t) => {
    const store = await new SimulatedHost(t).open();
    const log = await store.stream('log');
    await merge(store, [log], [{ value: 'old', timestamp: 1e11 }], records(50));
    await flushOneMore(store, [log]);
    await log.configure({ retention: { [name]: 1_000 } });
    const read = t.mock.method(
      SegmentAccess.prototype,
      'scan',
      async function* (this: SegmentAccess, ...given: Parameters<SegmentAccess['scan']>) {
        read.mock.restore();
        await log.configure({ retention: { [name]: 1e13 } });
        yield* this.scan(...given);
      },
    );
    await store.compact();
    assert.deepEqual([read.mock.callCount(), await countOf(log)], [1, 52]);
  });
}

test('tombstones that wait for their expiry push no live key out', async (t) => {
  const store = await new SimulatedHost(t).open();
  const compacted = await store.stream('table', { cleanup: 'compact' });
  const tombstones = records(40).map((key) => ({ key, value: null }));
  await merge(store, [compacted], [{ key: 'live', value: 'value' }], tombstones);
  await compacted.configure({ retention: { maxBytes: 1_000 } });
  await flushOneMore(store, [compacted]);
  await store.compact();
  assert.equal((await compacted.info()).firstOffset, 0);
});
