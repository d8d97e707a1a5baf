/**
 * What a feed had lost before a reader began at its oldest record. The reader has not missed that, although such gaps
 * lie all over a feed. The store keeps no time of a removal, so each stream counts from a log start that the reader
 * knows to be older than its first record, and a gap in the index is old while it is in the object where it was.
 */
import { PAGE_RUNS } from '../../coordinator/run-pages.ts';
import type { FoundRun } from '../../coordinator/coordinator.ts';
import type { StreamContext } from '../../stream/context.ts';
import type { Strand } from '../reading/strand.ts';

/** Of further streams, every removed record counts as missed. */
const STREAMS_MAX: number = 2 ** 18;

export interface KnownFeed {
  readonly prefix: string;
  /** Of the stream that holds the index. */
  readonly indexId: number;
  readonly reading?: ResumableReading | undefined;
}

/** Shared by the reads of one reader, who begins at the oldest record and resumes by position. */
export interface ResumableReading {
  /** Where the feed ended when the reader began. */
  readonly end: number;
  /** The first read sets it. */
  losses?: EarlierLosses;
}

export class EarlierLosses {
  /** Where the feed ended. */
  readonly end: number;
  readonly #context: StreamContext;
  readonly #feed: KnownFeed;
  readonly #trimsSeen: number;
  readonly #indexKeys = new Set<string>();
  #logStarts = new Map<number, number>();
  /** Streams below this id that the survey did not find were deleted before it. */
  #surveyedTo = 0;

  private constructor(context: StreamContext, feed: KnownFeed, end: number) {
    this.end = end;
    this.#context = context;
    this.#feed = feed;
    this.#trimsSeen = context.removals.trims.now();
  }

  /** As of now, unless an earlier read of the same reader has noted them. */
  static async of(
    context: StreamContext,
    { prefix, indexId, reading }: KnownFeed,
    end: number,
  ): Promise<EarlierLosses> {
    if (reading?.losses !== undefined) return reading.losses;
    const losses = new EarlierLosses(context, { prefix, indexId }, reading?.end ?? end);
    for (const { objectKey } of await losses.#indexRuns(0)) losses.#indexKeys.add(objectKey);
    if (reading !== undefined) reading.losses = losses;
    return losses;
  }

  /** The number of streams and objects that it remembers. */
  get size(): number {
    return this.#logStarts.size + this.#indexKeys.size;
  }

  /** As `survey`, for a reader that has had records. The log starts that it has noted before them still count. */
  async surveyOthers(): Promise<void> {
    const noted = this.#logStarts;
    await this.survey();
    if (noted !== this.#logStarts) for (const [streamId, logStart] of noted) this.#logStarts.set(streamId, logStart);
  }

  /** Notes the log starts of all the feed's streams where other processes can move them, which leaves no mark here. */
  async survey(): Promise<void> {
    if (this.#context.watcher === undefined || this.#surveyedTo > 0) return;
    this.#logStarts = await this.#context.coordinator.logStarts(this.#feed.prefix, STREAMS_MAX);
    if (this.#logStarts.size < STREAMS_MAX) this.#surveyedTo = Infinity;
    else for (const streamId of this.#logStarts.keys()) this.#surveyedTo = streamId;
  }

  /** The offset below which the records of a strand that was just loaded count as lost earlier. */
  logStartOf({ streamId, logStart, storedEpoch }: Strand, hasDelivered: boolean): number {
    const known = this.#logStarts.get(streamId);
    if (known !== undefined) return known;
    if (logStart === Infinity && streamId < this.#surveyedTo) return Infinity;
    const { watcher, removals } = this.#context;
    if (watcher === undefined ? removals.trims.hasChangedSince(streamId, this.#trimsSeen) : hasDelivered) return 0;
    // The stream is deleted, or the window has ended in front of it.
    if (storedEpoch < 0) return logStart;
    if (this.#logStarts.size >= STREAMS_MAX) return 0;
    this.#logStarts.set(streamId, logStart);
    return logStart;
  }

  /** How far from `position` on the index is known to have got no new gaps. */
  async unchangedTo(position: number): Promise<number> {
    let to = position;
    for (const { objectKey, firstOffset, endOffset } of await this.#indexRuns(position)) {
      if (firstOffset < endOffset && !this.#indexKeys.has(objectKey)) break;
      to = endOffset;
    }
    return Math.min(to, this.end);
  }

  async #indexRuns(from: number): Promise<readonly FoundRun[]> {
    const limits = { maxRuns: PAGE_RUNS, maxBytes: Number.MAX_SAFE_INTEGER };
    return (await this.#context.coordinator.findRuns(this.#feed.indexId, from, limits)).runs;
  }
}
