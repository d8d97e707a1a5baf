/** A flush of many streams uses the objects of the one before. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { atOnce } from '../../src/base/slices.ts';
import type { FlushedRun } from '../../src/flush/flush-job.ts';
import { serializeSegment, deserializeSegment } from '../../src/flush/segment-message.ts';
import { StreamIndex } from '../../src/memtable/stream-index.ts';
import { sampleRun } from '../../src/testing/coordinator/samples.ts';
import { openInThread } from '../support/single-thread.ts';

test('runs overwrite those of an earlier segment, of any length', () => {
  const spare: FlushedRun[] = [];
  const firsts = [300, 2, 600].map((length) => {
    const runs = Array.from({ length }, (_, index) => ({
      ...sampleRun(index + 1, length, 1),
      trackingSnapshot: length === 2,
      localOffset: length,
    }));
    const segment = { objectKey: 'key', bytes: 1, checksum: '', runs, truncations: [] };
    assert.deepEqual(atOnce(deserializeSegment(serializeSegment(segment), spare)), segment);
    return spare[0];
  });
  assert.equal(new Set(firsts).size, 1);
});

test('a stream keeps its index until a flush finds it idle', async (t) => {
  const store = await openInThread(t);
  const added = t.mock.method(StreamIndex.prototype, 'add').mock;
  for (const name of ['a', 'a', 'b', 'a']) {
    await (await store.stream(name)).append(name);
    await store.flush();
  }
  const indexes = added.calls.map((call) => call.this);
  assert.deepEqual(
    indexes.map((index) => indexes.indexOf(index)),
    [0, 0, 2, 3],
  );
});
