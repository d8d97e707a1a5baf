/**
 * Feeds where the coordinator assigns offsets. Only the commit knows where a run goes, so the same step adds the run's
 * entry to the journal of each feed that its stream is in. A journal continues the feed's index from its high
 * watermark: a commit of an absolute run of the index drops the journal's pages below the new one, and consumer offsets
 * of the index are valid up to the journal's end.
 */
import type { FeedPage } from '../record/feed-page.ts';
import type { StreamDescription } from '../record/stream-config.ts';

/** A feed's journal at one moment. */
export interface FeedJournal {
  /** The high watermark of the index. */
  readonly firstPosition: number;
  /** The position that the feed's next record gets. */
  readonly nextPosition: number;
  /**
   * Without a gap, from the one that covers the asked position; none if that is outside the journal. These may have
   * more than `PAGE_ENTRIES_MAX` entries.
   */
  readonly pages: readonly FeedPage[];
}

export interface JournalSize {
  /** Of the feed's index. */
  readonly streamId: number;
  readonly pages: number;
  readonly bytes: number;
}

export interface FeedCoordinator {
  /**
   * Creates the feed's index and, in the same step, journals what the matching streams hold. Returns the existing index
   * of that name unchanged. `deleteStream` of the index deletes the feed.
   */
  declareFeed(name: string, prefix: string): Promise<StreamDescription>;
  /** Stops once the pages hold `maxBytes`; with 0 it returns none. */
  feedJournal(streamId: number, fromPosition: number, maxBytes: number): Promise<FeedJournal>;
  /**
   * Of the first `limit` streams whose names have the prefix, by ascending id. If a standby has yet to replay positions
   * of a feed that this process has seen, the call fails as in an outage.
   */
  logStarts(prefix: string, limit: number): Promise<Map<number, number>>;
  /** Of the journals that are not empty. */
  journalSizes(): Promise<JournalSize[]>;
}
