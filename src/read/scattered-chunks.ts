/** Reads chunks of many runs, those that lie close together in one request. */
import { inSlices, type Sliced, Slicer, sorted, visit } from '../base/slices.ts';
import type { FoundRun } from '../coordinator/coordinator.ts';
import { KIB, MIB } from '../limits/limits.ts';
import type { StoredChunk } from '../segment/chunk-reader.ts';
import { visitChunks } from '../segment/chunk-stream.ts';
import { objectKeyHash } from '../segment/format.ts';
import { type ChunkSpan, type LocatedRun, type SegmentAccess, wholeSpan } from './segment-access.ts';

/** Of one request, unless a single chunk is larger. */
const REQUEST_BYTES_MAX: number = MIB;
/** Unwanted bytes that cost less than another read of a file. A remote request is worth any gap. */
const LOCAL_GAP_BYTES: number = 64 * KIB;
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
  readonly #segments: SegmentAccess;
  readonly #taker: ChunkTaker<Part>;
  readonly #slicer = new Slicer();
  readonly #objects = new Map<string, Part[]>();
  /** Parts that wait for `read`. */
  size: number = 0;

  constructor(segments: SegmentAccess, taker: ChunkTaker<Part>) {
    this.#segments = segments;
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
      for (const request of await inSlices(this.#requests(await this.#pieces(parts)), this.#slicer)) {
        this.#taker.check();
        if (!request.pieces.some((piece) => this.#wants(piece))) continue;
        const { run, position, end } = request;
        const done = this.#segments.withBytes(run, position, end - position, (read) =>
          inSlices(this.#decode(request, read), this.#slicer),
        );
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
      const spans = chunksOf(part, await this.#segments.locate(run));
      await inSlices(
        visit(spans, 1, (span) => this.#wants({ part, span }) && pieces.push({ part, span })),
        this.#slicer,
      );
    }
    return pieces;
  }

  *#requests(pieces: readonly Piece<Part>[]): Sliced<Request<Part>[]> {
    const gapBytes = this.#segments.prefetchBytes > 0 ? Infinity : LOCAL_GAP_BYTES;
    const requests: Request<Part>[] = [];
    for (const piece of yield* sorted(pieces, (left, right) => left.span.position - right.span.position)) {
      const { position, length } = piece.span;
      const end = position + length;
      const last = requests.at(-1);
      if (last === undefined || position - last.end > gapBytes || end - last.position > REQUEST_BYTES_MAX) {
        requests.push({ run: piece.part.run, position, end, pieces: [piece] });
      } else {
        last.end = Math.max(last.end, end);
        last.pieces.push(piece);
      }
    }
    return requests;
  }

  *#decode(request: Request<Part>, bytes: Uint8Array): Sliced<void> {
    const { objectKey } = request.run;
    const keyHash = objectKeyHash(objectKey);
    for (const piece of request.pieces) {
      if (!this.#wants(piece)) continue;
      const { part } = piece;
      const { position, length, firstOffset, nextOffset } = piece.span;
      const { streamId, firstOffset: base } = part.run;
      const range = { objectKey, keyHash, position, length, streamId, firstOffset, nextOffset, base };
      const at = position - request.position;
      let work = 4;
      visitChunks(bytes.subarray(at, at + length), range, (chunk) => {
        const { header } = chunk;
        const end = header.firstOffset + header.offsetSpan;
        if (header.recordCount > 0 && this.#taker.wants(part, header.firstOffset, end)) this.#taker.take(part, chunk);
        work += header.rawBytes / 512;
        return end < part.to;
      });
      yield work;
    }
  }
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
