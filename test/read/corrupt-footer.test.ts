import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MillraceError } from '../../src/index.ts';
import { SegmentReader } from '../../src/segment/reader.ts';
import { numbered, openStore, texts } from '../support/test-store.ts';

test('a read inside a small run of many chunks tries the footer, and goes on if that is corrupt', async (t) => {
  const store = await openStore(t, { wal: {}, compaction: false });
  const [stream, values] = [await store.stream('s'), numbered(1_000, 'compressible '.repeat(80))];
  await stream.appendMany(values);
  await store.flush();
  const { mock } = t.mock.method(SegmentReader, 'open', () =>
    Promise.reject(new MillraceError('ERR_MILLRACE_SEGMENT_CORRUPT', 'the footer is damaged')),
  );
  assert.deepEqual(await texts(stream.read({ from: 900 })), values.slice(900));
  assert.equal(mock.callCount(), 1);
});
