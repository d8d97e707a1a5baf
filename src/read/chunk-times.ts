/**
 * The time bounds of a run's chunks. The footer has the run's latest time up to each chunk, and with the run's lateness
 * that gives the earliest too. Headers have the exact bounds, but only the whole chunk's checksum vouches for them.
 */
import type { FoundRun } from '../coordinator/coordinator.ts';
import type { ChunkHeader } from '../segment/chunk-format.ts';
import type { SegmentFooter } from '../segment/footer.ts';
import { delayOf, type FooterRun } from '../segment/format.ts';
import type { ChunkSpan, LocatedRun } from './segment-access.ts';
import type { TimeFilter } from './time-filter.ts';

/** The two bounds of each chunk whose header was seen, for as long as its footer is cached. */
const knownTimes = new WeakMap<SegmentFooter, Float64Array>();

/** Chunks are named by their index in the segment. */
export class ChunkTimes {
  readonly #run: FoundRun;
  readonly #footer: SegmentFooter;
  readonly #entry: FooterRun;
  readonly #base: number;
  readonly #delay: number;
  readonly #known: Float64Array;

  constructor(run: FoundRun, { reader: { footer }, entry }: LocatedRun) {
    this.#run = run;
    this.#footer = footer;
    this.#entry = entry;
    this.#base = entry.relative ? run.firstOffset : 0;
    this.#delay = delayOf(entry.lateness);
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

  isNeeded(index: number, filter: TimeFilter): boolean {
    const isKnown = !Number.isNaN(this.#known[2 * index]);
    return filter.needs({
      firstTimestamp: isKnown ? (this.#known[2 * index] as number) : this.#earliestFrom(index),
      lastTimestamp: isKnown ? (this.#known[2 * index + 1] as number) : this.#footer.chunkLatestTimestamp(index),
    });
  }

  learn(index: number, { recordCount, firstTimestamp, lastTimestamp }: ChunkHeader): void {
    this.#known.set(recordCount === 0 ? [Infinity, -Infinity] : [firstTimestamp, lastTimestamp], 2 * index);
  }

  #earliestFrom(index: number): number {
    const { firstChunk, firstTimestamp } = this.#entry;
    if (index === firstChunk) return firstTimestamp;
    return Math.max(firstTimestamp, this.#footer.chunkLatestTimestamp(index - 1) - this.#delay);
  }
}
