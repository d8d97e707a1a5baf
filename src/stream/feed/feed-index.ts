/** Where the readers of a feed get its pages. */
import { required } from '../../base/assert.ts';
import type { FeedPage } from '../../record/feed-page.ts';
import { rangeOf, RangeWatch } from '../stream-range.ts';
import type { Stream } from '../stream.ts';

export interface FoundPages {
  /** Ascending. The first may begin below the asked position. Positions that no page covers have no record. */
  readonly pages: readonly FeedPage[];
  /** Where to ask next. It is the asked position only at the end of the feed. */
  readonly nextPosition: number;
}

export interface IndexWatch {
  /** Resolves with whether the feed has `position` already. If not, `changed` is called when that may have changed. */
  has(position: number): Promise<boolean>;
  close(): void;
}

/** Shows durable positions only, and all that were acknowledged before the call. */
export interface FeedIndex {
  /** One past the last position. */
  end(): Promise<number>;
  /** Stops soon after the pages hold `maxBytes`. */
  pages(fromPosition: number, maxBytes: number): Promise<FoundPages>;
  /** `changed` is also called when the feed can no longer be read. It must only take note. */
  watch(changed: () => void): IndexWatch;
}

/** The pages that are records of the stream `index`. */
export function storedIndex(index: Stream): FeedIndex {
  const end = async (): Promise<number> => (await rangeOf(index)).durableOffset;
  return {
    end,
    async pages(from, maxBytes) {
      const pages: FeedPage[] = [];
      const known = await end();
      if (from >= known) return { pages, nextPosition: from };
      let bytes = 0;
      for await (const { offset, value } of index.read({ from, onTrimmed: 'skip' })) {
        const page = { nextPosition: offset + 1, bytes: required(value ?? undefined, 'a page is no tombstone') };
        pages.push(page);
        bytes += page.bytes.length;
        if (bytes >= maxBytes || page.nextPosition >= known) return { pages, nextPosition: page.nextPosition };
      }
      return { pages, nextPosition: known };
    },
    watch(changed) {
      const watch = new RangeWatch(index, changed);
      return {
        has: async (position) => (await watch.range(position)).durableOffset > position,
        close: () => watch.close(),
      };
    },
  };
}
