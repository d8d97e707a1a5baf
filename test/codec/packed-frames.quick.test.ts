/** Frames to a packed body and back. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import * as fc from 'fast-check';
import { viewOf } from '../../src/base/bytes.ts';
import { CODEC, decompress } from '../../src/codec/compression.ts';
import { packFrames } from '../../src/codec/packed-frames.ts';
import { isMillraceError } from '../../src/errors/millrace-error.ts';
import { PACKED_RAW_BYTES_MAX, PACKED_RAW_BYTES_MIN } from '../../src/limits/limits.ts';
import { FRAME_FIELD, FRAME_HEADER_BYTES, FRAME_KIND } from '../../src/record/frame-format.ts';
import { type FrameHeader, readFrameHeader, walkFrames } from '../../src/record/frame-reader.ts';
import { RecordBatch } from '../../src/record/record-batch.ts';
import { encodeFrame } from '../support/frames.ts';

const target = new Uint8Array(PACKED_RAW_BYTES_MAX);
const bytes = (text: string): Uint8Array => Buffer.from(text);

function pack(body: Uint8Array): { stored: Uint8Array; rawBytes: number } | undefined {
  const packed = packFrames(body, target, 0, Infinity);
  return packed && { stored: target.slice(0, packed.storedBytes), rawBytes: packed.rawBytes };
}

function roundTrip(body: Uint8Array): Uint8Array {
  const { stored, rawBytes } = pack(body)!;
  return decompress(CODEC.packed, stored, rawBytes);
}

function framesIn(body: Uint8Array): { header: FrameHeader; bytes: Buffer }[] {
  const frames: { header: FrameHeader; bytes: Buffer }[] = [];
  walkFrames(viewOf(body), 0, body.length, assert.fail, (header, at) => {
    frames.push({ header, bytes: Buffer.from(body.subarray(at, at + header.frameBytes)) });
  });
  return frames;
}

function withExtension(frame: Uint8Array, extension: Uint8Array): Uint8Array {
  const whole = Buffer.concat([frame.subarray(0, FRAME_HEADER_BYTES), extension, frame.subarray(FRAME_HEADER_BYTES)]);
  whole.writeUInt32LE(whole.length, FRAME_FIELD.frameBytes);
  whole.writeUInt16LE(extension.length, FRAME_FIELD.extensionBytes);
  return whole;
}

/** One frame for each record, as interleaved appends leave them. */
function singles(count: number, from = 0): Buffer {
  const frameOf = (_: unknown, index: number): Uint8Array =>
    encodeFrame([{ key: null, value: bytes(`value ${index}`), timestamp: 1e12 + index }], {
      firstOffset: from + index,
    });
  return Buffer.concat(Array.from({ length: count }, frameOf));
}

const field = fc.option(fc.oneof(fc.uint8Array({ maxLength: 20 }), fc.uint8Array({ minLength: 250, maxLength: 270 })));
const record = fc.record({
  key: field,
  value: field,
  headers: fc.oneof(fc.constant([]), fc.array(fc.tuple(fc.constantFrom('a', 'trace'), field), { maxLength: 3 })),
  step: fc.oneof(fc.nat(200), fc.integer({ min: -(2 ** 30), max: 2 ** 30 - 1 })),
});
const frame = fc.record({
  records: fc.array(record, { minLength: 1, maxLength: 4 }),
  kind: fc.constantFrom('plain', 'plain', 'plain', 'sparse', 'extended', 'lost'),
  extension: fc.integer({ min: 1, max: 4 }).chain((n) => fc.uint8Array({ minLength: 8 * n, maxLength: 8 * n })),
  gap: fc.constantFrom(0, 0, 0, 1, 2 ** 40),
  epoch: fc.constantFrom(0, 0, 0, 2 ** 32 - 1),
  time: fc.constantFrom(1e12, 1e12, 1e12 + 2 ** 31, 0, -8e15, 8e15),
});

