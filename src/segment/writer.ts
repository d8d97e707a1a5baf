/**
 * Writes a segment front to back. Beside the footer, which grows with the segment, the writer holds only two output
 * buffers, one chunk, and the filters of up to two Bloom chunks. It usually runs in a worker of a flush or a compaction
 * job, and the thread must have awaited `loadChecksum`, which loads the hash function. Callers either pass a chunk's
 * body, or first *gather* it by copying frames into `memory`.
 *
 * Callers must await each call before the next. After any error only `abort` is allowed.
 */
import { assert, AssertionError } from '../base/assert.ts';
import { alignUp, PAGE_BYTES, viewOf, writeUint64 } from '../base/bytes.ts';
import { bloomOf } from '../codec/bloom-filter.ts';
import { xxh64Parts } from '../codec/checksum.ts';
import { type ChunkMemory, giveBackChunkMemory, takeChunkMemory } from '../codec/chunk-memory.ts';
import { CODEC } from '../codec/compression.ts';
import { packFrames } from '../codec/packed-frames.ts';
import { COMPRESSED_SHARE_MAX } from '../limits/limits.ts';
import type { ChunkForm } from '../record/chunk-form.ts';
import { bloomChunkHeader, RunBlooms } from './bloom-chunk.ts';
import {
  CHUNK_ALIGNMENT,
  CHUNK_CHECKED_FROM,
  CHUNK_FIELD,
  CHUNK_FLAG,
  CHUNK_HEADER_BYTES,
  CHUNK_TYPE,
  chunkBytes,
  type ChunkHeader,
  chunkProblem,
  type ChunkType,
  readChunkHeader,
  writeChunkHeader,
} from './chunk-format.ts';
import type { StoredChunk } from './chunk-reader.ts';
import { FooterBuilder } from './footer-builder.ts';
import {
  FOOTER_VERSION,
  type FooterRun,
  objectKeyHash,
  type SegmentFacts,
  STORE_ID_BYTES,
  TAIL_BYTES,
  TAIL_CHECKED_TO,
  TAIL_FIELD,
  TAIL_MAGIC,
} from './format.ts';
import { encodeSegmentHeader } from './header.ts';
import { PagedOutput } from './paged-output.ts';
import { RunTotals } from './run-totals.ts';
import type { SegmentSink } from './sink.ts';

/**
 * Describes a chunk to write. The writer trusts these facts, and does not check them against the frames in the body.
 */
export interface ChunkFacts {
  readonly type: ChunkType;
  /** The requested compression. The writer falls back from packing to LZ4, and from LZ4 to none: see `storeBody`. */
  readonly compression: ChunkForm;
  /** The offset at which the run's previous chunk ends, or the run's first offset. A relative run counts from 0. */
  readonly firstOffset: number;
  readonly offsetSpan: number;
  readonly recordCount: number;
  readonly epoch: number;
  /** Smallest and largest record timestamp; 0 and 0 without records. */
  readonly firstTimestamp: number;
  readonly lastTimestamp: number;
  readonly userBytes: number;
  /** Whether a frame has records with headers. Default `false`. */
  readonly hasHeaders?: boolean;
  /** Tracking to store after the body. Only a chunk of records may have it. */
  readonly trailer?: Uint8Array;
  /** Added to the offsets inside the frames. Default 0. */
  readonly frameBase?: number;
}

/** A chunk whose body the caller passes, instead of gathering it in the writer's memory. */
export interface ChunkInput extends ChunkFacts {
  /**
   * Whole frames, or the tracking of a tracking chunk. It may lie in a `SharedArrayBuffer`, but must not change during
   * the call.
   */
  readonly body: Uint8Array;
}

/** A chunk of another segment, as its reader has verified it. */
export type StoredContent = Pick<StoredChunk, 'bytes' | 'contentChecksum'>;

