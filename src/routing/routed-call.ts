/**
 * The lines of one call: staged in the order of the input, and divided into a part for each stream. A part is a list of
 * *streaks*, which are consecutive records of its stream, such as the lines of one request. Each is copied as a whole.
 */
import { type FrameAppender, timeOf, type WritableStreamState } from '../append/frame-appender.ts';
import { type GroupContext, withFrames } from '../append/group-size.ts';
import type { GroupRoom, PlaceableGroup, RecordGroup } from '../append/record-group.ts';
import { StagedRecords } from '../append/staged-records.ts';
import { contentBytes, seek, type StagingChunk, type StagingCursor } from '../append/staging-arena.ts';
import { required } from '../base/assert.ts';
import { EARLY_BEFORE } from '../base/early-time.ts';
import { recordBytes } from '../record/frame-format.ts';
import type { Stream } from '../stream/stream.ts';
import type { StreamState } from '../stream/tail.ts';
import { stageFieldLines, stageOddLine } from '../text/field-lines.ts';
import type { Routing } from './options.ts';

export type OpenStream = StreamState & { readonly handle: Stream };

/** What `store.appendLines` has stored. */
export interface AppendedLines {
  /** How many records, in all streams together. */
  readonly records: number;
  /** How many of them went to `oddStream` because their lines were odd. */
  readonly oddRecords: number;
}

/** `chunk`, `at` and `bytes` tell where its records lie, once the call has been located. */
class Streak {
  /** The index of its first record in the call. */
  readonly row: number;
  readonly length: number;
  chunk: StagingChunk | undefined;
  at: number = 0;
  bytes: number = 0;

  constructor(row: number, length: number) {
    this.row = row;
    this.length = length;
  }
}

const LONE_SURROGATE = /\p{Cs}/gu;

export class RoutedCall {
  readonly routing: Routing;
  readonly signal: AbortSignal | undefined;
  /** By the name of their stream. A part leaves when it needs nothing more of the router. */
  readonly parts: Map<string, Part> = new Map();
  records: StagedRecords = new StagedRecords();
  oddRecords: number = 0;
  /** Whether the lane's queue refers to the records. */
  isHeld: boolean = false;
  /** The number that errors give to the first line of the next chunk, if that continues the last one. */
  nextLine: number = 1;
  /** Those of all parts, in the order of the input. */
  readonly #streaks: Streak[] = [];

  constructor(routing: Routing, signal?: AbortSignal) {
    this.routing = routing;
    this.signal = signal;
  }

  get appended(): AppendedLines {
    return { records: this.records.length, oddRecords: this.oddRecords };
  }

  /**
   * Copies the lines of a chunk. Throws for the first that is refused, and returns false unless each stream that is new
   * to the call `isAllowed`. In both cases the parts stay as they were, so none of the lines will be stored.
   */
  add(chunk: Uint8Array | string, isAllowed?: (name: string) => boolean, firstLine: number = 1): boolean {
    const streams: (string | undefined)[] = [];
    this.nextLine = stageFieldLines(wellFormed(chunk), this.routing.lines, this.records, streams, firstLine);
    return this.#divide(streams, isAllowed);
  }

  /** Copies an odd line, or a piece of one. */
  addOdd(line: Buffer): void {
    const streams: undefined[] = [];
    stageOddLine(line, this.routing.lines, this.records, streams);
    this.#divide(streams);
  }

  /** Gives the records of these parts to the odd stream, in the order of the input. */
  makeOdd(parts: readonly Part[]): void {
    const odd = this.#partOf(this.#oddStream);
    for (const { name, streaks, length } of parts) {
      this.parts.delete(name);
      this.oddRecords += length;
      for (const streak of streaks) odd.add(streak);
    }
    odd.streaks.sort((one, other) => one.row - other.row);
  }

  /** Moves the records into memory of their size, for a call that has to wait. They are staged in a reused MiB. */
  shrink(): void {
    const staged = this.records;
    this.records = staged.kept();
    staged.release();
  }

  /** Called before the parts are placed. */
  locate(): void {
    const cursor = this.records.cursor();
    let row = 0;
    for (const streak of this.#streaks) {
      // The records of a refused chunk belong to no streak.
      for (; row < streak.row; row += 1) passRecord(cursor);
      seek(cursor, false);
      streak.chunk = cursor.chunk;
      streak.at = cursor.at;
      streak.bytes = 0;
      for (; row < streak.row + streak.length; row += 1) streak.bytes += passRecord(cursor);
    }
  }

