/**
 * What a change reads of feeds, and writes to their journals. A page's bytes do not depend on its position, so the
 * server assigns that while it writes the page: a feed is locked only from there to the COMMIT, in the same message.
 */
import type { FeedPage } from '../../record/feed-page.ts';
import type { StateEvent } from '../../coordinator/state/event.ts';
import { keyOf } from '../../coordinator/state/state.ts';
import { type Loader, partsOf, storable } from './loader.ts';
import { FEEDS_VERSION } from './schema-version.ts';

interface FeedRecord {
  readonly stream_id: number;
  readonly prefix: string;
  readonly next_position: number;
}

export class Journals {
  readonly #loader: Loader;
  /** By index, where each journal ended when it was read. Other commits may have gone on from there. */
  readonly #ends: Map<number, number> = new Map();
  #isLoaded = false;

  constructor(loader: Loader) {
    this.#loader = loader;
  }

  /**
   * Queues the reading of the feeds, once, if the schema is known to have them. It must follow the locks of the
   * streams: a declaration takes those too, so it either shows here or will find this change in their rows.
   */
  async load(): Promise<void> {
    const { session, tables, excerpt, feedStreams } = this.#loader;
    if (this.#isLoaded || session.schemaVersion < FEEDS_VERSION) return;
    this.#isLoaded = true;
    const text = `
      SELECT stream_id, prefix, next_position FROM ${tables.feeds} WHERE stream_id = ANY ($1::bigint[]) OR prefix IN (
        SELECT left(name, unnest(ARRAY(SELECT DISTINCT length(prefix) FROM ${tables.feeds})))
        FROM ${tables.streams} WHERE stream_id = ANY ($1::bigint[])
      )`;
    for (const part of partsOf(storable(feedStreams))) {
      await session.queue<FeedRecord>(text, [part], (rows) => {
        for (const { stream_id: streamId, prefix, next_position: nextPosition } of rows) {
          Object.assign(excerpt.state.feeds.row(streamId), { prefix, nextPosition });
          this.#ends.set(streamId, nextPosition);
        }
      });
    }
  }

  /** Queues what the applied events have changed. */
  async write(events: readonly StateEvent[]): Promise<void> {
    const [commit] = events;
    if (this.#ends.size === 0 || commit?.type !== 'objectCommitted') return;
    const { session, tables, excerpt } = this.#loader;
    const { state } = excerpt;
    for (const [streamId, end] of [...this.#ends].sort(([left], [right]) => left - right)) {
      const index = state.streams.get(streamId);
      if (index !== undefined && !commit.relative) {
        const text = `DELETE FROM ${tables.feed_pages} WHERE stream_id = $1 AND next_position <= $2`;
        await session.queue(text, [streamId, index.nextOffset]);
      }
      const { pages } = state.feeds.row(streamId);
      await appendPages(this.#loader, streamId, end, pages, keyOf(state.object(commit.objectNumber)));
    }
  }
}

/**
 * Queues pages that were numbered from `from` on, for wherever the journal ends by then. A feed that has been deleted
 * meanwhile takes nothing. `key` is that of the object whose commit adds them.
 */
export async function appendPages(
  { session, tables, excerpt }: Loader,
  streamId: number,
  from: number,
  pages: readonly FeedPage[],
  key?: string,
): Promise<void> {
  const to = pages.at(-1)?.nextPosition;
  if (to === undefined) return;
  const text = `
    WITH feed AS (
      UPDATE ${tables.feeds} SET next_position = next_position + $2, key = $3, committed_at = $4
      WHERE stream_id = $1 RETURNING stream_id, next_position
    )
    INSERT INTO ${tables.feed_pages} SELECT stream_id, next_position - following, decode(entries, 'base64')
    FROM feed, unnest($5::bigint[], $6::text[]) AS page (following, entries)`;
  const following = pages.map(({ nextPosition }) => to - nextPosition);
  const entries = pages.map(({ bytes }) => Buffer.from(bytes).toString('base64'));
  await session.queue(text, [streamId, to - from, key, excerpt.state.now, following, entries]);
}
