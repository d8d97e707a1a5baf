/**
 * Decides which bytes a read takes of a run, in which order, and in how many requests. It reads nothing itself: that is
 * the job of `fetch.ts`.
 */
import type { FoundRun } from '../coordinator/coordinator.ts';
import { KIB, MIB } from '../limits/limits.ts';
import type { StoredChunk } from '../segment/chunk-reader.ts';
import { partition, type SegmentFooter } from '../segment/footer.ts';
import { delayOf, type FooterRun } from '../segment/format.ts';
import type { SegmentReader } from '../segment/reader.ts';
import type { ReadFilter } from './read-filter.ts';

/** A run up to this size is read whole, because its footer would cost more. In a bucket, that takes two requests. */
const WHOLE_RUN_BYTES: Readonly<Record<Place, number>> = { directory: 32 * KIB, bucket: 512 * KIB };
/** In a directory, verifying more chunks than these to skip them costs more than the footer. */
const SKIPPED_CHUNKS_MAX = 8;
/** What a directory reads without waiting. */
export const SHORT_READ_BYTES: number = 64 * KIB;
/** Of one request, unless a single chunk is larger. */
export const REQUEST_BYTES_MAX: number = MIB;
/** Of the first request in a run that a time filter cuts. Its reader may want few records. */
const FILTERED_BYTES_FIRST: number = 64 * KIB;
/** The most chunks that are judged without a pause. */
const SPAN_CHUNKS_MAX = 4_096;

/** Objects count as in a bucket if they have a block cache or the store is shared. */
export type Place = 'directory' | 'bucket';

/** The offsets [`from`, `to`) of a run. */
export interface RunPart {
  readonly run: FoundRun;
  readonly from: number;
  readonly to: number;
}

/** What a scan wants of a run. */
export interface ScanPart extends RunPart {
  readonly reverse: boolean;
  /** Absent also where the filter includes all of the run's times. */
  readonly filter: ReadFilter | undefined;
  /** Bytes of each read, and in reverse of the first one. */
  readonly readBytes: number;
}

export interface ByteRange {
  readonly position: number;
  readonly length: number;
}

/** Consecutive chunks of a run. */
export interface ChunkSpan extends ByteRange {
  readonly firstOffset: number;
  readonly nextOffset: number;
}

export function wholeSpan({ byteOffset, byteLength, firstOffset, nextOffset }: FoundRun): ChunkSpan {
  return { position: byteOffset, length: byteLength, firstOffset, nextOffset };
}

export function isSmall({ chunks, byteLength }: FoundRun, place: Place): boolean {
  return chunks === 1 || byteLength <= WHOLE_RUN_BYTES[place];
}

/** Such a run takes one read without waiting, and has one batch. */
export function isShort({ chunks, byteLength }: FoundRun): boolean {
  return chunks === 1 && byteLength <= SHORT_READ_BYTES;
}

/** Whether the part is read forwards to its end, and is long enough to gain from reading ahead. */
export function isStreamed({ run, from, to, reverse, filter, readBytes }: ScanPart): boolean {
  if (reverse || filter !== undefined || from >= to || run.records === 0 || isShort(run)) return false;
  return run.byteLength > Math.min(readBytes, SHORT_READ_BYTES);
}

/** Whether the coordinator's word is enough to pass over the run. */
export function isUnwanted(run: FoundRun, filter: ReadFilter | undefined): boolean {
  return run.records === 0 || filter?.needs(run) === false;
}

/** Whether a reader of a bucket takes the run as one without a filter would. */
export function isReadAsUnfiltered(run: FoundRun, filter: ReadFilter | undefined): boolean {
  return !isUnwanted(run, filter) && (filter?.covers(run) !== false || isSmall(run, 'bucket'));
}

/** Whether the part is looked up in the footer. Otherwise the run is read from its first byte. */
export function needsIndex({ run, from, reverse, filter, readBytes }: ScanPart, place: Place): boolean {
  // Backwards, all that is read is verified before the first record. That may be as much as a footer and a chunk.
  if (reverse && filter === undefined)
    return run.chunks > 1 && run.byteLength > Math.max(readBytes, 2 * SHORT_READ_BYTES);
  if (filter === undefined && from <= run.firstOffset) return false;
  return !isSmall(run, place) || (place === 'directory' && run.chunks > SKIPPED_CHUNKS_MAX);
}

/** The records that a reader wants: at most `limit` of those in [`from`, `to`). */
export interface WantedRecords {
  readonly from: number;
  readonly to: number;
  readonly limit: number;
  readonly filter?: ReadFilter | undefined;
}

/** Those of the runs, which are in the order of reading, that may be fetched before they are reached. */
export function runsAhead(runs: readonly FoundRun[], { from, to, limit, filter }: WantedRecords): FoundRun[] {
  const ahead: FoundRun[] = [];
  let records = 0;
  for (const run of runs) {
    if (records >= limit || run.firstOffset >= to || run.endOffset <= from) break;
    if (!isReadAsUnfiltered(run, filter)) continue;
    ahead.push(run);
    records += Math.min(run.records, Math.min(to, run.endOffset) - Math.max(from, run.firstOffset));
  }
  return ahead;
}

/** One read for several pieces of an object. */
export interface Request<Piece> {
  readonly position: number;
  end: number;
  readonly pieces: [Piece, ...Piece[]];
}

