/** The feeds of the state, and their journals. */
import { assert, required } from '../../base/assert.ts';
import type { FeedPage } from '../../record/feed-page.ts';
import type { StreamRow } from './rows.ts';

/** A commit looks only at `prefix` and `nextPosition`: an excerpt needs neither the pages nor the index's row. */
export interface FeedRow {
  /** Of its index. */
  readonly streamId: number;
  /** From the index's metadata, which follows its creation. */
  prefix: string | undefined;
  /** The journal's end. It may be below the index's high watermark while the journal is empty. */
  nextPosition: number;
  readonly pages: FeedPage[];
  bytes: number;
}

/** By the stream id of the index. */
export class FeedRows extends Map<number, FeedRow> {
  /** Adds the row if it is missing. */
  row(streamId: number): FeedRow {
    const feed = this.get(streamId) ?? { streamId, prefix: undefined, nextPosition: 0, pages: [], bytes: 0 };
    this.set(streamId, feed);
    return feed;
  }

  /** Takes note of a stream's metadata, which is JSON text. */
  define(streamId: number, metadata: string | undefined): void {
    const feed = this.get(streamId);
    if (feed === undefined) return;
    const { prefix } = JSON.parse(metadata ?? '{}') as { readonly prefix?: unknown };
    feed.prefix = typeof prefix === 'string' ? prefix : undefined;
  }

  /** Consumer offsets of the stream are valid below this. */
  endOf({ streamId, nextOffset }: Pick<StreamRow, 'streamId' | 'nextOffset'>): number {
    return Math.max(nextOffset, this.get(streamId)?.nextPosition ?? 0);
  }

  append(streamId: number, { nextPosition, bytes }: FeedPage): void {
    const feed = required(this.get(streamId), 'an event names an existing feed');
    assert(nextPosition > feed.nextPosition, 'positions count up');
    feed.pages.push({ nextPosition, bytes });
    feed.bytes += bytes.length;
    feed.nextPosition = nextPosition;
  }

  /** Drops the pages that the stream has taken over, if it is an index. */
  dropMoved({ streamId, nextOffset }: StreamRow): void {
    const feed = this.get(streamId);
    if (feed === undefined) return;
    for (const { bytes } of feed.pages.splice(0, pagesBelow(feed, nextOffset))) feed.bytes -= bytes.length;
  }
}

/** How many pages lie wholly below `position`. */
export function pagesBelow({ pages }: FeedRow, position: number): number {
  let [low, high] = [0, pages.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((pages[middle] as FeedPage).nextPosition <= position) low = middle + 1;
    else high = middle;
  }
  return low;
}
