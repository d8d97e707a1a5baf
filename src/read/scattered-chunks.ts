/**
 * Reads chunks of many runs, those that lie close together in one request. What is fetched long before it is wanted
 * goes to the spill, where later reads find it.
 */
import { sideBySide } from '../base/side-by-side.ts';
import { inSlices, Slicer, sorted, visit } from '../base/slices.ts';
import type { FoundRun } from '../coordinator/coordinator.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { KIB, MIB } from '../limits/limits.ts';
import type { StoredChunk } from '../segment/chunk-reader.ts';
import { type RunChunks, visitChunks } from '../segment/chunk-stream.ts';
import { objectKeyHash } from '../segment/format.ts';
import { type ChunkSpan, type LocatedRun, wholeSpan } from './segment-access.ts';
import { isSpilled, spillBlocks, type SpillingSource } from './spill-blocks.ts';
import { type RecordTaker, rowsOf } from './spill-rows.ts';
import { SPAN_OFFSETS_MAX } from './spill.ts';

/** Of one request, unless a single chunk is larger. */
const REQUEST_BYTES_MAX: number = MIB;
/** The unwanted bytes that a read of a file may have for each wanted one. A remote request is worth any gap. */
const LOCAL_GAP_SHARE = 0.25;
const UNDER_WAY_BYTES: number = 4 * MIB;
const UNDER_WAY_MAX = 32;
/** A run up to this size is not worth its segment's footer. */
const WHOLE_RUN_BYTES: number = 32 * KIB;
/** A whole run is decoded without a pause. */
const WHOLE_RUN_CHUNKS = 32;