/** The segment as it was committed. */
export interface WrittenSegment {
  readonly bytes: number;
  /** The footer's checksum. It covers every chunk's checksum, and so the whole segment. */
  readonly checksum: bigint;
  /**
   * The entries of the run table. They are decoded only when this is read, because a flush gets them from `endRun` and
   * never reads it.
   */
  readonly runs: readonly FooterRun[];
}

const NO_BYTES = new Uint8Array(0);
const ZEROS = new Uint8Array(PAGE_BYTES);

export class SegmentWriter {
  /** The body of the next chunk is gathered here. */
  readonly memory: ChunkMemory = takeChunkMemory();
  readonly #sink: SegmentSink;
  readonly #facts: SegmentFacts;
  readonly #keyHash: bigint;
  readonly #output: PagedOutput;
  readonly #footer: FooterBuilder = new FooterBuilder();
  readonly #blooms: RunBlooms = new RunBlooms();
  /** Reused for every chunk header. */
  readonly #header: Uint8Array = new Uint8Array(CHUNK_HEADER_BYTES);
  readonly #headerView: DataView = viewOf(this.#header);
  #run: RunTotals | undefined;
  #runPosition = 0;
  #lastRun: FooterRun | undefined;
  #state: 'open' | 'busy' | 'ended' = 'open';

  /** `writeBytes` is the size of one write to the sink. It is ignored if the sink `copies`. */
  constructor(sink: SegmentSink, facts: SegmentFacts, writeBytes?: number) {
    assert(facts.storeId.length === STORE_ID_BYTES, 'a store id has 16 bytes');
    this.#sink = sink;
    this.#facts = facts;
    this.#keyHash = objectKeyHash(facts.objectKey);
    this.#output = new PagedOutput(sink, writeBytes);
    this.#output.put(encodeSegmentHeader(facts));
  }