/** Joins neighbours among ascending pieces. `gapShare`: the unwanted bytes that a request may have per wanted byte. */
export function requestsOf<Piece extends { span: ByteRange }>(pieces: Piece[], gapShare: number): Request<Piece>[] {
  const requests: Request<Piece>[] = [];
  let wantedBytes = 0;
  for (const piece of pieces) {
    const { position, length } = piece.span;
    const end = position + length;
    const last = requests.at(-1);
    wantedBytes += length;
    if (last === undefined || end - last.position > Math.min(REQUEST_BYTES_MAX, (1 + gapShare) * wantedBytes)) {
      requests.push({ position, end, pieces: [piece] });
      wantedBytes = length;
    } else {
      last.end = Math.max(last.end, end);
      last.pieces.push(piece);
    }
  }
  return requests;
}

/** The two time bounds of each chunk whose header was seen, for as long as its footer is cached. */
const knownTimes = new WeakMap<SegmentFooter, Float64Array>();

/** A run in the footer of its segment. Chunks are named by their index in the segment. */
export class ChunkIndex {
  /** The run's chunks are [`first`, `end`). */
  readonly first: number;
  readonly end: number;
  readonly reader: SegmentReader;
  readonly #run: FoundRun;
  readonly #footer: SegmentFooter;
  readonly #entry: FooterRun;
  /** What the footer's offsets count from. */
  readonly #base: number;

  constructor(run: FoundRun, reader: SegmentReader, entry: FooterRun) {
    this.first = entry.firstChunk;
    this.end = entry.firstChunk + entry.chunks;
    this.reader = reader;
    this.#run = run;
    this.#footer = reader.footer;
    this.#entry = entry;
    this.#base = entry.relative ? run.firstOffset : 0;
  }

  /** `undefined` outside the run. */
  chunkAt(offset: number): number | undefined {
    return this.#footer.chunkForOffset(this.#entry, offset - this.#base);
  }

  /** First offset of the first chunk with a record at or after `timestamp`. */
  offsetSince(timestamp: number): number | undefined {
    const index = this.#footer.chunkForTimestamp(this.#entry, timestamp);
    return index === undefined ? undefined : this.span(index, index + 1).firstOffset;
  }

  /** The chunks [`first`, `end`) that cover a part. */
  covering({ from, to }: RunPart): [first: number, end: number] {
    return [this.chunkAt(from) ?? this.first, (this.chunkAt(to - 1) ?? this.end - 1) + 1];
  }

  span(first: number, end: number): ChunkSpan {
    const footer = this.#footer;
    const { byteOffset, byteLength, nextOffset } = this.#run;
    const position = footer.chunkPosition(first);
    return {
      position,
      length: (end === this.end ? byteOffset + byteLength : footer.chunkPosition(end)) - position,
      firstOffset: this.#base + footer.chunkFirstOffset(first),
      nextOffset: end === this.end ? nextOffset : this.#base + footer.chunkFirstOffset(end),
    };
  }

  /** The chunks that cover a part, one by one. */
  *chunks(part: RunPart): Generator<ChunkSpan> {
    const [first, end] = this.covering(part);
    for (let index = first; index < end; index += 1) yield this.span(index, index + 1);
  }

  /**
   * The part in the order of reading, one request at a time. Requests start small and grow, so a short reading costs a
   * chunk and a long one few requests. Each begins and ends with a chunk that is needed.
   */
  *steps(part: ScanPart): Generator<[span: ChunkSpan, isRead: boolean]> {
    const { reverse, filter } = part;
    let [first, end] = this.covering(part);
    let maxBytes = filter === undefined ? part.readBytes : FILTERED_BYTES_FIRST;
    const next = (count: number): ChunkSpan =>
      reverse ? this.span(end - count, end) : this.span(first, first + count);
    const endsNeeded = (count: number): boolean =>
      filter === undefined || this.#isNeeded(reverse ? end - count : first + count - 1, filter);
    while (first < end) {
      const isRead = endsNeeded(1);
      const fits = (count: number): boolean => (isRead ? next(count).length <= maxBytes : !endsNeeded(count));
      let count = 1;
      while (count < Math.min(SPAN_CHUNKS_MAX, end - first) && fits(count + 1)) count += 1;
      while (endsNeeded(count) !== isRead) count -= 1;
      const span = next(count);
      yield [span, isRead];
      if (reverse) end -= count;
      else first += count;
      if (isRead) maxBytes = Math.min(REQUEST_BYTES_MAX, filter === undefined ? maxBytes + span.length : 4 * maxBytes);
    }
  }

  /** Notes the exact time bounds of a chunk. Only its checksum vouches for them, so they are not read beforehand. */
  learn({ position, header }: StoredChunk): void {
    const footer = this.#footer;
    const index = partition(this.first, this.end, (each) => footer.chunkPosition(each) < position);
    const bounds = header.recordCount === 0 ? [Infinity, -Infinity] : [header.firstTimestamp, header.lastTimestamp];
    knownTimes.getOrInsertComputed(footer, () => new Float64Array(2 * footer.chunks).fill(NaN)).set(bounds, 2 * index);
  }

  /** The footer has the run's latest time up to each chunk, and with the run's lateness that gives the earliest too. */
  #isNeeded(index: number, filter: ReadFilter): boolean {
    const footer = this.#footer;
    const known = knownTimes.get(footer);
    const lastTimestamp = known?.[2 * index + 1] ?? NaN;
    if (!Number.isNaN(lastTimestamp)) return filter.needs({ firstTimestamp: known?.[2 * index] ?? NaN, lastTimestamp });
    const before = index === this.first ? -Infinity : footer.chunkLatestTimestamp(index - 1);
    return filter.needs({
      firstTimestamp: Math.max(this.#entry.firstTimestamp, before - delayOf(this.#entry.lateness)),
      lastTimestamp: footer.chunkLatestTimestamp(index),
    });
  }
}
