/**
 * Reads the wanted chunks of many runs, with one request for chunks that lie close together in an object. A *part* is
 * the range of offsets that is wanted from a run, and a *piece* is one span to read for a part. Data that later windows
 * will want goes to the spill, either as *rows* of single records or as *blocks*, which here are aligned ranges of a
 * *remote* object, one in a bucket such as S3.
 *
 * A filter skips the same chunks as in a scan of a stream: by the footer and the Bloom filters before a chunk is read
 * (`neededChunks`), and by the chunk's header before it is decoded.
 */
import { sideBySide } from '../../base/side-by-side.ts';
import { inSlices, Slicer, sorted, visit } from '../../base/slices.ts';
import type { FoundRun } from '../../coordinator/coordinator.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { MIB } from '../../limits/limits.ts';
import type { StoredChunk } from '../../segment/chunk-reader.ts';
import { BloomJudge, skippingFilter } from '../../read/bloom-judge.ts';
import type { Fetcher } from '../../read/fetch.ts';
import {
  type ChunkIndex,
  type ChunkSpan,
  type Excluded,
  isSmall,
  mayMatch,
  type Request,
  REQUEST_BYTES_MAX,
  requestsOf,
  type RunPart,
  type ScanPart,
  wholeSpan,
} from '../../read/plan.ts';
import type { ReadFilter } from '../../read/read-filter.ts';
import { type RecordTaker, rowsOf } from '../spill/spill-rows.ts';
import { BLOCK_BYTES, blocksOf, SPAN_OFFSETS_MAX, type Spill } from '../spill/spill.ts';

/**
 * A read of a local file may include this many unwanted bytes for each wanted byte. A remote request may include any
 * number, because a second request would cost more than the unwanted bytes.
 */
const LOCAL_GAP_SHARE = 0.25;
const UNDER_WAY_BYTES: number = 4 * MIB;
const UNDER_WAY_MAX = 32;
/** A run with more chunks is split into several pieces, because the event loop cannot run while a piece is decoded. */
const PIECE_CHUNKS_MAX = 32;
/** Blocks are not copied to the spill if the window wants at least this share of their bytes. */
const DENSE_SHARE = 0.75;
/** What each step costs in microseconds, roughly. A `Slicer` adds the costs up to decide when to pause. */
const WORK = { span: 1, stage: 50, take: 4, takenByte: 1 / 512, spillCall: 8, spilledByte: 1 / 256, row: 1 };

interface SpillingSource {
  readonly segments: Fetcher;
  readonly spill: Spill;
  objectSize(key: string): Promise<number | undefined>;
}

export interface ChunkTaker<Part> {
  /** Chunks in which this filter can match nothing are skipped. */
  readonly filter: ReadFilter | undefined;
  /** Whether any offset of the part in [`from`, `to`) is still wanted. */
  wants(part: Part, from: number, to: number): boolean;
  /** The chunk is valid only during the call. Chunks come in any order. */
  take(part: Part, chunk: StoredChunk): void;
  /**
   * Returns the receiver of records that go to or come from the spill. It must tolerate unwanted and repeated records.
   */
  recordTaker(part: Part): RecordTaker;
  /** Throws if the read must stop, as after an abort. */
  check(): void;
}

interface Piece<Part> {
  readonly part: Part;
  readonly span: ChunkSpan;
  /** Present if a filter chose the span by this index, which then learns the exact times of the chunks read. */
  readonly index?: ChunkIndex | undefined;
}

export class ScatteredChunks<Part extends RunPart> {
  readonly #source: SpillingSource;
  readonly #taker: ChunkTaker<Part>;
  readonly #slicer = new Slicer();
  readonly #objects = new Map<string, Part[]>();
  #paused: Promise<void> | undefined;
  /** The number of parts that were added since the last `read`. */
  size: number = 0;

  constructor(source: SpillingSource, taker: ChunkTaker<Part>) {
    this.#source = source;
    this.#taker = taker;
  }

  add(part: Part): void {
    this.#objects.getOrInsert(part.run.objectKey, []).push(part);
    this.size += 1;
  }

