/** Headers in frames: what is written is read, kept by truncations and filters, and never believed unchecked. */
import assert from 'node:assert/strict';
import { suite, test } from 'node:test';
import * as fc from 'fast-check';
import { viewOf } from '../../src/base/bytes.ts';
import { truncatedFrame } from '../../src/record/frame-truncation.ts';
import { FrameFilter } from '../../src/record/frame-filter.ts';
import { FRAME_FIELD, FRAME_FLAG } from '../../src/record/frame-format.ts';
import { frameTimestamps, readFrameHeader } from '../../src/record/frame-reader.ts';
import { RecordBatch, segmentFramesCorrupt, type StreamRecord } from '../../src/record/record-batch.ts';
import { findRecord } from '../../src/record/record-find.ts';
import { encodeFrame } from '../support/frames.ts';
import { userBytesOf } from '../support/headers.ts';
import { coded } from '../support/test-store.ts';

const ORIGIN = { name: 'the frame', baseOffset: 0 };

const content = fc.option(fc.uint8Array({ maxLength: 20 }).map((bytes) => Buffer.from(bytes)));
const header = fc.tuple(fc.string({ minLength: 1, unit: 'grapheme', maxLength: 4 }), content);
const records = fc.array(
  fc.record({
    key: content,
    value: content,
    headers: fc.array(header, { maxLength: 3 }),
    timestamp: fc.integer({ min: -1_000, max: 1_000 }),
    skipped: fc.nat({ max: 1 }),
  }),
  { minLength: 1, maxLength: 8 },
);

function decode(frame: Uint8Array): StreamRecord[] {
  return [...RecordBatch.decode(frame, ORIGIN, 0, Infinity)];
}

function checkHolds(frame: Uint8Array, expected: readonly StreamRecord[]): void {
  assert.deepEqual(decode(frame), expected);
  const { userBytes, flags } = readFrameHeader(viewOf(frame), 0);
  assert.equal(userBytes, userBytesOf(expected));
  const hasHeaders = expected.some(({ headers }) => headers.length > 0);
  assert.equal((flags & FRAME_FLAG.headers) !== 0, hasHeaders);
}

suite('a frame with headers', () => {
  test('gives back what was written', async () => {
    await fc.assert(
      fc.property(records, (written) => {
        const frame = encodeFrame(written);
        const read = decode(frame);
        assert.deepEqual(
          read.map(({ key, value, headers }) => [key, value, headers]),
          written.map(({ key, value, headers }) => [key, value, headers]),
        );
        const times = written.map(({ timestamp }) => timestamp);
        const view = viewOf(frame);
        const range = { first: Math.min(...times), last: Math.max(...times) };
        assert.deepEqual(frameTimestamps(view, 0, readFrameHeader(view, 0)), range);
      }),
    );
  });

  test('is read by a point read only as far as it was decompressed, into copies', async () => {
    await fc.assert(
      fc.property(records, (written) => {
        const frame = encodeFrame(written);
        for (const record of decode(frame)) {
          const lazy = new Uint8Array(frame.length).fill(0xee);
          const found = findRecord(lazy, ORIGIN, record.offset, (end) => lazy.set(frame.subarray(0, end)));
          lazy.fill(0);
          assert.deepEqual(found, record);
        }
      }),
    );
  });

  test('keeps them when it is truncated or filtered, and loses its flag with the last of them', async () => {
    const filter = new FrameFilter();
    await fc.assert(
      fc.property(records, fc.nat(255), (written, bits) => {
        const frame = encodeFrame(written);
        const all = decode(frame);
        const below = all.slice(0, 1 + (bits % all.length));
        checkHolds(truncatedFrame(frame, 0, (below.at(-1)?.offset ?? 0) + 1), below);

        const view = viewOf(frame);
        const keeps = ({ index }: { index: number }): boolean => index === 0 || (bits & (1 << index)) !== 0;
        const copy = filter.filter(frame, view, 0, readFrameHeader(view, 0), 0, keeps, segmentFramesCorrupt(ORIGIN));
        assert.ok(copy !== undefined);
        const kept = all.filter((_, index) => keeps({ index }));
        checkHolds(copy.bytes.subarray(0, copy.header.frameBytes), kept);
      }),
    );
  });

  // The key word is at 48, the key's length at 56, and the headers begin at 61 and 66.
  const corruptions: readonly [string, at: number, bytes: number[], problem: string][] = [
    ['no flag', FRAME_FIELD.flags, [0], 'in a frame without'],
    ['a count above the limit', 50, [0x10, 0x40], '1025 headers'],
    ['a count too high', 50, [0x30], 'outside its key field'],
    ['a count too low', 50, [0x10], 'do not end with'],
    ['a field too short for its prefixes', 48, [3], '2 headers in 3 bytes'],
    ['a key longer than the field', 56, [0xfe, 0xff, 0xff, 0xff], 'outside its key field'],
    ['a value longer than the field', 62, [0xff, 0xff], 'outside its key field'],
    ['an empty name', 67, [0], 'name of 0 bytes'],
    ['a name too long', 68, [1], 'name of 257 bytes'],
    ['a last name that reaches into the value', 67, [2], 'do not end with'],
  ];
  for (const [name, at, bytes, problem] of corruptions) {
    test(`is corrupt with ${name}`, () => {
      const headers = [
        ['a', 'b'],
        ['n', null],
      ] as const;
      const frame = encodeFrame([{ key: Buffer.from('k'), value: Buffer.from('value'), headers, timestamp: 0 }]);
      frame.set(bytes, at);
      const corrupt = coded('ERR_MILLRACE_SEGMENT_CORRUPT', problem);
      assert.throws(() => decode(frame), corrupt);
      assert.throws(() => findRecord(frame, ORIGIN, 0), corrupt);
    });
  }
});
