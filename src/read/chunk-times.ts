/**
 * Which chunks of a run a time filter needs. The footer has only the run's latest time up to each chunk, which rules
 * out those before a range. Whether a later one holds an earlier record is told by its header.
 */
import { viewOf } from '../base/bytes.ts';
import { READ_COST } from '../base/loop-share.ts';
import type { FoundRun } from '../coordinator/coordinator.ts';
import { KIB } from '../limits/limits.ts';
import type { TimeRange } from '../record/frame-times.ts';
import { CHUNK_FIELD, CHUNK_HEADER_BYTES, chunkProblem, readChunkHeader } from '../segment/chunk-format.ts';
import type { SegmentFooter } from '../segment/footer.ts';
import type { FooterRun } from '../segment/format.ts';
import type { ChunkSpan, LocatedRun, SegmentAccess } from './segment-access.ts';
import type { TimeFilter } from './time-filter.ts';

/** Chunks below this size are cheaper to read together than to ask for header by header. */
const CHUNK_BYTES_MIN = { local: KIB / 2, remote: 4 * KIB } as const;
const NO_TIMES: TimeRange = { firstTimestamp: Infinity, lastTimestamp: -Infinity };

/** The two bounds of each chunk whose header was read, for as long as its footer is cached. */
const knownTimes = new WeakMap<SegmentFooter, Float64Array>();

/** Chunks are named by their index in the segment. */
export class ChunkTimes {
  readonly #segments: SegmentAccess;
  readonly #run: FoundRun;
  readonly #footer: SegmentFooter;
  readonly #entry: FooterRun;
  readonly #base: number;
  readonly #known: Float64Array;

  constructor(segments: SegmentAccess, run: FoundRun, { reader: { footer }, entry }: LocatedRun) {
    this.#segments = segments;
    this.#run = run;
    this.#footer = footer;
    this.#entry = entry;
    this.#base = entry.relative ? run.firstOffset : 0;
    this.#known = knownTimes.get(footer) ?? new Float64Array(2 * footer.chunks).fill(NaN);
    knownTimes.set(footer, this.#known);
  }

  /** The chunks that cover the offsets [`from`, `to`), some of which lie in the run. */
  covering(from: number, to: number): [first: number, end: number] {
    const { firstChunk, chunks } = this.#entry;
    const at = (offset: number): number | undefined => this.#footer.chunkForOffset(this.#entry, offset - this.#base);
    return [at(from) ?? firstChunk, (at(to - 1) ?? firstChunk + chunks - 1) + 1];
  }

  span(first: number, end: number): ChunkSpan {
    const [footer, run] = [this.#footer, this.#run];
    const isLast = end === this.#entry.firstChunk + this.#entry.chunks;
    const position = footer.chunkPosition(first);
    return {
      position,
      length: (isLast ? run.byteOffset + run.byteLength : footer.chunkPosition(end)) - position,
      firstOffset: this.#base + footer.chunkFirstOffset(first),
      nextOffset: isLast ? run.nextOffset : this.#base + footer.chunkFirstOffset(end),
    };
  }

  /** Whether to read each of the chunks [`first`, `end`). */
  async choose(first: number, end: number, filter: TimeFilter): Promise<boolean[]> {
    const indexes = Array.from({ length: end - first }, (_, index) => first + index);
    const least = this.#segments.isRemote ? CHUNK_BYTES_MIN.remote : CHUNK_BYTES_MIN.local;
    if (this.span(first, end).length < least * indexes.length) {
      return indexes.map((index) => this.#byFooter(index, filter) ?? true);
    }
    // In shuffled data every chunk is needed, and its header would only be one more request.
    const areAllNeeded = (await this.isNeeded(first, filter)) && (await this.isNeeded(end - 1, filter));
    return Promise.all(indexes.map(async (index) => areAllNeeded || this.isNeeded(index, filter)));
  }

  async isNeeded(index: number, filter: TimeFilter): Promise<boolean> {
    const answer = this.#byFooter(index, filter);
    if (answer !== undefined) return answer;
    filter.passedBytes += READ_COST;
    const known = this.#known;
    if (Number.isNaN(known[2 * index])) {
      const times = await this.#readTimes(index);
      // Reading the chunk reports the damage.
      if (times === undefined) return true;
      known.set([times.firstTimestamp, times.lastTimestamp], 2 * index);
    }
    return filter.needs({ firstTimestamp: known[2 * index] as number, lastTimestamp: known[2 * index + 1] as number });
  }

  /** `undefined` where only the header tells. */
  #byFooter(index: number, filter: TimeFilter): boolean | undefined {
    const [firstTimestamp, lastTimestamp] = [this.#latestBefore(index), this.#footer.chunkLatestTimestamp(index)];
    if (!filter.needs({ firstTimestamp: this.#run.firstTimestamp, lastTimestamp })) return false;
    // That includes the chunk in which a sorted run leaves the range, so no match of such a run rests on a header.
    return firstTimestamp < filter.until && firstTimestamp < lastTimestamp ? true : undefined;
  }

  #latestBefore(index: number): number {
    return index === this.#entry.firstChunk ? -Infinity : this.#footer.chunkLatestTimestamp(index - 1);
  }

  /** The checksum needs the whole chunk, so the header is held against the footer. `undefined` if they disagree. */
  async #readTimes(index: number): Promise<TimeRange | undefined> {
    const { position, bytes, checksum, firstOffset, latestTimestamp } = this.#footer.chunk(index);
    const view = viewOf(await this.#segments.peek(this.#run, position, CHUNK_HEADER_BYTES));
    const header = readChunkHeader(view, 0);
    const isIndexed = view.getBigUint64(CHUNK_FIELD.checksum, true) === checksum && header.firstOffset === firstOffset;
    if (!isIndexed || chunkProblem(header, bytes) !== undefined) return undefined;
    if (header.recordCount === 0) return NO_TIMES;
    const latest = Math.max(this.#latestBefore(index), header.lastTimestamp);
    return latest === latestTimestamp && header.firstTimestamp >= this.#entry.firstTimestamp ? header : undefined;
  }
}
