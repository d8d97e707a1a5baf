/**
 * `appendLines` appends each line of a text as a record. This is the group for one such call, and it allocates no
 * object for each line. A WebAssembly routine finds the ends of lines in pieces of 64 KiB. Each piece is split twice,
 * once to measure it and once to place it, so a group that waits for room keeps nothing but its bytes.
 */
import { isSharedArrayBuffer } from 'node:util/types';
import { flat } from '../base/write-text.ts';
import { type LineMemory, lineMemory } from '../codec/line-memory.ts';
import { invalid, shown } from '../errors/argument-checks.ts';
import { KIB } from '../limits/limits.ts';
import { recordBytes } from '../record/frame-format.ts';
import { ValueRanges } from '../record/value-ranges.ts';
import { checkAttached, isBytes, recordTooLarge } from '../record/record-input.ts';
import { snapshotValue } from '../record/record-snapshot.ts';
import type { FrameAppender, WritableStreamState } from './frame-appender.ts';
import { type GroupContext, withFrames } from './group-size.ts';
import { groupOf, type GroupRoom, isWithin, type PlaceableGroup, type RecordGroup } from './record-group.ts';

const PIECE_BYTES: number = 64 * KIB;
const NEWLINE = 10;

let memory: LineMemory | undefined;

export class LineGroup implements RecordGroup {
  length = 0;
  /** The lines that are not placed yet. */
  #rest: Buffer;
  #bytes = 0;
  #userBytes = 0;

  /** Throws if the input is neither bytes nor a string, or if a line is too large. */
  constructor(chunk: Uint8Array | string, maxRecordBytes: number) {
    this.#rest = bytesOf(chunk);
    for (const lines of pieces(this.#rest)) this.#count(lines, maxRecordBytes);
  }

  #count({ ranges, length }: ValueRanges, maxRecordBytes: number): void {
    let userBytes = 0;
    let framedBytes = 0;
    for (let at = 0; at < ranges.length; at += 2) {
      const bytes = (ranges[at + 1] as number) - (ranges[at] as number);
      if (bytes > maxRecordBytes) throw recordTooLarge(bytes, maxRecordBytes);
      userBytes += bytes;
      framedBytes += recordBytes(0, bytes);
    }
    this.#userBytes += userBytes;
    this.#bytes += framedBytes;
    this.length += length;
  }

  /** Returns a buffer for each line, without copying, for the kinds of append that need a list of records. */
  values(): Buffer[] {
    let start = 0;
    return Array.from({ length: this.length }, () => {
      const line = this.#rest.subarray(start, lineEnd(this.#rest, start));
      start += line.length + 1;
      return line;
    });
  }

  measure(context: GroupContext, blockBytes: number): GroupRoom {
    const bytes = withFrames(this.#bytes, 0, context);
    return { bytes, isAtomic: isWithin({ bytes, userBytes: this.#userBytes }, blockBytes, 1) };
  }

  place(appender: FrameAppender, stream: WritableStreamState, index: number, now: number): number {
    while (index < this.length) {
      const lines = firstLines(this.#rest);
      const count = groupOf(lines, undefined).place(appender, stream, 0, now);
      if (count > 0) this.#rest = behind(this.#rest, lines, count);
      index += count;
      if (count < lines.length) break;
    }
    return index;
  }

  held(): PlaceableGroup {
    this.#rest = Buffer.from(this.#rest);
    return this;
  }
}

/** Splits a caller's input into lines, a piece at a time. Each piece is valid only until the next is requested. */
export function piecesOf(chunk: Uint8Array | string): Iterable<ValueRanges> {
  return pieces(bytesOf(chunk));
}

/** Counts the lines of a caller's input. Returns 0 if the input is invalid. */
export function lineCount(chunk: unknown): number {
  try {
    return pieces(bytesOf(chunk)).reduce((count, lines) => count + lines.length, 0);
  } catch {
    return 0;
  }
}

function* pieces(bytes: Buffer): Generator<ValueRanges, void> {
  for (let rest = bytes; rest.length > 0;) {
    const lines = firstLines(rest);
    rest = behind(rest, lines, lines.length);
    yield lines;
  }
}

function bytesOf(chunk: unknown): Buffer {
  if (typeof chunk === 'string') return Buffer.from(flat(chunk));
  const bytes = snapshotValue(chunk);
  if (!isBytes(bytes)) throw invalid(`appendLines expects a Uint8Array or a string, not ${shown(chunk)}`);
  checkAttached(bytes);
  // Shared memory is copied, because another thread could change the line ends between measuring and placing.
  if (isSharedArrayBuffer(bytes.buffer)) return Buffer.from(bytes);
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** Returns the lines of the first piece of `bytes`, and at least one line. They are valid until the next call. */
function firstLines(bytes: Buffer): ValueRanges {
  memory ??= lineMemory(1, PIECE_BYTES);
  const area = memory.inputs[0] as Buffer;
  let length = bytes.copy(area);
  // A missing final newline is added here. Otherwise the last line would need a piece of its own, which costs as much
  // as a hundred lines.
  if (length < area.length && area[length - 1] !== NEWLINE) area[length++] = NEWLINE;
  const piece = area.subarray(0, length);
  const ranges = memory.split(piece, false);
  if (ranges.length > 0) return new ValueRanges(piece, ranges, memory);
  const end = lineEnd(bytes, piece.length);
  return new ValueRanges(bytes.subarray(0, end), Uint32Array.of(0, end));
}

function behind(bytes: Buffer, { ranges }: ValueRanges, count: number): Buffer {
  return bytes.subarray((ranges[2 * count - 1] as number) + 1);
}

function lineEnd(bytes: Buffer, from: number): number {
  const end = bytes.indexOf(NEWLINE, from);
  return end < 0 ? bytes.length : end;
}
