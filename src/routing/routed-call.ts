/** The lines of one call: staged in the order of the input, and divided into a part for each stream. */
import { type FrameAppender, timeOf, type WritableStreamState } from '../append/frame-appender.ts';
import { type GroupContext, withFrames } from '../append/group-size.ts';
import type { GroupRoom, PlaceableGroup, RecordGroup } from '../append/record-group.ts';
import { StagedRecords } from '../append/staged-records.ts';
import { contentBytes, type StagingChunk, type StagingCursor } from '../append/staging-arena.ts';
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

const LONE_SURROGATE = /\p{Cs}/gu;

export class RoutedCall {
  readonly routing: Routing;
  readonly signal: AbortSignal | undefined;
  /** By the name of their stream. A part leaves when it needs nothing more of the router. */
  readonly parts: Map<string, Part> = new Map();
  records: StagedRecords = new StagedRecords();
  oddRecords: number = 0;
  /** By row: the chunk and the index at which the record lies. `locate` fills them. */
  readonly chunks: StagingChunk[] = [];
  readonly places: number[] = [];
  /** Whether the lane's queue refers to the records. */
  isHeld: boolean = false;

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
  add(chunk: Uint8Array | string, isAllowed?: (name: string) => boolean): boolean {
    const streams: (string | undefined)[] = [];
    stageFieldLines(wellFormed(chunk), this.routing.lines, this.records, streams);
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
    for (const { name, rows } of parts) {
      this.parts.delete(name);
      this.oddRecords += rows.length;
      for (const row of rows) odd.rows.push(row);
    }
    odd.rows.sort((one, other) => one - other);
  }

  /** Moves the records into memory of their size, for a call that has to wait. They are staged in a reused MiB. */
  shrink(): void {
    const staged = this.records;
    this.records = staged.kept();
    staged.release();
  }

  /** Called before the parts are placed. */
  locate(): void {
    const { chunks, places } = this;
    if (places.length > 0) return;
    this.records.visit((_memory, at, _row, cursor) => {
      chunks.push(cursor.chunk);
      places.push(at);
    });
  }

  get #oddStream(): string {
    return required(this.routing.oddStream, 'only a call with an odd stream has odd lines');
  }

  /** `streams` are those of the last records. */
  #divide(streams: readonly (string | undefined)[], isAllowed?: (name: string) => boolean): boolean {
    const first = this.records.length - streams.length;
    let oddRecords = 0;
    for (let index = 0; index < streams.length; index += 1) {
      if (streams[index] === undefined) oddRecords += 1;
      const name = streams[index] ?? this.#oddStream;
      let part = this.parts.get(name);
      if (part === undefined && isAllowed?.(name) === false) {
        this.#dropRows(first);
        return false;
      }
      part ??= this.#partOf(name);
      part.rows.push(first + index);
    }
    this.oddRecords += oddRecords;
    return true;
  }

  #dropRows(first: number): void {
    for (const { name, rows } of this.parts.values()) {
      rows.length = rows.findLastIndex((row) => row < first) + 1;
      if (rows.length === 0) this.parts.delete(name);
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
  /** The indexes of its records in the call. */
  readonly rows: number[] = [];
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

  get length(): number {
    return this.rows.length;
  }

  /** The records were checked as they were staged. */
  measure(context: GroupContext): GroupRoom {
    const { chunks, places, records } = this.#call;
    let bytes = 0;
    let oldest = Infinity;
    for (const row of this.rows) {
      bytes += recordBytes(0, contentBytes((chunks[row] as StagingChunk).memory.words, places[row] as number));
      const timestamp = timeOf(records.times, row, context.now);
      if (timestamp < oldest && timestamp >= EARLY_BEFORE) oldest = timestamp;
    }
    return { bytes: withFrames(bytes, 0, context), isAtomic: false, oldest };
  }

  place(appender: FrameAppender, stream: WritableStreamState, index: number, now: number): number {
    const { chunks, places, records } = this.#call;
    for (const { rows } = this; index < rows.length; index += 1) {
      const row = rows[index] as number;
      const cursor: StagingCursor = { chunk: chunks[row] as StagingChunk, at: places[row] as number };
      if (appender.appendStaged(stream, cursor, 1, now, undefined, records.times, row) === 0) break;
    }
    return index;
  }

  /** The records are a copy already. */
  held(): PlaceableGroup {
    this.#call.isHeld = true;
    return this;
  }
}

/**
 * Writes unpaired surrogates as escapes, which mean the same in JSON. UTF-8 would replace them all by one character,
 * and could give two values the same stream.
 */
export function wellFormed(chunk: Uint8Array | string): Uint8Array | string {
  if (typeof chunk !== 'string' || chunk.isWellFormed()) return chunk;
  return chunk.replace(LONE_SURROGATE, (unit) => `\\u${unit.charCodeAt(0).toString(16)}`);
}
