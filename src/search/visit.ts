/**
 * Reads the next chunks of a stretch, and moves the stretch past them. A search may be in the middle of thousands of
 * runs, so it keeps no scan open between two visits.
 *
 * A visit of a large run begins with little, since a search with a limit may need no more. Each later one reads a
 * quarter of what the earlier ones have, which keeps both the number of visits and the needless reading small.
 */
import type { FoundRun } from '../coordinator/coordinator.ts';
import { KIB, MIB } from '../limits/limits.ts';
import { BloomJudge } from '../read/bloom-judge.ts';
import type { ChunkIndex } from '../read/plan.ts';
import { RecordBatch } from '../record/record-batch.ts';
import type { BatchMemory } from '../record/record-index.ts';
import { partition } from '../segment/footer.ts';
import type { Scope } from './scope.ts';
import { isUnflushed, type Stretch } from './stretch.ts';
import { UNFLUSHED_BYTES } from './survey.ts';

/** A run with no more uncompressed bytes than this is read in one visit, without its footer. */
const WHOLE_RUN_BYTES: number = 64 * KIB;
/** The most uncompressed bytes that a visit reads, unless one chunk has more. */
const VISIT_BYTES_MAX: number = 4 * MIB;
/** A visit may read what the earlier ones have, divided by this. */
const GROWTH = 4;
const REQUEST_BYTES_MIN: number = 64 * KIB;
/** The uncompressed bytes that a record takes beside its key, headers and value, roughly. */
const RECORD_BYTES = 16;

export interface Visitor {
  /** The uncompressed bytes that even the first visit of a stretch may read. Every visit reads at least one chunk. */
  readonly firstBytes: number;
  /** A visit ends once its matches take this much, because they may have to wait for those of all other streams. */
  readonly matchBytes: number;
  /** Takes the matches of a batch, which is valid only until the promise resolves. Returns the bytes that it keeps. */
  take(stretch: Stretch, batch: RecordBatch): Promise<number>;
}

/** If it fails, the stretch has the offsets that are still unread. */
export async function visit(scope: Scope, stretch: Stretch, visitor: Visitor, memory: BatchMemory): Promise<void> {
  const { run } = stretch;
  if (run === undefined) return visitUnflushed(scope, stretch, visitor, memory);
  const { filter, reverse, context } = scope;
  const isLarge = run.chunks > 1 && rawBytesOf(run) > WHOLE_RUN_BYTES;
  const chunks = isLarge ? new RunChunks(scope, stretch, run, await context.segments.index(run)) : undefined;
  chunks?.skipPassed();
  if (stretch.from >= stretch.to) return;
  const end = reverse ? stretch.from : stretch.to;
  const stop = chunks?.nextStop(visitor.firstBytes) ?? end;
  // Bloom filters may let the scan skip far beyond the stop at no cost. Any other scan is told where to stop, so that
  // it fetches nothing in vain.
  const reach = chunks?.hasUsefulBlooms === true ? end : stop;
  // A scan reads one request ahead, so the requests are a small part of what the visit is to read.
  const share = Math.abs(stop - (reverse ? stretch.to : stretch.from)) / (run.nextOffset - run.firstOffset);
  const readBytes = REQUEST_BYTES_MIN * Math.ceil((share * run.byteLength) / 4 / REQUEST_BYTES_MIN);
  const options = { to: reverse ? stretch.to : reach, reverse, filter, memory, readBytes };
  let matchBytes = 0;
  for await (const batch of context.segments.scan(run, reverse ? reach : stretch.from, options)) {
    matchBytes += await visitor.take(stretch, batch);
    if (chunks === undefined) moveTo(scope, stretch, reverse ? batch.firstOffset : batch.nextOffset);
    else chunks.movePast(batch);
    const isFull = matchBytes >= visitor.matchBytes;
    if (isFull) stretch.visitedBytes = Math.min(stretch.visitedBytes, GROWTH * matchBytes);
    const isAtStop = reverse ? stretch.to <= stop : stretch.from >= stop;
    if (chunks === undefined || !(isAtStop || isFull)) continue;
    chunks.narrowTimes();
    return;
  }
  moveTo(scope, stretch, reach);
  chunks?.narrowTimes();
}

/** Reads upwards in either direction. It leaves the stretch as it is if a flush has taken its first record. */
async function visitUnflushed(scope: Scope, stretch: Stretch, visitor: Visitor, memory: BatchMemory): Promise<void> {
  const { stream, from, to } = stretch;
  if (!isUnflushed(scope, stretch)) return;
  const frames = scope.context.tail.unflushed.read(stream.streamId, from, 2 * UNFLUSHED_BYTES);
  const origin = { name: `the memtable of ${stream.name}`, baseOffset: 0 };
  const batch = frames && RecordBatch.decode(frames, origin, from, to, memory);
  if (batch !== undefined) await visitor.take(stretch, batch);
  // If the memtable has no such frames, a truncation has removed the rest of the stretch.
  stretch.from = batch?.nextOffset ?? to;
}