  get #oddStream(): string {
    return required(this.routing.oddStream, 'only a call with an odd stream has odd lines');
  }

  /** `streams` are those of the last records. */
  #divide(streams: readonly (string | undefined)[], isAllowed?: (name: string) => boolean): boolean {
    const first = this.records.length - streams.length;
    let oddRecords = 0;
    for (let start = 0, end = 0; start < streams.length; start = end) {
      const stream = streams[start];
      while (++end < streams.length && streams[end] === stream) continue;
      if (stream === undefined) oddRecords += end - start;
      const name = stream ?? this.#oddStream;
      const part = this.parts.get(name);
      if (part === undefined && isAllowed?.(name) === false) {
        this.#dropFrom(first);
        return false;
      }
      const streak = new Streak(first + start, end - start);
      this.#streaks.push(streak);
      (part ?? this.#partOf(name)).add(streak);
    }
    this.oddRecords += oddRecords;
    return true;
  }

  #dropFrom(row: number): void {
    for (const part of this.parts.values()) {
      while ((part.streaks.at(-1)?.row ?? -1) >= row) part.length -= (part.streaks.pop() as Streak).length;
      if (part.length === 0) this.parts.delete(part.name);
    }
  }

  #partOf(name: string): Part {
    let part = this.parts.get(name);
    if (part === undefined) this.parts.set(name, (part = new Part(this, name)));
    return part;
  }
}

/** The records of a call that go to one stream. They enter the ring from where they were staged. */
export class Part implements RecordGroup {
  readonly name: string;
  readonly streaks: Streak[] = [];
  length: number = 0;
  /** Absent until the stream is known to be open. */
  open: OpenStream | undefined;
  /** Whether a commit has found `open` deleted, which this process may not know otherwise. */
  isStale: boolean = false;
  /** Set by a later `deleteStream` of the name. Resolves with whether that has succeeded. */
  deletion: Promise<boolean> | undefined;
  readonly #call: RoutedCall;

  constructor(call: RoutedCall, name: string) {
    this.#call = call;
    this.name = name;
  }

  add(streak: Streak): void {
    this.streaks.push(streak);
    this.length += streak.length;
  }

  /** The records were checked as they were staged. */
  measure(context: GroupContext): GroupRoom {
    const { times } = this.#call.records;
    let bytes = 0;
    let oldest = Infinity;
    for (const streak of this.streaks) {
      bytes += streak.bytes;
      for (let row = streak.row; row < streak.row + streak.length; row += 1) {
        const timestamp = timeOf(times, row, context.now);
        if (timestamp < oldest && timestamp >= EARLY_BEFORE) oldest = timestamp;
      }
    }
    return { bytes: withFrames(bytes, 0, context), isAtomic: false, oldest };
  }

  place(appender: FrameAppender, stream: WritableStreamState, index: number, now: number): number {
    const { times } = this.#call.records;
    let passed = 0;
    for (const { row, length, chunk, at } of this.streaks) {
      let done = index - passed;
      passed += length;
      if (done >= length) continue;
      const cursor = { chunk: chunk as StagingChunk, at };
      for (let skipped = 0; skipped < done; skipped += 1) passRecord(cursor);
      while (done < length) {
        seek(cursor, false);
        const count = appender.appendStaged(stream, cursor, length - done, now, undefined, times, row + done);
        if (count === 0) return index;
        done += count;
        index += count;
      }
    }
    return index;
  }

  /** The records are a copy already. */
  held(): PlaceableGroup {
    this.#call.isHeld = true;
    return this;
  }
}

/** Moves the cursor behind its record, and returns the record's size. */
function passRecord(cursor: StagingCursor): number {
  seek(cursor, false);
  const bytes = recordBytes(0, contentBytes(cursor.chunk.memory.words, cursor.at));
  cursor.at += bytes;
  return bytes;
}

/**
 * Writes unpaired surrogates as escapes, which mean the same in JSON. UTF-8 would replace them all by one character,
 * and could give two values the same stream.
 */
export function wellFormed(chunk: Uint8Array | string): Uint8Array | string {
  if (typeof chunk !== 'string' || chunk.isWellFormed()) return chunk;
  return chunk.replace(LONE_SURROGATE, (unit) => `\\u${unit.charCodeAt(0).toString(16)}`);
}
