/**
 * Reads chunks of many runs, those that lie close together in one request. What is fetched long before it is wanted
 * goes to the spill, where later reads find it.
 */
import { sideBySide } from '../../base/side-by-side.ts';
import { inSlices, Slicer, sorted, visit } from '../../base/slices.ts';
import type { FoundRun } from '../../coordinator/coordinator.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { MIB } from '../../limits/limits.ts';
import type { StoredChunk } from '../../segment/chunk-reader.ts';
import type { Fetcher } from '../../read/fetch.ts';
import {
  type ChunkSpan,
  isSmall,
  type Request,
  REQUEST_BYTES_MAX,
  requestsOf,
  type RunPart,
  wholeSpan,
} from '../../read/plan.ts';
import { type RecordTaker, rowsOf } from '../spill/spill-rows.ts';
import { BLOCK_BYTES, blocksOf, SPAN_OFFSETS_MAX, type Spill } from '../spill/spill.ts';

/** The unwanted bytes that a read of a file may have for each wanted one. A remote request is worth any gap. */
const LOCAL_GAP_SHARE = 0.25;
const UNDER_WAY_BYTES: number = 4 * MIB;
const UNDER_WAY_MAX = 32;
/** A piece is decoded without a pause. */
const PIECE_CHUNKS_MAX = 32;
/** Blocks of which this share is wanted at once are not worth a copy. */
const DENSE_SHARE = 0.75;
/** What each step costs in microseconds, roughly. A `Slicer` adds the costs up to decide when to pause. */
const WORK = { span: 1, take: 4, takenByte: 1 / 512, spillCall: 8, spilledByte: 1 / 256, row: 1 };

interface SpillingSource {
  readonly segments: Fetcher;
  readonly spill: Spill;
  objectSize(key: string): Promise<number | undefined>;
}

export interface ChunkTaker<Part> {
  /** Whether any of these offsets is still wanted. */
  wants(part: Part, from: number, to: number): boolean;
  /** The chunk is valid only during the call. Chunks come in any order. */
  take(part: Part, chunk: StoredChunk): void;
  /** For records that come without their chunk. It may be shown unwanted ones, and the same one twice. */
  recordTaker(part: Part): RecordTaker;
  /** Throws to end the reading. */
  check(): void;
}

interface Piece<Part> {
  readonly part: Part;
  readonly span: ChunkSpan;
}

export class ScatteredChunks<Part extends RunPart> {
  readonly #source: SpillingSource;
  readonly #taker: ChunkTaker<Part>;
  readonly #slicer = new Slicer();
  readonly #objects = new Map<string, Part[]>();
  #paused: Promise<void> | undefined;
  /** Parts that wait for `read`. */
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
        // Only the first failure is awaited.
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
    const pieces: Piece<Part>[] = [];
    for (const part of parts) {
      const { run, from, to } = part;
      if (!this.#taker.wants(part, from, to)) continue;
      const isWanted = from <= run.firstOffset && to >= run.nextOffset && run.byteLength <= REQUEST_BYTES_MAX;
      // Scattered parts of a bucket's runs come from the spill's copy, which is a file.
      if ((isWanted || isSmall(run, 'directory')) && run.chunks <= PIECE_CHUNKS_MAX) {
        pieces.push({ part, span: wholeSpan(run) });
        continue;
      }
      const spans = (await this.#source.segments.index(run)).chunks(part);
      await inSlices(
        visit(spans, WORK.span, (span) => this.#wants({ part, span }) && pieces.push({ part, span })),
        this.#slicer,
      );
    }
    return pieces;
  }

  /** Returns the pieces whose records the spill does not have. */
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

  /** Holds up all reads that are under way: any that went on would keep the event loop from turning. */
  #pause(work: number): Promise<void> | undefined {
    return (this.#paused = this.#slicer.spend(work) ?? this.#paused);
  }

  /** For pieces of one object. */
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
   * would otherwise take a request for each part, or fetch the same gaps for each window.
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
    // A small object stays in the block cache, and is not worth a request for its size.
    if (end <= BLOCK_BYTES) return;
    if (wantedBytes >= DENSE_SHARE * ((missing.size - 1) * BLOCK_BYTES + ((end - 1) % BLOCK_BYTES))) return;
    const size = await this.#source.objectSize(run.objectKey);
    // The read itself reports an object that is missing or too short.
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
      // Only the object can tell whether it is corrupt itself.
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

  /** Returns the work done. */
  #take({ part, span }: Piece<Part>, stored: Uint8Array): number {
    let work = WORK.take;
    for (const chunk of this.#source.segments.chunksIn(part.run, span, stored)) {
      const { header } = chunk;
      const end = header.firstOffset + header.offsetSpan;
      if (header.recordCount > 0 && this.#taker.wants(part, header.firstOffset, end)) this.#taker.take(part, chunk);
      work += WORK.takenByte * header.rawBytes;
      if (end >= part.to) break;
    }
    return work;
  }

  /** As `#take`, and keeps all the records; `undefined` if it cannot. */
  #spill({ part, span }: Piece<Part>, stored: Uint8Array): number | undefined {
    const { segments, spill } = this.#source;
    if (spill.hasRows(part.run.objectKey, span) || !spill.admits(span.length)) return undefined;
    try {
      const chunks = [...segments.chunksIn(part.run, span, stored)].filter(({ header }) => header.recordCount > 0);
      spill.keepRows(part.run.objectKey, span, rowsOf(span, chunks, this.#taker.recordTaker(part)));
      return chunks.reduce((work, { header }) => work + WORK.spilledByte * header.rawBytes, WORK.spillCall);
    } catch (error) {
      // The corruption may lie behind the records that are wanted.
      if (isMillraceError(error, 'ERR_MILLRACE_SEGMENT_CORRUPT')) return undefined;
      throw error;
    }
  }
}

/** Whether a reader that goes on at this pace would come back to the span more than once. */
function isWorthSpilling({ part, span }: Piece<RunPart>): boolean {
  return span.nextOffset - part.to > part.to - part.from && span.nextOffset - span.firstOffset <= SPAN_OFFSETS_MAX;
}
