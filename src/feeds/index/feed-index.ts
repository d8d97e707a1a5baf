/** The interface through which readers get a feed's pages, and its implementation over the index stream. */
import { required } from '../../base/assert.ts';
import { alignUp } from '../../base/bytes.ts';
import { lru } from '../../base/lru.ts';
import { KIB, MIB } from '../../limits/limits.ts';
import { readBatchesFrom } from '../../read/cursor.ts';
import { Halt } from '../../read/halt.ts';
import type { FeedPage } from '../../record/feed-page.ts';
import { rangeOf, RangeWatch } from '../../stream/stream-range.ts';
import type { Stream } from '../../stream/stream.ts';

/** A reader that has used up its pages in `PagesAhead` reads ahead until it reaches one of these three limits. */
const AHEAD_BYTES: number = 256 * KIB;
const AHEAD_PAGES = 4_096;
/** The index is read as a stream, in batches of pages. Each batch may cost a request to the object store. */
const AHEAD_BATCHES = 16;
const STRETCHES_MAX = 16;

export interface FoundPages {
  /**
   * In ascending order. The first may begin below the requested position. Positions that no page covers have no record.
   */
  readonly pages: readonly FeedPage[];
  /** The position to request next. It equals the requested position only at the end of the feed. */
  readonly nextPosition: number;
}

export interface IndexWatch {
  /**
   * As `FeedIndex.end`. If the feed does not have `position` yet, the callback that was given to `FeedIndex.watch` is
   * called once the feed may have it.
   */
  end(position: number): Promise<number>;
  close(): void;
}

/** An index shows only durable positions. In a read-only store, it may lag behind the writers. */
export interface FeedIndex {
  /** Returns one past the last position. If a standby has yet to replay `position`, the call fails as in an outage. */
  end(position?: number): Promise<number>;
  /** Returns the pages from `fromPosition` on, and stops soon after their size reaches `maxBytes`. */
  pages(fromPosition: number, maxBytes: number): Promise<FoundPages>;
  /**
   * Watches for new positions. `changed` is also called when the feed can no longer be read. It must do no more than
   * set a flag or wake a reader.
   */
  watch(changed: () => void): IndexWatch;
}

/** Reads the pages from the stream `index` alone, without a journal. */
export function storedIndex(index: Stream, pagesAhead: PagesAhead): FeedIndex {
  return {
    end: async (position) => (await rangeOf(index, position)).durableOffset,
    pages: (from, maxBytes) => findPages(index, pagesAhead, from, maxBytes),
    watch(changed) {
      const watch = new RangeWatch(index, changed);
      return {
        end: async (position) => (await watch.range(position)).durableOffset,
        close: () => watch.close(),
      };
    },
  };
}

async function findPages(index: Stream, pagesAhead: PagesAhead, from: number, maxBytes: number): Promise<FoundPages> {
  index.checkReadable();
  const pages: FeedPage[] = [];
  for (let nextPosition = from, bytes = 0; ;) {
    const start = nextPosition;
    const kept = pagesAhead.from(index.streamId, start);
    const read =
      (kept?.length ?? 0) > 0 ? undefined : await readPages(index, start, maxBytes - bytes, kept !== undefined);
    for (const page of read?.pages ?? kept ?? []) {
      pages.push(page);
      ({ nextPosition } = page);
      bytes += page.bytes.length;
      if (bytes < maxBytes) continue;
      if (read !== undefined) pagesAhead.keep(index.streamId, start, read.pages);
      return { pages, nextPosition };
    }
    if (read !== undefined) return { pages, nextPosition: read.nextPosition };
  }
}

/**
 * Reads the index, batch by batch, until it has `minBytes` of pages or the index ends. With `readsAhead`, it goes on to
 * one of the `AHEAD_` limits.
 */
async function readPages(index: Stream, from: number, minBytes: number, readsAhead: boolean): Promise<FoundPages> {
  const pages: FeedPage[] = [];
  let nextPosition = from;
  let bytes = 0;
  let batches = 0;
  // Take the index's end from this read. A separate lookup could reach a database server that is further ahead, and the
  // reader would then mistake the positions between the two ends for a gap.
  const ended = (offset: number): void => void (nextPosition = offset);
  const readBytes = Math.min(MIB, alignUp(2 * minBytes, 16 * KIB));
  const target = { streamId: index.streamId, name: index.name, readBytes, ended };
  const start = { offset: from, epoch: 0, exact: false, firstOffset: 0 };
  const { context } = index.readParts();
  try {
    for await (const batch of readBatchesFrom(context, target, start, { onTrimmed: 'skip' }, new Halt())) {
      for (let at = 0; at < batch.length; at += 1) {
        const value = required(batch.value(at) ?? undefined, 'a page is no tombstone');
        nextPosition = batch.offset(at) + 1;
        pages.push({ nextPosition, bytes: value });
        bytes += value.length;
      }
      if (bytes < minBytes) continue;
      if (!readsAhead || bytes >= AHEAD_BYTES || pages.length >= AHEAD_PAGES || ++batches > AHEAD_BATCHES) break;
    }
  } catch (error) {
    // An error while only reading ahead is ignored. The later read that needs those pages will meet it again.
    if (bytes < minBytes) throw error;
  }
  return { pages, nextPosition };
}

/** The consecutive pages of one index that a read from the position `from` returned. */
interface Stretch {
  readonly streamId: number;
  readonly from: number;
  readonly pages: readonly FeedPage[];
}

/**
 * Caches pages that were decoded before a reader asked for them, so that short reads do not each decode the same chunk.
 * The cache stays valid when the index is pruned: an outdated page differs only by its dead entries, which readers skip
 * anyway.
 */
export class PagesAhead {
  readonly #stretches = lru<Stretch, true>(STRETCHES_MAX);

  keep(streamId: number, from: number, pages: readonly FeedPage[]): void {
    this.#stretches.set({ streamId, from, pages }, true);
  }

  /**
   * Returns the cached pages from `position` on. The list is empty if `position` is exactly the end of a stretch, and
   * the result is `undefined` if no stretch reaches `position`.
   */
  from(streamId: number, position: number): readonly FeedPage[] | undefined {
    let found: FeedPage[] | undefined;
    for (const stretch of this.#stretches.keys()) {
      const end = stretch.pages.at(-1)?.nextPosition ?? stretch.from;
      if (stretch.streamId !== streamId || position < stretch.from || position > end) continue;
      found = stretch.pages.filter(({ nextPosition }) => nextPosition > position);
      if (found.length > 0 && this.#stretches.get(stretch) === true) break;
    }
    return found;
  }
}
