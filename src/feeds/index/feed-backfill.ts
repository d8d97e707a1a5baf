/**
 * Indexes the records that already exist when a feed is declared in a store with a WAL. Appends go on meanwhile. The
 * feed is *deferred* in the tap, which means that the tap collects the new entries in memory instead of writing them.
 * They are written after the entries of the older records.
 */
import type { TappedFeed } from '../../append/feed-tap.ts';
import type { Lane } from '../../append/lane.ts';
import { Slicer } from '../../base/slices.ts';
import { ONE_RUN } from '../../coordinator/coordinator.ts';
import { FeedEntries } from '../../record/feed-entries.ts';
import { PAGE_ENTRIES_MAX, pageAt } from '../../record/feed-page.ts';
import type { StreamContext } from '../../stream/context.ts';
import { streamPages, userStreams } from '../../stream/stream-listing.ts';

const ENTRIES_AT_ONCE: number = 1_024 * PAGE_ENTRIES_MAX;
/** What each step costs in microseconds, roughly. A `Slicer` adds the costs up to decide when to pause. */
const WORK = { entry: 0.05 };

/** What feeds need of the writer of a store with a WAL. */
export interface FeedWriter {
  readonly lane: Lane;
  readonly producers: { refuseHeldNames(matches: (name: string) => boolean): void };
  flushOwn(): Promise<void>;
}

/** `feed` must be deferred. Resolves when the tap writes the feed's pages itself, and the pages so far are flushed. */
export async function backfill(context: StreamContext, writer: FeedWriter, feed: TappedFeed): Promise<void> {
  const { coordinator } = context;
  const { lane } = writer;
  const appended = new FirstEntries(feed.entries);
  const slicer = new Slicer();
  let flushed: Promise<void> | undefined;
  const listing = streamPages({ streams: (range) => userStreams(coordinator, range) }, { prefix: feed.prefix });
  for await (const streams of listing) {
    context.check();
    // After this one flush, the coordinator knows every record that was appended before the tap had the feed.
    await (flushed ??= writer.flushOwn());
    const questions = streams.map(({ streamId }) => ({ streamId, fromOffset: 0 }));
    const answers = await coordinator.findManyRuns(questions, ONE_RUN);
    await appended.catchUp(slicer);
    const older = new FeedEntries();
    for (const [at, { streamId }] of streams.entries()) {
      const stored = answers[at];
      if (typeof stored !== 'object') continue;
      const { nextOffset, epoch } = appended.of(streamId) ?? stored;
      if (nextOffset > stored.firstOffset)
        older.add(streamId, stored.firstOffset, nextOffset - stored.firstOffset, epoch);
    }
    await writeAll(lane, feed, older);
  }
  const gathered = feed.entries;
  feed.entries = new FeedEntries();
  await writeAll(lane, feed, gathered);
  const writeRest = pageWriter(lane, feed, feed.entries, 0, Infinity);
  await lane.appendFrames(() => {
    if (!writeRest()) return false;
    feed.entries = new FeedEntries();
    feed.isDeferred = false;
    return true;
  });
  // Flush the pages, because they are not in the same WAL blocks as their records. A recovery that skips corrupt
  // blocks, or a read-only store that has read only part of the WAL, could otherwise find the records without the
  // pages.
  if (feed.index.nextOffset > 0) await writer.flushOwn();
}

async function writeAll(lane: Lane, feed: TappedFeed, entries: FeedEntries): Promise<void> {
  for (let from = 0; from < entries.length; from += ENTRIES_AT_ONCE) {
    await lane.appendFrames(pageWriter(lane, feed, entries, from, from + ENTRIES_AT_ONCE));
  }
}

/** Returns a function that writes pages until the ring is full, and returns whether it has written them all. */
function pageWriter(lane: Lane, feed: TappedFeed, entries: FeedEntries, from: number, to: number): () => boolean {
  let next = from;
  return () => {
    // Closing the block ends the frame that appends are filling. The tap adds a frame's entry only when it ends.
    lane.close();
    for (; next < Math.min(to, entries.length); next += PAGE_ENTRIES_MAX) {
      if (!lane.feeds.writePage(feed, pageAt(entries, next))) return false;
    }
    return true;
  };
}

/**
 * Finds each stream's first entry among those that the tap has collected. `backfill` must index the stream's records
 * below that entry's offset.
 */
class FirstEntries {
  readonly #entries: FeedEntries;
  readonly #indexes = new Map<number, number>();
  #seen = 0;

  constructor(entries: FeedEntries) {
    this.#entries = entries;
  }

  async catchUp(slicer: Slicer): Promise<void> {
    for (const end = this.#entries.length; this.#seen < end; this.#seen += 1) {
      const streamId = this.#entries.streamId(this.#seen);
      if (!this.#indexes.has(streamId)) this.#indexes.set(streamId, this.#seen);
      const pause = slicer.spend(WORK.entry);
      if (pause !== undefined) await pause;
    }
  }

  of(streamId: number): { readonly nextOffset: number; readonly epoch: number } | undefined {
    const index = this.#indexes.get(streamId);
    if (index === undefined) return undefined;
    return { nextOffset: this.#entries.firstOffset(index), epoch: this.#entries.epoch(index) };
  }
}
