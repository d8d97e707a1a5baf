/**
 * Writes frames into a buffer that the caller sized: one open frame at a time, extended record by record. The hot path
 * of an append runs here, so it works on typed arrays and numbers and allocates nothing.
 */
import { isSharedArrayBuffer } from 'node:util/types';
import { alignUp, copyInto, copyShort, writeInt64, writeUint64 } from '../base/bytes.ts';
import { writeAscii, writeText } from '../base/write-text.ts';
import { ABSENT, FRAME_ALIGNMENT, FRAME_FIELD, FRAME_HEADER_BYTES, paddedRecord } from './frame-format.ts';
import type { FrameKind } from './frame-format.ts';
import type { KeyField } from './header-format.ts';

/** Up to here, copying word by word is cheaper than making a view to copy from. */
const WORD_COPY_BYTES_MAX = 256;

/** Memory that frames are written to; both arrays cover the same buffer from its start. */
export class FrameMemory {
  readonly bytes: Buffer;
  readonly words: Int32Array;
  readonly view: DataView;
  readonly #isShared: boolean;

  constructor(buffer: ArrayBuffer | SharedArrayBuffer) {
    this.bytes = Buffer.from(buffer as ArrayBuffer);
    this.words = new Int32Array(buffer, 0, buffer.byteLength >>> 2);
    this.view = new DataView(buffer);
    this.#isShared = isSharedArrayBuffer(buffer);
  }

  /** Copies `source` to `at` in the way that is fastest for this kind of memory. */
  set(source: Uint8Array, at: number): void {
    if (this.#isShared) copyInto(this.bytes, this.view, at, source);
    else this.bytes.set(source, at);
  }

  /** As `copy`, where all three numbers are multiples of 4 and `source` covers its buffer from the start. */
  copyWords(source: Int32Array, from: number, bytes: number, at: number): void {
    if (bytes > WORD_COPY_BYTES_MAX) {
      this.set(new Uint8Array(source.buffer, from, bytes), at);
      return;
    }
    const { words } = this;
    for (let word = 0; word < bytes >>> 2; word += 1) words[(at >>> 2) + word] = source[(from >>> 2) + word] as number;
  }

  /** As `set`, for the `bytes` of `source` from `from` on. */
  copy(source: DataView, from: number, bytes: number, at: number): void {
    if (bytes > WORD_COPY_BYTES_MAX) {
      this.set(new Uint8Array(source.buffer, source.byteOffset + from, bytes), at);
      return;
    }
    copyShort(source, from, bytes, this.view, at);
  }
}

/** What a frame's header says, besides its lengths. */
export interface FrameFacts {
  readonly streamId: number;
  readonly firstOffset: number;
  readonly timestamp: number;
  readonly recordCount: number;
  readonly offsetSpan: number;
  readonly epoch: number;
  readonly userBytes: number;
  readonly kind: FrameKind;
  readonly flags: number;
  readonly extensionBytes: number;
}

/**
 * Completes the frame that starts at `at` and whose content ends at `end`: pads it and writes its header. Returns where
 * the next frame may start.
 */
export function finishFrame(memory: FrameMemory, at: number, end: number, facts: FrameFacts): number {
  const { view } = memory;
  const next = at + alignUp(end - at, FRAME_ALIGNMENT);
  // A call of `fill` takes longer than the few bytes, and many streams have a frame for each record.
  for (let index = end; index < next; index += 1) memory.bytes[index] = 0;
  view.setUint32(at + FRAME_FIELD.frameBytes, next - at, true);
  view.setUint32(at + FRAME_FIELD.streamId, facts.streamId, true);
  writeUint64(view, at + FRAME_FIELD.firstOffset, facts.firstOffset);
  writeInt64(view, at + FRAME_FIELD.timestamp, facts.timestamp);
  view.setUint32(at + FRAME_FIELD.recordCount, facts.recordCount, true);
  view.setUint32(at + FRAME_FIELD.offsetSpan, facts.offsetSpan, true);
  view.setUint32(at + FRAME_FIELD.epoch, facts.epoch, true);
  view.setUint32(at + FRAME_FIELD.userBytes, facts.userBytes, true);
  view.setUint8(at + FRAME_FIELD.kind, facts.kind);
  view.setUint8(at + FRAME_FIELD.flags, facts.flags);
  view.setUint16(at + FRAME_FIELD.extensionBytes, facts.extensionBytes, true);
  return next;
}

/** Where a frame's first record goes. */
export function frameContentStart(at: number, extensionBytes: number): number {
  return at + FRAME_HEADER_BYTES + extensionBytes;
}

/**
 * Writes one record at `at` (4 off a multiple of 8) and returns its end. `key` and `value` are `null` for none. The
 * caller made sure that `recordBytes` of room are there.
 */
export function writeRecord(
  memory: FrameMemory,
  at: number,
  key: KeyField,
  value: Uint8Array | null,
  timestampDelta: number,
): number {
  const { words, bytes } = memory;
  const word = at >>> 2;
  words[word] = value === null ? ABSENT : value.length;
  words[word + 1] = ABSENT;
  words[word + 2] = timestampDelta;
  let end = key === null ? at + 12 : writeKey(memory, at, key);
  if (value !== null) {
    memory.set(value, end);
    end += value.length;
  }
  return padRecord(bytes, at, end);
}

/** As `writeRecord`, with a key of text. Returns -1 unless the key is ASCII, and the record then means nothing. */
export function writeAsciiKeyed(
  memory: FrameMemory,
  at: number,
  key: string,
  value: Uint8Array,
  timestampDelta: number,
): number {
  if (!writeAscii(memory.view, at + 12, key)) return -1;
  const { words } = memory;
  words[at >>> 2] = value.length;
  words[(at >>> 2) + 1] = key.length;
  words[(at >>> 2) + 2] = timestampDelta;
  memory.set(value, at + 12 + key.length);
  return padRecord(memory.bytes, at, at + 12 + key.length + value.length);
}

/** Writes the key field of the record at `at`, and its word. Returns the field's end. */
function writeKey(memory: FrameMemory, at: number, key: NonNullable<KeyField>): number {
  if (ArrayBuffer.isView(key)) {
    memory.words[(at >>> 2) + 1] = key.length;
    memory.set(key, at + 12);
    return at + 12 + key.length;
  }
  memory.words[(at >>> 2) + 1] = key.word;
  // The value or the padding overwrites the rest of the last word.
  memory.copyWords(key.page, key.at, (key.size + 3) & ~3, at + 12);
  return at + 12 + key.size;
}

/** Zeroes up to the next record: leftover bytes of an older slot generation would make equal records differ. */
export function padRecord(bytes: Uint8Array, at: number, end: number): number {
  const padded = at + paddedRecord(end - at);
  for (let index = end; index < padded; index += 1) bytes[index] = 0;
  return padded;
}

/** As `writeRecord` for a string value: encodes straight into place. `room` is the bytes that may be written. */
export function writeTextRecord(
  memory: FrameMemory,
  at: number,
  key: KeyField,
  value: string,
  timestampDelta: number,
): number {
  const { words, bytes } = memory;
  const word = at >>> 2;
  words[word + 1] = ABSENT;
  const end = key === null ? at + 12 : writeKey(memory, at, key);
  const valueBytes = writeText(bytes, end, value);
  words[word] = valueBytes;
  words[word + 2] = timestampDelta;
  return padRecord(bytes, at, end + valueBytes);
}
