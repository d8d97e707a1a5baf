import assert from 'node:assert/strict';
import { test } from 'node:test';
import { viewOf } from '../../src/base/bytes.ts';
import { truncatedFrame } from '../../src/record/frame-truncation.ts';
import type { FilteredFrame } from '../../src/record/frame-filter.ts';
import { FRAME_HEADER_BYTES, FRAME_KIND } from '../../src/record/frame-format.ts';
import { readFrameHeader } from '../../src/record/frame-reader.ts';
import { finishFrame, FrameMemory, writeRecord } from '../../src/record/frame-writer.ts';
import { RecordBatch } from '../../src/record/record-batch.ts';
import { tombstoneDateOf, withTombstoneDate } from '../../src/record/tombstone-date.ts';
import { publisherExtensionBytes } from '../../src/record/tracking-format.ts';
import { trackingIn } from '../../src/record/tracking-frames.ts';

function tombstoneOf(publisher: string): FilteredFrame {
  const memory = new FrameMemory(new ArrayBuffer(512));
  const extensionBytes = publisher === '' ? 0 : publisherExtensionBytes(publisher.length);
  memory.bytes.set([7, 0, 0, 0, 0, 0, 0, 0, publisher.length, ...Buffer.from(publisher)], FRAME_HEADER_BYTES);
  const end = writeRecord(memory, FRAME_HEADER_BYTES + extensionBytes, Buffer.from('k'), null, 0);
  const place = { streamId: 1, firstOffset: 0, timestamp: 5, epoch: 0, kind: FRAME_KIND.records, flags: 0 };
  finishFrame(memory, 0, end, { ...place, recordCount: 1, offsetSpan: 1, userBytes: 1, extensionBytes });
  return { bytes: memory.bytes, view: memory.view, header: readFrameHeader(memory.view, 0) };
}

for (const length of [0, 1, 7, 8, 15, 16]) {
  test(`a tombstone date changes neither the records nor a publisher's reference of ${length} bytes`, () => {
    const frame = tombstoneOf('p'.repeat(length));
    assert.equal(tombstoneDateOf(frame.view, 0, frame.header), Infinity);
    assert.equal(tombstoneDateOf(viewOf(truncatedFrame(frame.bytes, 0, 1)), 0, frame.header), Infinity);
    const { bytes, view, header } = withTombstoneDate(withTombstoneDate(frame, 2_000), 1_000);
    assert.deepEqual(readFrameHeader(view, 0), header);
    assert.deepEqual([tombstoneDateOf(view, 0, header), bytes.length], [1_000, frame.header.frameBytes + 8]);
    assert.deepEqual(trackingIn(view, 0, header), trackingIn(frame.view, 0, frame.header));
    const records = [...RecordBatch.decode(bytes, { name: 'frame', baseOffset: 0 }, 0, 1)];
    assert.deepEqual(
      records.map(({ key, value, timestamp }) => [String(key), value, timestamp]),
      [['k', null, 5]],
    );
  });
}
