/**
 * Pages of indexes that were decoded before a reader asked for them, so that short reads do not each decode the same
 * chunk. A page that was pruned since only has more entries whose records are gone.
 */
import { lru } from '../../base/lru.ts';
import type { FeedPage } from '../../record/feed-page.ts';

const STRETCHES_MAX = 16;

/** All pages of an index from a position up to the last of them. */
interface Stretch {
  readonly streamId: number;
  readonly from: number;
  readonly pages: readonly FeedPage[];
}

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
