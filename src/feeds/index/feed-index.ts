/** Where the readers of a feed get its pages. */
import { required } from '../../base/assert.ts';
import { alignUp } from '../../base/bytes.ts';
import { lru } from '../../base/lru.ts';
import { KIB, MIB } from '../../limits/limits.ts';
import { readBatchesFrom } from '../../read/cursor.ts';
import { Halt } from '../../read/halt.ts';
import type { FeedPage } from '../../record/feed-page.ts';
import { rangeOf, RangeWatch } from '../../stream/stream-range.ts';
import type { Stream } from '../../stream/stream.ts';

/** How far the index is read for a reader that has used up what was decoded ahead for it. */
const AHEAD_BYTES: number = 256 * KIB;
const AHEAD_PAGES = 4_096;
/** Each may take a request. */
const AHEAD_BATCHES = 16;
const STRETCHES_MAX = 16;

export interface FoundPages {
  /** Ascending. The first may begin below the asked position. Positions that no page covers have no record. */
  readonly pages: readonly FeedPage[];
  /** Where to ask next. It is the asked position only at the end of the feed. */
  readonly nextPosition: number;
}

export interface IndexWatch {
  /** As `FeedIndex.end`. If the feed does not have `position` yet, `changed` is called when it may. */
  end(position: number): Promise<number>;
  close(): void;
}

/** Shows durable positions only, and all that were acknowledged before the call. */
export interface FeedIndex {
  /** One past the last position. A standby that has yet to replay `position` reports an outage. */
  end(position?: number): Promise<number>;
  /** Stops soon after the pages hold `maxBytes`. */
  pages(fromPosition: number, maxBytes: number): Promise<FoundPages>;
  /** `changed` is also called when the feed can no longer be read. It must only take note. */
  watch(changed: () => void): IndexWatch;
}

/** The pages that are records of the stream `index`. */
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

/** Whole batches, with `minBytes` of pages unless the index ends first. */
async function readPages(index: Stream, from: number, minBytes: number, readsAhead: boolean): Promise<FoundPages> {
  const pages: FeedPage[] = [];
  let nextPosition = from;
  let bytes = 0;
  let batches = 0;
  // Only the cursor knows how far there is no page: another lookup may be answered by another server.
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
    // What lies beyond the wanted pages fails the read that wants it.
    if (bytes < minBytes) throw error;
  }
  return { pages, nextPosition };
}

/** All pages of an index from a position up to the last of them. */
interface Stretch {
  readonly streamId: number;
  readonly from: number;
  readonly pages: readonly FeedPage[];
}

/** Pages that were decoded before a reader asked for them. */
export class PagesAhead {
  readonly #stretches = lru<Stretch, true>(STRETCHES_MAX);

  keep(streamId: number, from: number, pages: readonly FeedPage[]): void {
    this.#stretches.set({ streamId, from, pages }, true);
  }

  /** The pages from `position` on: none at the very end of a stretch, and `undefined` outside all. */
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