  async read(): Promise<void> {
    const underWay: { readonly done: Promise<void>; readonly bytes: number }[] = [];
    let bytes = 0;
    for (const parts of this.#objects.values()) {
      for (const request of await this.#plan(await this.#takeSpilled(await this.#pieces(parts)))) {
        this.#taker.check();
        if (!request.pieces.some((piece) => this.#wants(piece))) continue;
        const { position, end } = request;
        const done = this.#fetch(request);
        // The first failure ends this method, so the failures of other requests must not become unhandled rejections.
        done.catch(() => undefined);
        underWay.push({ done, bytes: end - position });
        for (bytes += end - position; bytes >= UNDER_WAY_BYTES || underWay.length >= UNDER_WAY_MAX;) {
          bytes -= underWay[0]?.bytes ?? 0;
          await underWay.shift()?.done;
        }
      }
    }
    for (const { done } of underWay) await done;
    this.#objects.clear();
    this.size = 0;
  }

  #wants({ part, span }: Piece<Part>): boolean {
    return this.#taker.wants(part, span.firstOffset, span.nextOffset);
  }

  async #pieces(parts: readonly Part[]): Promise<Piece<Part>[]> {
    const { segments } = this.#source;
    const pieces: Piece<Part>[] = [];
    for (const part of parts) {
      const { run, from, to } = part;
      if (!this.#taker.wants(part, from, to)) continue;
      const filter = skippingFilter(run, this.#taker.filter);
      const fitsRequest = filter === undefined ? run.byteLength <= REQUEST_BYTES_MAX : isSmall(run, segments.place);
      const isWanted = from <= run.firstOffset && to >= run.nextOffset && fitsRequest;
      // A small run is read whole, which saves finding out where its chunks lie. The size limit for that is lower in a
      // directory than in a bucket. The lower one applies to both here, because scattered parts of a remote object are
      // read from the spill's local file.
      if ((isWanted || isSmall(run, 'directory')) && run.chunks <= PIECE_CHUNKS_MAX) {
        pieces.push({ part, span: wholeSpan(run) });
        continue;
      }
      const index = await segments.index(run);
      const add = (span: ChunkSpan): void => {
        const piece = { part, span, index: filter && index };
        if (this.#wants(piece)) pieces.push(piece);
      };
      const scan = { run, from, to, filter, reverse: false, readBytes: REQUEST_BYTES_MAX };
      for await (const stage of BloomJudge.of(filter)?.stages(index, scan) ?? [scan]) {
        const spans = filter === undefined ? index.chunks(part) : neededChunks(index, stage);
        await inSlices(visit(spans, WORK.span, add), this.#slicer);
        if (filter !== undefined) await this.#slicer.spend(WORK.stage);
      }
    }
    return pieces;
  }

  /** Takes the records that the spill has as rows, and returns the pieces that must still be read. */
  async #takeSpilled(pieces: readonly Piece<Part>[]): Promise<Piece<Part>[]> {
    const { spill } = this.#source;
    const left: Piece<Part>[] = [];
    const spilled: Piece<Part>[] = [];
    for (const piece of pieces) (spill.hasRows(piece.part.run.objectKey, piece.span) ? spilled : left).push(piece);
    await sideBySide(spilled, async (piece) => {
      if (!this.#wants(piece)) return;
      this.#taker.check();
      const { part, span } = piece;
      const from = Math.max(part.from, span.firstOffset);
      const to = Math.min(part.to, span.nextOffset);
      if (!(await spill.readRows(part.run.objectKey, span, from, to, this.#taker.recordTaker(part)))) left.push(piece);
      await this.#pause(WORK.spillCall + WORK.row * (to - from));
    });
    return left;
  }

  /**
   * Counts work, and returns a pause that all concurrent reads share. A read that did not wait with the others would
   * keep the event loop from running.
   */
  #pause(work: number): Promise<void> | undefined {
    return (this.#paused = this.#slicer.spend(work) ?? this.#paused);
  }

  /** Groups the pieces, which all belong to one object, into requests. */
  async #plan(unsorted: readonly Piece<Part>[]): Promise<Request<Piece<Part>>[]> {
    const { segments, spill } = this.#source;
    const pieces = await inSlices(
      sorted(unsorted, (left, right) => left.span.position - right.span.position),
      this.#slicer,
    );
    const run = pieces[0]?.part.run;
    if (run === undefined || segments.place === 'directory') return requestsOf(pieces, LOCAL_GAP_SHARE);
    await this.#copyBlocks(run, pieces);
    const { local = [], remote = [] } = Object.groupBy(pieces, ({ span }) =>
      blocksOf(span).every((block) => spill.hasBlock(run.objectKey, block)) ? 'local' : 'remote',
    );
    return [...requestsOf(remote, Infinity), ...requestsOf(local, LOCAL_GAP_SHARE)];
  }

  /**
   * Copies blocks of a remote object into the spill, if only scattered parts of them are wanted for now. The reader
   * would otherwise take a request for each part, or fetch the unwanted bytes between the parts again for each window.
   */
  async #copyBlocks(run: FoundRun, pieces: readonly Piece<Part>[]): Promise<void> {
    const { segments, spill } = this.#source;
    const missing = new Set<number>();
    let wantedBytes = 0;
    let end = 0;
    for (const { span } of pieces) {
      for (const block of blocksOf(span).filter((each) => !spill.hasBlock(run.objectKey, each))) {
        missing.add(block);
        end = Math.min(span.position + span.length, (block + 1) * BLOCK_BYTES);
        wantedBytes += end - Math.max(span.position, block * BLOCK_BYTES);
      }
    }
    // Copy nothing if only the object's first block is needed. The cache in front of the object store keeps that block,
    // and copying would cost a request for the object's size.
    if (end <= BLOCK_BYTES) return;
    if (wantedBytes >= DENSE_SHARE * ((missing.size - 1) * BLOCK_BYTES + ((end - 1) % BLOCK_BYTES))) return;
    const size = await this.#source.objectSize(run.objectKey);
    // If the object is missing or too short, copy nothing. `#fetch` will report the error.
    if (size === undefined || size < end) return;
    const blocks = [...missing].map((block) => ({ span: { position: block * BLOCK_BYTES, length: BLOCK_BYTES } }));
    const copy = async ({ position, end: limit }: Request<unknown>): Promise<void> => {
      this.#taker.check();
      const length = Math.min(limit, size) - position;
      if (!spill.admits(length)) return;
      await segments.withBytes(run, position, length, async (bytes) => {
        spill.keepBlocks(run.objectKey, position, bytes);
        await spill.written;
      });
    };
    await sideBySide(requestsOf(blocks, 0), copy, UNDER_WAY_BYTES / REQUEST_BYTES_MAX);
  }

  async #fetch(request: Request<Piece<Part>>): Promise<void> {
    const { segments, spill } = this.#source;
    const { position, end } = request;
    const { run } = request.pieces[0].part;
    const decode = (bytes: Uint8Array): Promise<void> => this.#decode(request, bytes);
    const copy = await spill.readBlocks(run.objectKey, position, end);
    try {
      if (copy !== undefined) {
        await decode(copy);
        return;
      }
    } catch {
      // The spill's copy may be at fault. Discard it and read the object, which fails again if it is corrupt itself.
      spill.forget(run.objectKey);
    }
    return segments.withBytes(run, position, end - position, decode);
  }

  async #decode({ position, pieces }: Request<Piece<Part>>, bytes: Uint8Array): Promise<void> {
    for (const piece of pieces) {
      if (!this.#wants(piece)) continue;
      const start = piece.span.position - position;
      const stored = bytes.subarray(start, start + piece.span.length);
      let work = isWorthSpilling(piece) ? this.#spill(piece, stored) : undefined;
      if (work === undefined) work = this.#take(piece, stored);
      else await this.#source.spill.written;
      await this.#pause(work);
    }
  }

  /** Passes the piece's wanted chunks to the taker, and returns the work done. */
  #take({ part, span, index }: Piece<Part>, stored: Uint8Array): number {
    let work = WORK.take;
    let chunks = this.#source.segments.chunksIn(part.run, span, stored);
    // A run that is read whole brings its Bloom chunk along.
    const excluded = BloomJudge.of(this.#taker.filter)?.excludedBy((chunks = [...chunks]));
    for (const chunk of chunks) {
      const { header } = chunk;
      const end = header.firstOffset + header.offsetSpan;
      index?.learn(chunk);
      if (this.#mayMatch(chunk, excluded) && this.#taker.wants(part, header.firstOffset, end))
        this.#taker.take(part, chunk);
      work += WORK.takenByte * header.rawBytes;
      if (end >= part.to) break;
    }
    return work;
  }

  #mayMatch(chunk: StoredChunk, excluded: Excluded | undefined): boolean {
    const { filter } = this.#taker;
    return chunk.header.recordCount > 0 && (filter === undefined || mayMatch(chunk, filter, excluded));
  }

  /**
   * Passes the piece's records to the taker, and stores them all in the spill. Returns the work done, or `undefined` if
   * the piece was not spilled, in which case the caller uses `#take`.
   */
  #spill({ part, span }: Piece<Part>, stored: Uint8Array): number | undefined {
    const { segments, spill } = this.#source;
    if (spill.hasRows(part.run.objectKey, span) || !spill.admits(span.length)) return undefined;
    try {
      const all = [...segments.chunksIn(part.run, span, stored)];
      const excluded = BloomJudge.of(this.#taker.filter)?.excludedBy(all);
      const chunks = all.filter(({ header }) => header.recordCount > 0);
      if (!chunks.some((chunk) => this.#mayMatch(chunk, excluded))) return undefined;
      spill.keepRows(part.run.objectKey, span, rowsOf(span, chunks, this.#taker.recordTaker(part)));
      return chunks.reduce((work, { header }) => work + WORK.spilledByte * header.rawBytes, WORK.spillCall);
    } catch (error) {
      // The corruption may lie after the wanted records, which `#take` can then still deliver.
      if (isMillraceError(error, 'ERR_MILLRACE_SEGMENT_CORRUPT')) return undefined;
      throw error;
    }
  }
}

/** The chunks of a part that a scan with its filter would read, one by one. */
function* neededChunks(index: ChunkIndex, part: ScanPart): Generator<ChunkSpan> {
  for (const [span, isRead] of index.steps(part, part.excluded === undefined)) {
    if (isRead) yield* index.chunks({ run: part.run, from: span.firstOffset, to: span.nextOffset });
  }
}

/**
 * Whether the span has more offsets after the part than the part has. At this window's pace, at least two more windows
 * would then read the span.
 */
function isWorthSpilling({ part, span }: Piece<RunPart>): boolean {
  return span.nextOffset - part.to > part.to - part.from && span.nextOffset - span.firstOffset <= SPAN_OFFSETS_MAX;
}
