/**
 * Decides which bytes of a run a read needs, in which order, and in how many requests. `fetch.ts` then reads them.
 * Scans in both directions, point reads and feeds all find their chunks here.
 *
 * A small run is read whole. In a larger one, the footer says which chunks are needed. A filter by time (`since` and
 * `until`) skips whole runs by the time bounds that the coordinator has of them, and chunks by the footer. A filter by
 * `key`, or by strings in `where`, also skips the packed chunks that their Bloom filters exclude (`bloom-judge.ts`).
 */
import type { FoundRun } from '../coordinator/coordinator.ts';
import { KIB, MIB } from '../limits/limits.ts';
import type { StoredChunk } from '../segment/chunk-reader.ts';
import { partition, type SegmentFooter } from '../segment/footer.ts';
import { delayOf, type FooterRun } from '../segment/format.ts';
import type { SegmentReader } from '../segment/reader.ts';
import type { ReadFilter } from './read-filter.ts';

/**
 * A run up to this size is normally read whole (see `needsIndex`), because reading the footer to find the wanted chunks
 * would take longer than reading the unwanted ones. The size is larger in a bucket, where the footer takes two slow
 * requests: one for the object's size and one for its last bytes.
 */
const WHOLE_RUN_BYTES: Readonly<Record<Place, number>> = { directory: 32 * KIB, bucket: 512 * KIB };
/**
 * A run that is read whole has all its chunks verified, even the unwanted ones. In a directory that costs more than
 * reading the footer once the run has more than this many chunks.
 */
const SKIPPED_CHUNKS_MAX = 8;
/**
 * A read of up to this many bytes from a directory may use a blocking call, which is faster than an asynchronous one.
 */
export const SHORT_READ_BYTES: number = 64 * KIB;
/** The most bytes in one request, unless a single chunk is larger. */
export const REQUEST_BYTES_MAX: number = MIB;
/**
 * The size of the first request of a scan in which a filter may skip chunks, by their times or their Bloom filters. It
 * is small because the reader may want few records.
 */
const FILTERED_BYTES_FIRST: number = 64 * KIB;
/** The most chunks that a scan reads or skips at once. The event loop is blocked while `steps` examines them. */
export const SPAN_CHUNKS_MAX = 4_096;

/**
 * Where the objects are, which decides how slow a request is assumed to be. It is `bucket` if the user has supplied the
 * object store or the store is shared, and `directory` if the objects are in the store's own directory.
 */
export type Place = 'directory' | 'bucket';

/** The offsets [`from`, `to`) of a run. */
export interface RunPart {
  readonly run: FoundRun;
  readonly from: number;
  readonly to: number;
}

/** The first offsets of the chunks of a run in which, by their Bloom filters, a read's filter can match nothing. */
export type Excluded = ReadonlySet<number>;