/** The offsets [`from`, `to`) of a run. */
export interface RunPart {
  readonly run: FoundRun;
  readonly from: number;
  readonly to: number;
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

interface Request<Part> {
  readonly run: FoundRun;
  readonly position: number;
  end: number;
  readonly pieces: Piece<Part>[];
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
    const parts = this.#objects.get(part.run.objectKey);
    if (parts === undefined) this.#objects.set(part.run.objectKey, [part]);
    else parts.push(part);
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
      const isWhole = from <= run.firstOffset && to >= run.nextOffset;
      const isSmall = run.byteLength <= (isWhole ? REQUEST_BYTES_MAX : WHOLE_RUN_BYTES);
      if (run.chunks === 1 || (isSmall && run.chunks <= WHOLE_RUN_CHUNKS)) {
        pieces.push({ part, span: wholeSpan(run) });
        continue;
      }
      const spans = chunksOf(part, await this.#source.segments.locate(run));
      await inSlices(
        visit(spans, 1, (span) => this.#wants({ part, span }) && pieces.push({ part, span })),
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
      const [from, to] = [Math.max(part.from, span.firstOffset), Math.min(part.to, span.nextOffset)];
      if (!(await spill.readRows(part.run.objectKey, span, from, to, this.#taker.recordTaker(part)))) left.push(piece);
      await this.#pause(8 + to - from);
    });
    return left;
  }

  /** Holds up all reads that are under way: any that went on would keep the event loop from turning. */
  #pause(work: number): Promise<void> | undefined {
    return (this.#paused = this.#slicer.spend(work) ?? this.#paused);
  }

  /** For pieces of one object. */
  async #plan(unsorted: readonly Piece<Part>[]): Promise<Request<Part>[]> {
    const { segments, spill } = this.#source;
    const pieces = await inSlices(
      sorted(unsorted, (left, right) => left.span.position - right.span.position),
      this.#slicer,
    );
    const run = pieces[0]?.part.run;
    if (run === undefined || segments.prefetchBytes === 0) return requestsOf(pieces, LOCAL_GAP_SHARE);
    const spans = pieces.map(({ span }) => span);
    await spillBlocks(this.#source, run, spans, () => this.#taker.check());
    const local: Piece<Part>[] = [];
    const remote: Piece<Part>[] = [];
    for (const piece of pieces) (isSpilled(spill, run.objectKey, piece.span) ? local : remote).push(piece);
    return [...requestsOf(remote, Infinity), ...requestsOf(local, LOCAL_GAP_SHARE)];
  }

  async #fetch(request: Request<Part>): Promise<void> {
    const { segments, spill } = this.#source;
    const { run, position, end } = request;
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

  async #decode(request: Request<Part>, bytes: Uint8Array): Promise<void> {
    const { spill } = this.#source;
    const { objectKey } = request.run;
    const keyHash = objectKeyHash(objectKey);
    for (const piece of request.pieces) {
      if (!this.#wants(piece)) continue;
      const { part, span } = piece;
      const { position, length, firstOffset, nextOffset } = span;
      const { streamId, firstOffset: base } = part.run;
      const range = { objectKey, keyHash, position, length, streamId, firstOffset, nextOffset, base };
      const stored = bytes.subarray(position - request.position, position - request.position + length);
      let work = isWorthSpilling(piece) ? this.#spill(piece, stored, range) : undefined;
      if (work === undefined) work = this.#take(part, stored, range);
      else await spill.written;
      await this.#pause(work);
    }
  }

  /** Returns the work done. */
  #take(part: Part, stored: Uint8Array, range: RunChunks): number {
    let work = 4;
    visitChunks(stored, range, (chunk) => {
      const { header } = chunk;
      const end = header.firstOffset + header.offsetSpan;
      if (header.recordCount > 0 && this.#taker.wants(part, header.firstOffset, end)) this.#taker.take(part, chunk);
      work += header.rawBytes / 512;
      return end < part.to;
    });
    return work;
  }

  /** As `#take`, and keeps all the records; `undefined` if it cannot. */
  #spill({ part, span }: Piece<Part>, stored: Uint8Array, range: RunChunks): number | undefined {
    const { spill } = this.#source;
    if (spill.hasRows(range.objectKey, span) || !spill.admits(span.length)) return undefined;
    const chunks: StoredChunk[] = [];
    try {
      visitChunks(stored, range, (chunk) => chunk.header.recordCount === 0 || chunks.push(chunk) > 0);
      spill.keepRows(range.objectKey, span, rowsOf(span, chunks, this.#taker.recordTaker(part)));
    } catch (error) {
      // The corruption may lie behind the records that are wanted.
      if (isMillraceError(error, 'ERR_MILLRACE_SEGMENT_CORRUPT')) return undefined;
      throw error;
    }
    return chunks.reduce((work, { header }) => work + header.rawBytes / 256, 8);
  }
}

/** Whether a reader that goes on at this pace would come back to the span more than once. */
function isWorthSpilling({ part, span }: Piece<RunPart>): boolean {
  return span.nextOffset - part.to > part.to - part.from && span.nextOffset - span.firstOffset <= SPAN_OFFSETS_MAX;
}

/** `pieces` ascend. */
function requestsOf<Part extends RunPart>(pieces: readonly Piece<Part>[], gapShare: number): Request<Part>[] {
  const requests: Request<Part>[] = [];
  let wantedBytes = 0;
  for (const piece of pieces) {
    const { position, length } = piece.span;
    const end = position + length;
    const last = requests.at(-1);
    wantedBytes += length;
    if (last === undefined || end - last.position > Math.min(REQUEST_BYTES_MAX, (1 + gapShare) * wantedBytes)) {
      requests.push({ run: piece.part.run, position, end, pieces: [piece] });
      wantedBytes = length;
    } else {
      last.end = Math.max(last.end, end);
      last.pieces.push(piece);
    }
  }
  return requests;
}

function* chunksOf({ run, from, to }: RunPart, { reader: { footer }, entry }: LocatedRun): Generator<ChunkSpan> {
  const base = entry.relative ? run.firstOffset : 0;
  const last = entry.firstChunk + entry.chunks - 1;
  for (let index = footer.chunkForOffset(entry, from - base) ?? entry.firstChunk; index <= last; index += 1) {
    const position = footer.chunkPosition(index);
    const end = index === last ? run.byteOffset + run.byteLength : footer.chunkPosition(index + 1);
    const nextOffset = index === last ? run.nextOffset : base + footer.chunkFirstOffset(index + 1);
    yield { position, length: end - position, firstOffset: base + footer.chunkFirstOffset(index), nextOffset };
    if (nextOffset >= to) return;
  }
}
