/**
 * What the readers of a store's feeds have fetched before they need it: the records of chunks, and blocks of remote
 * objects. Objects never change, so nothing here goes stale. Anything may be dropped at any time.
 */
import { onAbort } from '../../base/abort-listeners.ts';
import { messageOf } from '../../base/any-error.ts';
import type { Clock } from '../../base/clock.ts';
import type { SpillPlace } from '../../base/nameless-file.ts';
import type { Timers } from '../../base/timers.ts';
import { warn } from '../../errors/warnings.ts';
import { GIB, KIB } from '../../limits/limits.ts';
import type { ByteRange, ChunkSpan } from '../../read/plan.ts';
import { SpillFile } from './spill-file.ts';
import { type RecordTaker, type Rows, TOO_LONG, visitRows } from './spill-rows.ts';

/** As in the block cache, which rounds every request to it. */
export const BLOCK_BYTES: number = 256 * KIB;
const FILE_BYTES_MAX: number = 16 * GIB;
const MEMORY_BYTES_MAX: number = 2 ** 26;
/** Memory of a span or an object, besides the lengths of rows. */
const ENTRY_BYTES = 128;
/** The most offsets of a span. */
export const SPAN_OFFSETS_MAX: number = 2 ** 16;
/** A full spill that nobody drains is dropped once it has refused so many times its size. */
const REFUSED_TIMES = 8;
const LOOK_INTERVAL = 10_000;
const IDLE_LOOKS = 30;

export interface SpillSource extends SpillPlace {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly closing: AbortSignal;
  freeBytes(directory: string): number;
}

interface KeptSpan {
  readonly position: number;
  readonly nextOffset: number;
  /** Shared by many spans. The lengths of this one's rows begin at `at`. */
  readonly table: Uint16Array;
  readonly at: number;
}

interface KeptObject {
  /** By their position in the object. */
  readonly spans: Map<number, KeptSpan>;
  /** Positions in the file, by block number. */
  readonly blocks: Map<number, number>;
}

/** From one drop to the next. */
interface Content {
  readonly file: SpillFile;
  readonly objects: Map<string, KeptObject>;
  readonly maxBytes: number;
  readonly undo: readonly (() => void)[];
  table: Uint16Array;
  tableUsed: number;
  memoryBytes: number;
  servedBytes: number;
  refusedBytes: number;
}

export class Spill {
  readonly #source: SpillSource;
  #content: Content | undefined;
  #idleLooks = 0;
  /** Of the last failure, by the monotonic clock. */
  #failedAt = -Infinity;

  constructor(source: SpillSource) {
    this.#source = source;
  }

  /** To be awaited after keeping something. */
  get written(): Promise<void> | undefined {
    return this.#content?.file.written;
  }

