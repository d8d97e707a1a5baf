/**
 * Remembers what a feed had already lost when a reader began at its oldest record. The reader has not missed those
 * records, although their positions lie all over the feed. The store keeps no time of a removal, and a log of removals
 * would need a new storage format, so the reader tells old losses from new ones in two ways:
 * - For each stream, the reader notes the log start as it was before the reader returned any record. Offsets below that
 *   count as lost earlier. If only this process writes, it knows which streams were trimmed since the reader began, so
 *   the log start of any other stream can be noted when a window first includes that stream. Where other processes
 *   write, the reader takes a *survey*, which fetches the log starts of all the feed's streams.
 * - A gap in the index counts as old only while its page is still in an object that held the index when the reader
 *   began, because pruning writes its gaps into new objects.
 */
import { PAGE_RUNS } from '../../coordinator/run-pages.ts';
import type { FoundRun } from '../../coordinator/coordinator.ts';
import type { StreamContext } from '../../stream/context.ts';
import type { Strand } from '../reading/strand.ts';

/** The most streams whose log start is noted. In all other streams, every lost record counts as missed. */
const STREAMS_MAX: number = 2 ** 18;

export interface KnownFeed {
  readonly prefix: string;
  /** The id of the stream that holds the index. */
  readonly indexId: number;
  readonly reading?: ResumableReading | undefined;
}

/**
 * State that several reads share when one client begins at the oldest record and then resumes by position. The HTTP
 * server keeps it in memory between the client's requests.
 */
export interface ResumableReading {
  /** Where the feed ended when the reader began. */
  readonly end: number;
  /** The first read sets it. */
  losses?: EarlierLosses;
}

export class EarlierLosses {
  /** Where the feed ended when the reader began. Losses from this position on are always new. */
  readonly end: number;
  readonly #context: StreamContext;
  readonly #feed: KnownFeed;
  readonly #trimsSeen: number;
  readonly #indexKeys = new Set<string>();
  #logStarts = new Map<number, number>();
  /** A stream with an id below this that the survey did not find was deleted before the survey. */
  #surveyedTo = 0;

  private constructor(context: StreamContext, feed: KnownFeed, end: number) {
    this.end = end;
    this.#context = context;
    this.#feed = feed;
    this.#trimsSeen = context.removals.trims.now();
  }

  /** Starts to remember the losses as of now, or returns those that an earlier read of the same client has noted. */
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

  /** Whether it is known that no stream has been trimmed or deleted since the reader began. */
  get isCurrent(): boolean {
    return this.#context.watcher === undefined && this.#context.removals.trims.now() === this.#trimsSeen;
  }

  /**
   * Notes those of these log starts that have not moved since the reader began, as a window would for its strands. It
   * does nothing where other processes write.
   */
  note(logStarts: ReadonlyMap<number, number>): void {
    const { watcher, removals } = this.#context;
    if (watcher !== undefined) return;
    for (const [streamId, logStart] of logStarts) {
      if (this.#logStarts.size >= STREAMS_MAX) return;
      if (!removals.trims.hasChangedSince(streamId, this.#trimsSeen)) this.#logStarts.set(streamId, logStart);
    }
  }

  /**
   * As `survey`, for a reader that has already received records. The log starts that it noted earlier take precedence.
   */
  async surveyOthers(): Promise<void> {
    const noted = this.#logStarts;
    await this.survey();
    if (noted !== this.#logStarts) for (const [streamId, logStart] of noted) this.#logStarts.set(streamId, logStart);
  }

  /**
   * Takes the survey, once. It is needed only where other processes write, because this process does not learn of each
   * of their trims.
   */
  async survey(): Promise<void> {
    if (this.#context.watcher === undefined || this.#surveyedTo > 0) return;
    this.#logStarts = await this.#context.coordinator.logStarts(this.#feed.prefix, STREAMS_MAX);
    if (this.#logStarts.size < STREAMS_MAX) this.#surveyedTo = Infinity;
    else for (const streamId of this.#logStarts.keys()) this.#surveyedTo = streamId;
  }

  /** Returns the offset below which the records of a freshly loaded strand count as lost before the reader began. */
  logStartOf({ streamId, logStart, storedEpoch }: Strand, hasDelivered: boolean): number {
    const known = this.#logStarts.get(streamId);
    if (known !== undefined) return known;
    if (logStart === Infinity && streamId < this.#surveyedTo) return Infinity;
    const { watcher, removals } = this.#context;
    if (watcher === undefined ? removals.trims.hasChangedSince(streamId, this.#trimsSeen) : hasDelivered) return 0;
    // The coordinator gave no log start to note: the stream is deleted, or the strand was never looked up, because the
    // window was cut short before it.
    if (storedEpoch < 0) return logStart;
    if (this.#logStarts.size >= STREAMS_MAX) return 0;
    this.#logStarts.set(streamId, logStart);
    return logStart;
  }

  /**
   * Returns the position up to which the index, from `position` on, is still in its old objects and so has no new gaps.
   */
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