  /** Between runs, the size that the segment would have if it were finished now. */
  get bytes(): number {
    return alignUp(this.#output.position + this.#footer.bytes + TAIL_BYTES, PAGE_BYTES);
  }

  /**
   * The numbers of runs and chunks so far. Callers must keep them within `SEGMENT_RUNS_MAX` and `SEGMENT_CHUNKS_MAX`.
   */
  get runs(): number {
    return this.#footer.runs;
  }

  get chunks(): number {
    return this.#footer.chunks;
  }

  /**
   * Starts the next run. Runs come in the order of stream id and offset. In a `relative` run offsets count from 0
   * and the coordinator assigns the first one; a stream's runs are all relative, or none is.
   */
  beginRun(streamId: number, firstOffset: number, options: { readonly relative?: boolean } = {}): void {
    const relative = options.relative ?? false;
    const last = this.#lastRun;
    assert(this.#state === 'open' && this.#run === undefined, 'a run begins after the last one ended');
    assert(!relative || firstOffset === 0, 'offsets of a relative run count from 0');
    const follows =
      last === undefined ||
      streamId > last.streamId ||
      (streamId === last.streamId && relative === last.relative && (relative || firstOffset >= last.nextOffset));
    assert(follows, 'runs come in the order of stream id and offset');
    this.#run = new RunTotals(streamId, firstOffset, relative);
    this.#runPosition = this.#output.position;
  }

  /** Adds a chunk to the open run. */
  async addChunk(chunk: ChunkInput): Promise<void> {
    assert(this.#state === 'open' && this.memory.gathered === 0, 'a chunk that is being gathered comes first');
    this.memory.gather(chunk.body, 0, chunk.body.length);
    await this.addGathered(chunk);
  }

  /** Adds the chunk whose body was gathered in `memory`. */
  async addGathered(chunk: ChunkFacts): Promise<void> {
    const run = this.#take();
    if (!this.takesNow(this.memory.gathered + (chunk.trailer?.length ?? 0))) await this.#output.settle();
    const bytes = this.#build(run, chunk);
    if (bytes.length <= this.#output.room) this.#output.put(bytes);
    else await this.#output.putAll(bytes);
    while (this.#blooms.isFull) await this.#addBloomChunk(run);
    this.#done();
  }

  /** Whether the output has room, without waiting for a write, for a chunk whose body and trailer total `bytes`. */
  takesNow(bytes: number): boolean {
    return chunkBytes(bytes, 0) <= this.#output.room;
  }

  /**
   * As `addGathered`, but synchronous, because a promise is a noticeable cost for a chunk of 3 KiB. `takesNow` must
   * have returned true.
   */
  addGatheredNow(chunk: ChunkFacts): void {
    const run = this.#take();
    this.#output.put(this.#build(run, chunk));
    this.#done();
  }

  /**
   * Copies a chunk of another segment, which the caller has verified. If the chunk is relative and `base` is given, the
   * writer adds `base` to the offsets in the header, so that the copy is no longer relative. The body is never changed.
   * Unless the open run is relative, a packed chunk gets `bloom` as its Bloom filter, or else the one that a later
   * `carryBlooms` brings, if any.
   */
  async addStoredChunk({ bytes, contentChecksum }: StoredContent, base?: number, bloom?: Uint8Array): Promise<void> {
    const run = this.#take();
    if (bytes.length > this.#output.room) await this.#output.settle();
    const stored = readChunkHeader(viewOf(bytes), 0);
    assert(bytes.length === chunkBytes(stored.storedBytes, stored.trailerBytes), 'a stored chunk is passed on whole');
    const stays = (stored.flags & CHUNK_FLAG.relative) === 0 || base === undefined;
    const { firstOffset, frameBase } = stored;
    const header = stays
      ? stored
      : {
          ...stored,
          flags: stored.flags & ~CHUNK_FLAG.relative,
          firstOffset: firstOffset + base,
          frameBase: frameBase + base,
        };
    checkChunk(run, header);
    writeChunkHeader(this.#headerView, 0, header);
    const rest = bytes.subarray(CHUNK_HEADER_BYTES);
    const content = stays ? contentChecksum : xxh64Parts([this.#header.subarray(CHUNK_CHECKED_FROM), rest]);
    const checksum = content ^ this.#keyHash;
    this.#headerView.setBigUint64(CHUNK_FIELD.checksum, checksum, true);
    if (header.codec === CODEC.packed && !run.relative) this.#blooms.add(this.chunks, header, bloom);
    await this.#append(run, header, checksum, [this.#header, rest]);
    while (this.#blooms.isFull) await this.#addBloomChunk(run);
    this.#done();
  }

  /**
   * Takes over, from a verified Bloom chunk of another segment, the filters of the chunks that were copied from that
   * segment into the open run.
   */
  async carryBlooms(chunk: StoredChunk): Promise<void> {
    const run = this.#take();
    this.#blooms.carry(chunk);
    while (this.#blooms.isFull) await this.#addBloomChunk(run);
    this.#done();
  }

  /**
   * Whether `writeBlooms` would write anything. It would not if the run is too small to be worth a Bloom chunk, even if
   * filters have been collected.
   */
  get hasBlooms(): boolean {
    return this.#blooms.isDue;
  }

  /** Writes the remaining Bloom filters of the open run. This must come after the run's other chunks. */
  async writeBlooms(): Promise<void> {
    const run = this.#take();
    while (this.#blooms.isDue) await this.#addBloomChunk(run);
    this.#done();
  }

  /** Ends the open run, which holds at least one chunk. It drops the Bloom filters that have not been written. */
  endRun(): FooterRun {
    const totals = this.#take();
    assert(totals.chunks > 0, 'a run has chunks');
    const byteLength = this.#output.position - this.#runPosition;
    const run = totals.footerRun(this.#runPosition, byteLength, this.#footer.chunks - totals.chunks);
    this.#footer.addRun(run);
    this.#blooms.clear();
    this.#lastRun = run;
    this.#run = undefined;
    this.#state = 'open';
    return run;
  }

  /** Writes the footer and commits the object. */
  async finish(): Promise<WrittenSegment> {
    assert(this.#state === 'open' && this.#run === undefined, 'a segment is finished once, after its last run');
    this.#state = 'busy';
    const runsEnd = this.#output.position;
    const footer = this.#footer.build(this.#facts, runsEnd);
    const footerBytes = this.#footer.bytes;
    const padding = ZEROS.subarray(0, this.bytes - runsEnd - footerBytes - TAIL_BYTES);
    const tail = new Uint8Array(TAIL_BYTES);
    const checksum = sealTail(tail, runsEnd + padding.length, footer, this.#footer);
    for (const part of [padding, ...footer, tail]) await this.#output.putAll(part);
    await this.#output.finish();
    const bytes = await this.#sink.commit();
    assert(bytes === this.#output.position, 'the object store kept what it was given');
    // If `abort` was called meanwhile, it has already given the memory back.
    if (this.#state === 'busy') giveBackChunkMemory(this.memory);
    this.#state = 'ended';
    const written = this.#footer;
    return {
      bytes,
      checksum,
      get runs(): readonly FooterRun[] {
        return [...written.listRuns()];
      },
    };
  }

  /** Discards the unfinished object. It may be called at any time, and never rejects. */
  async abort(): Promise<void> {
    if (this.#state === 'ended') return;
    this.#state = 'ended';
    await this.#output.abandon();
    giveBackChunkMemory(this.memory);
    await this.#sink.abort();
  }

  /**
   * Marks the writer as busy, and returns the open run. A call that fails leaves the writer busy, which refuses later
   * calls.
   */
  #take(): RunTotals {
    assert(this.#state === 'open', 'one call at a time, and none after an error');
    assert(this.#run !== undefined, 'chunks lie in runs');
    this.#state = 'busy';
    return this.#run;
  }

  /**
   * Builds the gathered chunk, and adds it to the run's totals and the chunk index. Returns its bytes, which lie in
   * `memory`.
   */
  #build(run: RunTotals, chunk: ChunkFacts): Uint8Array {
    const { memory } = this;
    const { trailer = NO_BYTES } = chunk;
    const at = memory.reserve(CHUNK_HEADER_BYTES + trailer.length + CHUNK_ALIGNMENT);
    const body = at + CHUNK_HEADER_BYTES;
    const { codec, rawBytes, storedBytes } = storeBody(memory, body, chunk);
    const header: ChunkHeader = {
      type: chunk.type,
      codec,
      flags: (run.relative ? CHUNK_FLAG.relative : 0) | (chunk.hasHeaders === true ? CHUNK_FLAG.headers : 0),
      streamId: run.streamId,
      firstOffset: chunk.firstOffset,
      frameBase: chunk.frameBase ?? 0,
      recordCount: chunk.recordCount,
      offsetSpan: chunk.offsetSpan,
      firstTimestamp: chunk.firstTimestamp,
      lastTimestamp: chunk.lastTimestamp,
      epoch: chunk.epoch,
      userBytes: chunk.userBytes,
      rawBytes,
      storedBytes,
      trailerBytes: trailer.length,
      reserved: 0,
    };
    checkChunk(run, header);
    writeChunkHeader(memory.view, at, header);
    const end = at + chunkBytes(header.storedBytes, trailer.length);
    const trailerAt = body + header.storedBytes;
    if (trailer.length > 0) memory.bytes.set(trailer, trailerAt);
    memory.bytes.fill(0, trailerAt + trailer.length, end);
    const checksum = memory.checksum(at + CHUNK_CHECKED_FROM, end) ^ this.#keyHash;
    memory.view.setBigUint64(at + CHUNK_FIELD.checksum, checksum, true);
    if (codec === CODEC.packed && !run.relative) this.#blooms.add(this.chunks, header, bloomOf(memory.body, header));
    memory.clear();
    this.#count(run, header, checksum);
    return memory.bytes.subarray(at, end);
  }

  /** Writes one Bloom chunk. It leaves `memory` alone, where the next chunk may be gathered already. */
  async #addBloomChunk(run: RunTotals): Promise<void> {
    const { body, indexes } = this.#blooms.take();
    const header = bloomChunkHeader(run.streamId, run.nextOffset, body.length);
    checkChunk(run, header);
    writeChunkHeader(this.#headerView, 0, header);
    const padding = ZEROS.subarray(0, chunkBytes(body.length, 0) - CHUNK_HEADER_BYTES - body.length);
    const checksum = xxh64Parts([this.#header.subarray(CHUNK_CHECKED_FROM), body, padding]) ^ this.#keyHash;
    this.#headerView.setBigUint64(CHUNK_FIELD.checksum, checksum, true);
    await this.#append(run, header, checksum, [this.#header, body, padding]);
    this.#footer.addBlooms(indexes);
  }

  #count(run: RunTotals, header: ChunkHeader, checksum: bigint): void {
    const position = this.#output.position;
    assert(position % CHUNK_ALIGNMENT === 0, 'chunks are aligned');
    run.add(header);
    this.#footer.addChunk(position, header.firstOffset, run.latestTimestamp, checksum);
  }

  /** Allows the next call, unless `abort` was called meanwhile. */
  #done(): void {
    if (this.#state === 'busy') this.#state = 'open';
  }

  /**
   * Adds a chunk that consists of `parts` to the index and the output. It waits only if the output lacks room for them.
   */
  async #append(run: RunTotals, header: ChunkHeader, checksum: bigint, parts: readonly Uint8Array[]): Promise<void> {
    this.#count(run, header, checksum);
    if (chunkBytes(header.storedBytes, header.trailerBytes) <= this.#output.room) {
      for (const part of parts) this.#output.put(part);
    } else {
      for (const part of parts) await this.#output.putAll(part);
    }
  }
}

/**
 * Writes the gathered body to `at`. Compression makes reading slower, so it must save at least an eighth of the bytes.
 * LZ4 is used if it saves that much of the uncompressed body. Packing, if it was requested, is used if it saves that
 * much of what would be stored otherwise.
 */
function storeBody(
  memory: ChunkMemory,
  at: number,
  { type, compression }: ChunkFacts,
): Pick<ChunkHeader, 'codec' | 'rawBytes' | 'storedBytes'> {
  const rawBytes = memory.gathered;
  const compressed = compression === 'none' ? rawBytes : memory.compressTo(at);
  const codec = compressed < rawBytes * COMPRESSED_SHARE_MAX ? CODEC.lz4 : CODEC.none;
  const storedBytes = codec === CODEC.lz4 ? compressed : rawBytes;
  const packs = compression === 'zstd' && type === CHUNK_TYPE.records;
  const packed = packs ? packFrames(memory.body, memory.bytes, at, storedBytes * COMPRESSED_SHARE_MAX) : undefined;
  if (packed !== undefined) return { codec: CODEC.packed, ...packed };
  if (codec === CODEC.none) memory.copyTo(at);
  return { codec, rawBytes, storedBytes };
}

function checkChunk(run: RunTotals, header: ChunkHeader): void {
  const problem = chunkProblem(header, Infinity) ?? run.problem(header);
  if (problem !== undefined) throw new AssertionError(`invalid chunk: ${problem}`);
}

/** Fills `tail` and returns the checksum over it and the footer. */
function sealTail(tail: Uint8Array, position: number, footer: readonly Uint8Array[], built: FooterBuilder): bigint {
  const view = viewOf(tail);
  writeUint64(view, TAIL_FIELD.footerPosition, position);
  view.setUint32(TAIL_FIELD.footerBytes, built.bytes, true);
  view.setUint16(TAIL_FIELD.version, FOOTER_VERSION, true);
  view.setUint32(TAIL_FIELD.magic, TAIL_MAGIC, true);
  const checksum = xxh64Parts([...footer, tail.subarray(0, TAIL_CHECKED_TO)]);
  view.setBigUint64(TAIL_FIELD.checksum, checksum, true);
  return checksum;
}