  /**
   * Whether something may be kept now, which otherwise costs `bytes` to fetch again. Readers go round their streams,
   * so to make room by evicting the oldest would drop just what they need next.
   */
  admits(bytes: number): boolean {
    const { closing, clock } = this.#source;
    if (closing.aborted || clock.monotonic() - this.#failedAt < IDLE_LOOKS * LOOK_INTERVAL) return false;
    const content = (this.#content ??= this.#begin());
    const { size } = content.file;
    this.#idleLooks = 0;
    if (size < content.maxBytes && content.memoryBytes < MEMORY_BYTES_MAX) return true;
    content.refusedBytes += bytes;
    if (size > 0 && (2 * content.servedBytes > size || content.refusedBytes > REFUSED_TIMES * size)) this.drop();
    return false;
  }

  hasRows(objectKey: string, span: ChunkSpan): boolean {
    return this.#spanOf(objectKey, span) !== undefined;
  }

  keepRows(objectKey: string, { position, nextOffset }: ChunkSpan, { bytes, lengths }: Rows): void {
    const content = this.#content;
    if (content === undefined) return;
    if (content.tableUsed + lengths.length > content.table.length) {
      content.table = new Uint16Array(SPAN_OFFSETS_MAX);
      content.tableUsed = 0;
      content.memoryBytes += content.table.byteLength;
    }
    const { table, tableUsed: at, file } = content;
    table.set(lengths, at);
    content.tableUsed += lengths.length;
    content.memoryBytes += ENTRY_BYTES;
    objectOf(content, objectKey).spans.set(position, { position: file.append(bytes), nextOffset, table, at });
  }

  /** Shows `take` the span's records in [`from`, `to`). After false, they must be read from the object. */
  async readRows(objectKey: string, span: ChunkSpan, from: number, to: number, take: RecordTaker): Promise<boolean> {
    const kept = this.#spanOf(objectKey, span);
    if (kept === undefined) return false;
    const { table, at } = kept;
    const start = at + from - span.firstOffset;
    const lengths = table.subarray(start, start + to - from);
    if (lengths.includes(TOO_LONG)) return false;
    const bytes = await this.#read(kept.position + sumOf(table, at, start), sumOf(lengths, 0, lengths.length));
    if (bytes === undefined) return false;
    if (visitRows({ bytes, lengths }, from, take)) return true;
    this.#fail('a checksum does not match');
    return false;
  }

  hasBlock(objectKey: string, block: number): boolean {
    return this.#content?.objects.get(objectKey)?.blocks.has(block) === true;
  }

  /** `position` is that of a block. */
  keepBlocks(objectKey: string, position: number, bytes: Uint8Array): void {
    const content = this.#content;
    for (let at = 0, block = position / BLOCK_BYTES; at < bytes.length; at += BLOCK_BYTES, block += 1) {
      if (content === undefined || this.hasBlock(objectKey, block)) continue;
      objectOf(content, objectKey).blocks.set(block, content.file.append(bytes.subarray(at, at + BLOCK_BYTES)));
    }
  }

  /** A range of the object, unchecked; `undefined` unless all its blocks are here. */
  async readBlocks(objectKey: string, position: number, end: number): Promise<Uint8Array | undefined> {
    const parts: Uint8Array[] = [];
    for (let at = position; at < end;) {
      const start = this.#content?.objects.get(objectKey)?.blocks.get(Math.floor(at / BLOCK_BYTES));
      const length = Math.min(end - at, BLOCK_BYTES - (at % BLOCK_BYTES));
      const part = start === undefined ? undefined : await this.#read(start + (at % BLOCK_BYTES), length);
      if (part === undefined) return undefined;
      parts.push(part);
      at += length;
    }
    return parts.length === 1 ? parts[0] : Buffer.concat(parts);
  }

  forget(objectKey: string): void {
    this.#content?.objects.delete(objectKey);
  }

  drop(): void {
    const content = this.#content;
    this.#content = undefined;
    for (const step of content?.undo ?? []) step();
    void content?.file.close();
  }

  #spanOf(objectKey: string, { position, nextOffset }: ChunkSpan): KeptSpan | undefined {
    const kept = this.#content?.objects.get(objectKey)?.spans.get(position);
    return kept !== undefined && kept.nextOffset >= nextOffset ? kept : undefined;
  }

  #read(position: number, length: number): Promise<Uint8Array | undefined> {
    const content = this.#content as Content;
    this.#idleLooks = 0;
    content.servedBytes += length;
    return content.file.read(position, length);
  }

  #begin(): Content {
    const source = this.#source;
    const file = new SpillFile(source, source.clock, (error) => this.#fail(error));
    const look = (): void => {
      if (++this.#idleLooks > IDLE_LOOKS || source.freeBytes(source.directory) < file.size) this.drop();
    };
    return {
      file,
      objects: new Map(),
      maxBytes: Math.min(FILE_BYTES_MAX, source.freeBytes(source.directory) / 4),
      undo: [source.timers.every(LOOK_INTERVAL, look), onAbort(source.closing, () => this.drop())],
      table: new Uint16Array(0),
      tableUsed: 0,
      memoryBytes: 0,
      servedBytes: 0,
      refusedBytes: 0,
    };
  }

  #fail(error: unknown): void {
    const { directory, clock } = this.#source;
    if (this.#failedAt === -Infinity) {
      const cause = `a temporary file in ${directory} failed (${messageOf(error)})`;
      warn('MILLRACE_FEED_SPILL', `feeds are read more slowly, because ${cause}: make sure that it can be written`);
    }
    this.#failedAt = clock.monotonic();
    this.drop();
  }
}

/** The numbers of the blocks that a range touches. */
export function blocksOf({ position, length }: ByteRange): number[] {
  const blocks: number[] = [];
  for (let block = Math.floor(position / BLOCK_BYTES); block * BLOCK_BYTES < position + length; block += 1)
    blocks.push(block);
  return blocks;
}

function objectOf(content: Content, objectKey: string): KeptObject {
  return content.objects.getOrInsertComputed(objectKey, () => {
    content.memoryBytes += 4 * ENTRY_BYTES;
    return { spans: new Map(), blocks: new Map() };
  });
}

function sumOf(lengths: Uint16Array, from: number, to: number): number {
  let sum = 0;
  for (let at = from; at < to; at += 1) if (lengths[at] !== TOO_LONG) sum += lengths[at] as number;
  return sum;
}
