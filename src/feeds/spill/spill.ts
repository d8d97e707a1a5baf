/**
 * The spill keeps what the readers of a store's feeds have fetched before they need it.
 *
 * A window may want one record of a chunk that has hundreds. To decode each chunk only once, a reader would have to
 * keep a chunk of every stream, which no fixed amount of memory can do. Smaller chunks would compress worse, and would
 * still cost a request for each stream in each window. So the reader stores the chunk's records here as *rows*, one for
 * each record, and later windows read exactly their rows. The spill also keeps *blocks*, which here are aligned ranges
 * of remote objects.
 *
 * Rows and blocks are found by object key and byte position. Objects never change, so the spill needs no invalidation,
 * and any read can use what an earlier one has stored, such as the read for a client's previous HTTP request. It may
 * drop everything at any time, and readers then fetch from the objects again.
 *
 * The spill's file takes the blocks, and the records of the rows with 24 more bytes for each. Memory takes 2 bytes for
 * each offset and about 128 for each span.
 */
import { onAbort } from '../../base/abort-listeners.ts';
import { messageOf } from '../../base/any-error.ts';
import type { Clock } from '../../base/clock.ts';
import type { SpillPlace } from '../../base/nameless-file.ts';
import type { Timers } from '../../base/timers.ts';
import { warn } from '../../errors/warnings.ts';
import { GIB, KIB } from '../../limits/limits.ts';
import type { ByteRange, ChunkSpan } from '../../read/plan.ts';
import { SpillFile } from '../../read/spill-file.ts';
import { type RecordTaker, type Rows, TOO_LONG, visitRows } from './spill-rows.ts';

/** The cache in front of the object store fetches aligned ranges of this size, so the spill's blocks match them. */
export const BLOCK_BYTES: number = 256 * KIB;
const FILE_BYTES_MAX: number = 16 * GIB;
const MEMORY_BYTES_MAX: number = 2 ** 26;
/**
 * The estimated memory for the bookkeeping of one span, without its row lengths. The bookkeeping of one object is
 * estimated at four times this.
 */
const ENTRY_BYTES = 128;
/** A span that covers more offsets than this is not spilled. */
export const SPAN_OFFSETS_MAX: number = 2 ** 16;
/**
 * A full spill is dropped once the bytes that `admits` has refused exceed this multiple of the file's size. This makes
 * room if readers no longer use what the spill holds.
 */
const REFUSED_TIMES = 8;
/**
 * A timer checks the spill at this interval. It drops the spill if the disk has less free space than the file takes, or
 * after `IDLE_LOOKS` checks without use (five minutes). A spill that has failed stays off for five minutes too.
 */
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
  /** Row lengths, in an array that many spans share. The lengths of this span's rows begin at index `at`. */
  readonly table: Uint16Array;
  readonly at: number;
}

interface KeptObject {
  /** The spilled spans, by their byte position in the object. */
  readonly spans: Map<number, KeptSpan>;
  /** Positions in the file, by block number. */
  readonly blocks: Map<number, number>;
}

/** Everything that the spill holds. `drop` discards it, and `admits` starts an empty one. */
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
  /** The time of the last failure, by the monotonic clock. */
  #failedAt = -Infinity;

  constructor(source: SpillSource) {
    this.#source = source;
  }

  /** Callers await this after `keepRows` or `keepBlocks`, so that unwritten bytes do not pile up in memory. */
  get written(): Promise<void> | undefined {
    return this.#content?.file.written;
  }

  /**
   * Whether the spill takes more data now. `bytes` is the size of the data, which later windows must fetch again if it
   * is refused. A full spill evicts nothing: readers cycle through their streams, so the oldest data is just what they
   * need next. Instead the spill starts over empty once readers have read half as many bytes from it as it holds, or it
   * has refused more than `REFUSED_TIMES` its size.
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

  /** Passes the span's records in [`from`, `to`) to `take`. If it returns false, the caller must read the object. */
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

  /** Stores bytes of an object as blocks. `position` must be a multiple of `BLOCK_BYTES`. */
  keepBlocks(objectKey: string, position: number, bytes: Uint8Array): void {
    const content = this.#content;
    for (let at = 0, block = position / BLOCK_BYTES; at < bytes.length; at += BLOCK_BYTES, block += 1) {
      if (content === undefined || this.hasBlock(objectKey, block)) continue;
      objectOf(content, objectKey).blocks.set(block, content.file.append(bytes.subarray(at, at + BLOCK_BYTES)));
    }
  }

  /** Returns a range of the object without verifying it, or `undefined` if one of its blocks is not in the spill. */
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
    const file = new SpillFile(source, 'feed', source.clock, (error) => this.#fail(error));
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
