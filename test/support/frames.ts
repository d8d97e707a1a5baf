/** Frames for tests, written by the writer of the engine; sparse ones by hand, as only compaction makes them. */
import { viewOf } from '../../src/base/bytes.ts';
import {
  ABSENT,
  FRAME_FLAG,
  FRAME_KIND,
  paddedRecord,
  SPARSE_RECORD_HEADER_BYTES,
} from '../../src/record/frame-format.ts';
import { finishFrame, frameContentStart, FrameMemory, writeRecord } from '../../src/record/frame-writer.ts';
import { type KeyField, keyRoom, EncodedKey } from '../../src/record/header-format.ts';
import { keyField } from '../../src/record/header-input.ts';
import type { HeaderInput } from '../../src/record/record-input.ts';

export interface FrameRecord {
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers?: readonly HeaderInput[];
  readonly timestamp: number;
  /** Offsets without a record in front of this one: any makes the frame sparse. */
  readonly skipped?: number;
}

export interface FrameIdentity {
  readonly streamId: number;
  readonly firstOffset: number;
  readonly epoch: number;
}

const DEFAULT: FrameIdentity = { streamId: 1, firstOffset: 0, epoch: 0 };

/** One frame. Its timestamp is that of the first record. */
export function encodeFrame(given: readonly FrameRecord[], identity: Partial<FrameIdentity> = {}): Uint8Array {
  const records = given.map((record) => ({ ...record, key: keyField(record.key, record.headers) }));
  const hasHeaders = records.some(({ key }) => key instanceof EncodedKey && key.word !== key.size);
  const content = records.reduce((sum, { key, value }) => sum + (key?.length ?? 0) + (value?.length ?? 0), 0);
  const room = records.reduce((sum, { key }) => sum + keyRoom(key) + 24, 128 + content);
  const memory = new FrameMemory(new ArrayBuffer(room));
  // What was there before must not shine through.
  memory.bytes.fill(0xaa);
  const timestamp = records[0]?.timestamp ?? 0;
  const sparse = records.some(({ skipped }) => (skipped ?? 0) > 0);
  let position = frameContentStart(0, 0);
  let delta = 0;
  for (const { key, value, timestamp: own, skipped } of records) {
    delta += skipped ?? 0;
    position = sparse
      ? writeSparseRecord(memory, position, key, value, own - timestamp, delta)
      : writeRecord(memory, position, key, value, own - timestamp);
    delta += 1;
  }
  const end = finishFrame(memory, 0, position, {
    ...DEFAULT,
    ...identity,
    timestamp,
    recordCount: records.length,
    offsetSpan: delta,
    userBytes: content,
    kind: FRAME_KIND.records,
    flags: (sparse ? FRAME_FLAG.sparse : 0) | (hasHeaders ? FRAME_FLAG.headers : 0),
    extensionBytes: 0,
  });
  return new Uint8Array(memory.bytes.subarray(0, end));
}

function writeSparseRecord(
  memory: FrameMemory,
  at: number,
  key: KeyField,
  value: Uint8Array | null,
  timestampDelta: number,
  offsetDelta: number,
): number {
  const view = viewOf(memory.bytes);
  view.setUint32(at, value === null ? ABSENT : value.length, true);
  view.setUint32(at + 4, key instanceof EncodedKey ? key.word : (key?.length ?? ABSENT), true);
  view.setInt32(at + 8, timestampDelta, true);
  view.setUint32(at + 12, offsetDelta, true);
  let end = at + SPARSE_RECORD_HEADER_BYTES;
  for (const part of [key instanceof EncodedKey ? key.bytes : key, value]) {
    if (part === null) continue;
    memory.bytes.set(part, end);
    end += part.length;
  }
  const padded = at + paddedRecord(end - at);
  memory.bytes.fill(0, end, padded);
  return padded;
}