test('unpacking gives the same records, and the same bytes of every frame that is not plain', async () => {
  const property = fc.property(fc.array(frame, { maxLength: 12 }), (specs) => {
    let next = 20;
    const frames = specs.map(({ records, kind, extension, gap, epoch, time }) => {
      const given = records.map(({ step, ...rest }, index) => {
        return { ...rest, timestamp: time + step, skipped: kind === 'sparse' ? 1 + index * 1_000 : 0 };
      });
      const made = encodeFrame(kind === 'lost' ? [] : given, { firstOffset: (next += gap), epoch });
      if (kind === 'lost') {
        made[FRAME_FIELD.kind] = FRAME_KIND.lost;
        made[FRAME_FIELD.offsetSpan] = 9;
      }
      next += readFrameHeader(viewOf(made), 0).offsetSpan;
      return kind === 'extended' ? withExtension(made, extension) : made;
    });
    const body = new Uint8Array(Buffer.concat([singles(20), ...frames]));
    const unpacked = roundTrip(body);
    const recordsOf = (of: Uint8Array) => [...RecordBatch.decode(of, { name: '', baseOffset: 0 }, 0, Infinity)];
    assert.deepEqual(recordsOf(unpacked), recordsOf(body));
    const isSpecial = ({ header }: { header: FrameHeader }): boolean =>
      header.extensionBytes > 0 || header.recordCount < header.offsetSpan;
    assert.deepEqual(framesIn(unpacked).filter(isSpecial), framesIn(body).filter(isSpecial));
    const userBytes = (of: Uint8Array): number => framesIn(of).reduce((sum, { header }) => sum + header.userBytes, 0);
    assert.equal(userBytes(unpacked), userBytes(body));
  });
  await fc.assert(property, { seed: 142, numRuns: 150 });
});

test('plain frames that follow each other become one', () => {
  const frames = framesIn(roundTrip(Buffer.concat([singles(30), singles(40, 31)])));
  assert.deepEqual(
    frames.map(({ header }) => [header.firstOffset, header.recordCount]),
    [
      [0, 30],
      [31, 40],
    ],
  );
});

test('a body is packed only within the limits of its size, and only into less than the caller allows', () => {
  const sized = (frameBytes: number): Uint8Array =>
    encodeFrame([{ key: null, value: new Uint8Array(frameBytes - 60).fill(7), timestamp: 0 }]);
  for (const size of [PACKED_RAW_BYTES_MIN + 256, PACKED_RAW_BYTES_MAX]) {
    const half = Buffer.concat([singles(4), sized(size - singles(4).length)]);
    assert.equal(framesIn(roundTrip(half)).at(-1)?.bytes.at(-9), 7);
  }
  const lone = sized(PACKED_RAW_BYTES_MAX);
  assert.ok(Buffer.from(roundTrip(lone)).equals(lone));
  assert.equal(pack(sized(PACKED_RAW_BYTES_MIN - 8)), undefined);
  assert.equal(pack(sized(PACKED_RAW_BYTES_MAX + 8)), undefined);
  const untouched = new Uint8Array(1_000);
  assert.equal(packFrames(singles(50), untouched, 0, pack(singles(50))!.stored.length), undefined);
  assert.ok(untouched.every((byte) => byte === 0));
});

test('frames with any changed bit are refused, or unpack to as many bytes as was said', () => {
  const headed = encodeFrame([{ key: bytes('k'), value: null, headers: [['a', 'b']], timestamp: 0, skipped: 2 }]);
  const body = Buffer.concat([withExtension(headed, new Uint8Array(16)), singles(16, 5)]);
  let refused = 0;
  for (let bit = 0; bit < 8 * 170; bit += 1) {
    const changed = Buffer.from(body);
    changed[bit >> 3]! ^= 1 << (bit & 7);
    const packed = pack(changed);
    if (packed === undefined) refused += 1;
    else assert.equal(decompress(CODEC.packed, packed.stored, packed.rawBytes).length, packed.rawBytes, `bit ${bit}`);
  }
  assert.ok(refused > 300);
});

test('a body or columns with any changed bit are corrupt, or give the claimed bytes', () => {
  const { stored, rawBytes } = pack(singles(20))!;
  const forms = [
    [stored, (same: Uint8Array) => same],
    [zstdDecompressSync(stored), (columns: Uint8Array) => zstdCompressSync(columns)],
  ] as const;
  for (const [original, toStored] of forms) {
    let refused = 0;
    for (let bit = 0; bit < 8 * original.length; bit += 1) {
      const changed = Buffer.from(original);
      changed[bit >> 3]! ^= 1 << (bit & 7);
      try {
        assert.equal(decompress(CODEC.packed, toStored(changed), rawBytes).length, rawBytes);
      } catch (error) {
        // A trap of the kernel would be the cause.
        assert.ok(isMillraceError(error, 'ERR_MILLRACE_SEGMENT_CORRUPT') && !/RuntimeError/.test(String(error.cause)));
        refused += 1;
      }
    }
    assert.ok(refused > 300);
  }
  for (const claimed of [rawBytes - 8, rawBytes + 8, 0, PACKED_RAW_BYTES_MAX + 8])
    assert.throws(() => decompress(CODEC.packed, stored, claimed), { code: 'ERR_MILLRACE_SEGMENT_CORRUPT' });
});