function moveTo({ reverse }: Scope, stretch: Stretch, offset: number): void {
  if (reverse) stretch.to = Math.min(stretch.to, offset);
  else stretch.from = Math.max(stretch.from, offset);
}

function rawBytesOf({ userBytes, records }: FoundRun): number {
  return userBytes + RECORD_BYTES * records;
}

/**
 * What the footer tells about the chunks of a stretch. It has the latest timestamp up to each chunk, and the run's
 * lateness, which bounds how much earlier the records of the following chunks can be.
 */
class RunChunks {
  readonly #scope: Scope;
  readonly #stretch: Stretch;
  readonly #run: FoundRun;
  readonly #index: ChunkIndex;

  constructor(scope: Scope, stretch: Stretch, run: FoundRun, index: ChunkIndex) {
    this.#scope = scope;
    this.#stretch = stretch;
    this.#run = run;
    this.#index = index;
  }

  get hasUsefulBlooms(): boolean {
    return this.#index.hasBlooms && BloomJudge.of(this.#scope.filter) !== undefined;
  }

  /** Moves the stretch past the chunks that lie wholly before the filter's times or the search's position. */
  skipPassed(): void {
    const scope = this.#scope;
    const { name } = this.#stretch.stream;
    if (scope.isAhead(this.#stretch.timestamp, name, this.#stretch.offset)) return;
    const [first, end] = this.#covering();
    const boundary = partition(first, end, (chunk) =>
      scope.reverse
        ? scope.isAhead(this.#earliestFrom(chunk), name, this.#offsetOf(chunk))
        : !scope.isAhead(this.#latestUpTo(chunk), name, this.#offsetOf(chunk + 1) - 1),
    );
    moveTo(scope, this.#stretch, this.#offsetOf(boundary));
  }

  /** Returns the offset between two chunks at which this visit ends. */
  nextStop(firstBytes: number): number {
    const stretch = this.#stretch;
    const chunkBytes = rawBytesOf(this.#run) / this.#run.chunks;
    const bytes = Math.min(VISIT_BYTES_MAX, Math.max(firstBytes, stretch.visitedBytes / GROWTH));
    const count = Math.max(1, Math.floor(bytes / chunkBytes));
    const [first, end] = this.#covering();
    stretch.visitedBytes += count * chunkBytes;
    if (this.#scope.reverse) return Math.max(stretch.from, this.#offsetOf(Math.max(first, end - count)));
    return Math.min(stretch.to, this.#offsetOf(Math.min(end, first + count)));
  }

  movePast(batch: RecordBatch): void {
    const scope = this.#scope;
    // A chunk may begin with a gap. A stretch that ended in that gap would have the chunk read again.
    const chunk = scope.reverse && batch.length > 0 ? this.#index.chunkAt(batch.firstOffset) : undefined;
    moveTo(scope, this.#stretch, chunk === undefined ? batch.nextOffset : this.#offsetOf(chunk));
  }

  /** Gives the stretch the bounds of the chunks that are left. */
  narrowTimes(): void {
    const stretch = this.#stretch;
    if (stretch.from >= stretch.to) return;
    const [first, end] = this.#covering();
    stretch.firstTimestamp = Math.max(stretch.firstTimestamp, this.#earliestFrom(first));
    stretch.lastTimestamp = Math.min(stretch.lastTimestamp, this.#latestUpTo(end - 1));
  }

  #covering(): [first: number, end: number] {
    return this.#index.covering({ run: this.#run, from: this.#stretch.from, to: this.#stretch.to });
  }

  /** The first offset of a chunk, or the run's next offset for the index behind its last chunk. */
  #offsetOf(chunk: number): number {
    return chunk === this.#index.end ? this.#run.nextOffset : this.#index.span(chunk, chunk + 1).firstOffset;
  }

  /** No record of the run up to the end of this chunk is later. */
  #latestUpTo(chunk: number): number {
    return this.#index.reader.footer.chunkLatestTimestamp(chunk);
  }

  /** No record of the run from this chunk on is earlier. */
  #earliestFrom(chunk: number): number {
    const estimate = chunk === this.#index.first ? -Infinity : this.#latestUpTo(chunk - 1) - this.#index.delay;
    return Math.max(this.#run.firstTimestamp, estimate);
  }
}