/** What a scan wants of a run. */
export interface ScanPart extends RunPart {
  readonly reverse: boolean;
  /** `undefined` if the read has no filter, or one that can skip no chunk of the run. */
  readonly filter: ReadFilter | undefined;
  /**
   * The size of each request, or in a backward scan of the first request. It is ignored if there is a `filter`: the
   * requests then start at `FILTERED_BYTES_FIRST` and grow.
   */
  readonly readBytes: number;
  readonly excluded?: Excluded | undefined;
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

/** Whether the run is one chunk that is small enough for a blocking read. It then gives a single batch. */
export function isShort({ chunks, byteLength }: FoundRun): boolean {
  return chunks === 1 && byteLength <= SHORT_READ_BYTES;
}

/** Whether the scan goes forwards, skips no chunks, and is long enough to gain from reading ahead. */
export function isStreamed({ run, from, to, reverse, filter, readBytes }: ScanPart): boolean {
  if (reverse || filter !== undefined || from >= to || run.records === 0 || isShort(run)) return false;
  return run.byteLength > Math.min(readBytes, SHORT_READ_BYTES);
}

/** Whether the lookup alone shows that the run can be skipped: it is empty, or outside the filter's times. */
export function isUnwanted(run: FoundRun, filter: ReadFilter | undefined): boolean {
  return run.records === 0 || filter?.needs(run) === false;
}

/** Whether a chunk that has been read must be decoded, as far as its header and its Bloom filter tell. */
export function mayMatch({ header }: StoredChunk, filter: ReadFilter, excluded: Excluded | undefined): boolean {
  return filter.needs(header) && !isExcluded(excluded, filter, header.firstOffset, header.lastTimestamp);
}

/**
 * Whether a chunk need not be decoded because of its Bloom filter. One that may reach the time at which the read starts
 * must be decoded anyway, because the first record at that time need not match.
 */
function isExcluded(
  excluded: Excluded | undefined,
  filter: ReadFilter,
  firstOffset: number,
  lastTimestamp: number,
): boolean {
  return excluded !== undefined && lastTimestamp < filter.sought && excluded.has(firstOffset);
}

/**
 * Whether the run is needed and the filter's times would skip none of its chunks: all its timestamps pass the filter,
 * or it is so small that it is read whole from a bucket. Such a run can be fetched ahead, or decoded once for several
 * followers, as if there were no filter.
 */
export function isReadAsUnfiltered(run: FoundRun, filter: ReadFilter | undefined): boolean {
  return !isUnwanted(run, filter) && (filter?.covers(run) !== false || isSmall(run, 'bucket'));
}

/** Whether the scan finds its chunks through the footer. Otherwise it reads the run from its first byte. */
export function needsIndex({ run, from, reverse, filter, readBytes }: ScanPart, place: Place): boolean {
  // A backward scan verifies every chunk of a request before it yields a record, so reading a large run whole would
  // delay the first record. It reads a run whole only if the run is one chunk, is no larger than the scan's first
  // request (`readBytes`), or is no larger than the reads of the footer and of one chunk together (64 KiB each).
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

/** Selects the runs that may be fetched before the reader reaches them. `runs` are in the order of reading. */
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

/** One request that reads several pieces of an object, and the bytes between them. */
export interface Request<Piece> {
  readonly position: number;
  end: number;
  readonly pieces: [Piece, ...Piece[]];
}

/**
 * Groups pieces, which must be in ascending order, into requests. A request may read up to `gapShare` unwanted bytes
 * between its pieces for each wanted byte.
 */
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

/**
 * The earliest and latest timestamp of each chunk that a filtered scan has read, and `NaN` for the other chunks. They
 * are kept for as long as the footer is cached.
 */
const knownTimes = new WeakMap<SegmentFooter, Float64Array>();

/** Finds a run's chunks in the footer of its segment. A chunk is identified by its index in the segment. */
export class ChunkIndex {
  /** The run's chunks are [`first`, `end`). */
  readonly first: number;
  readonly end: number;
  readonly reader: SegmentReader;
  /** How much earlier than a record of an earlier chunk any record of the run can be. */
  readonly delay: number;
  readonly #run: FoundRun;
  readonly #footer: SegmentFooter;
  readonly #entry: FooterRun;
  /**
   * The number to add to an offset in the footer, which may count from the run's first offset, to get the stream's
   * offset.
   */
  readonly #base: number;

  constructor(run: FoundRun, reader: SegmentReader, entry: FooterRun) {
    this.first = entry.firstChunk;
    this.end = entry.firstChunk + entry.chunks;
    this.reader = reader;
    this.delay = delayOf(entry.lateness);
    this.#run = run;
    this.#footer = reader.footer;
    this.#entry = entry;
    this.#base = entry.relative ? run.firstOffset : 0;
  }

  /** The index of the chunk that covers `offset`, or `undefined` if the offset is outside the run. */
  chunkAt(offset: number): number | undefined {
    return this.#footer.chunkForOffset(this.#entry, offset - this.#base);
  }

  /** Whether the run has Bloom filters. It then ends with a Bloom chunk. */
  get hasBlooms(): boolean {
    return this.#footer.isBloomChunk(this.end - 1);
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
   * Divides the part into spans, in the order of reading. Each is either read with one request (`isRead`), or skipped
   * because the filter needs none of its chunks. A span that is read begins and ends with a needed chunk, and holds
   * others only if `readsGaps`. Requests start small and grow, so a read of few records fetches little and a long read
   * sends few requests.
   */
  *steps(part: ScanPart, readsGaps: boolean = true): Generator<[span: ChunkSpan, isRead: boolean]> {
    const { reverse, filter, excluded } = part;
    let [first, end] = this.covering(part);
    let maxBytes = filter === undefined ? part.readBytes : FILTERED_BYTES_FIRST;
    const next = (count: number): ChunkSpan =>
      reverse ? this.span(end - count, end) : this.span(first, first + count);
    const endsNeeded = (count: number): boolean =>
      filter === undefined || this.isNeeded(reverse ? end - count : first + count - 1, filter, excluded);
    while (first < end) {
      const isRead = endsNeeded(1);
      const fits = (count: number): boolean =>
        isRead ? next(count).length <= maxBytes && (readsGaps || endsNeeded(count)) : !endsNeeded(count);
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

  /**
   * Remembers the exact time bounds of a chunk that was read, so that later scans can skip it. Reading each chunk's
   * header, which has these bounds, before deciding on the rest of the chunk was rejected: that takes a request for
   * each chunk, and since the checksum covers only the whole chunk, a corrupt header could hide records.
   */
  learn({ position, header }: StoredChunk): void {
    const footer = this.#footer;
    const index = partition(this.first, this.end, (each) => footer.chunkPosition(each) < position);
    const bounds = header.recordCount === 0 ? [Infinity, -Infinity] : [header.firstTimestamp, header.lastTimestamp];
    knownTimes.getOrInsertComputed(footer, () => new Float64Array(2 * footer.chunks).fill(NaN)).set(bounds, 2 * index);
  }

  /**
   * Whether the chunk must be read: it may hold records in the filter's times and is not `excluded`, or it reaches the
   * time at which the read starts (`filter.sought`). A Bloom chunk is never needed here. Unless a chunk's exact time
   * bounds are known, they are estimated. The footer has the run's latest timestamp up to each chunk, which is the
   * upper bound. It also has the run's *lateness*: how much earlier than a record of an earlier chunk any record can
   * be. The latest timestamp before this chunk, less that delay, is the lower bound.
   *
   * Storing both bounds of each chunk in the footer would skip more chunks of runs that are out of time order, but
   * needs a new format of segments. Ending the scan at the first chunk that is later than the filter's times would be
   * wrong, because a chunk after it may hold earlier timestamps.
   */
  isNeeded(index: number, filter: ReadFilter, excluded?: Excluded): boolean {
    const footer = this.#footer;
    if (footer.isBloomChunk(index)) return false;
    if (isExcluded(excluded, filter, footer.chunkFirstOffset(index), footer.chunkLatestTimestamp(index))) return false;
    const known = knownTimes.get(footer);
    const lastTimestamp = known?.[2 * index + 1] ?? NaN;
    if (!Number.isNaN(lastTimestamp)) return filter.needs({ firstTimestamp: known?.[2 * index] ?? NaN, lastTimestamp });
    const before = index === this.first ? -Infinity : footer.chunkLatestTimestamp(index - 1);
    return filter.needs({
      firstTimestamp: Math.max(this.#entry.firstTimestamp, before - this.delay),
      lastTimestamp: footer.chunkLatestTimestamp(index),
    });
  }
}
