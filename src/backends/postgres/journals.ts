/**
 * What a change writes to the journals of feeds. A page's bytes do not depend on its position, so the
 * server assigns that while it writes the page: a feed is locked only from there to the COMMIT, in the same message.
 */
import type { FeedPage } from '../../record/feed-page.ts';
import type { StateEvent } from '../../coordinator/state/event.ts';
import { keyOf } from '../../coordinator/state/state.ts';
import { HOLDS, timeOr } from './assumptions.ts';
import type { Loader } from './loader.ts';

/** Queues what the applied events have changed. */
export async function writeJournals(loader: Loader, events: readonly StateEvent[]): Promise<void> {
  const { session, tables, excerpt } = loader;
  const { state, feedRecords } = excerpt;
  const [commit] = events;
  if (commit?.type !== 'objectCommitted') return;
  for (const [streamId, { next_position: end }] of [...feedRecords].sort(([left], [right]) => left - right)) {
    const index = state.streams.get(streamId);
    if (index !== undefined && !commit.relative) {
      const text = `DELETE FROM ${tables.feed_pages} WHERE stream_id = $1 AND next_position <= $2 AND ${HOLDS}`;
      await session.queue(text, [streamId, index.nextOffset]);
    }
    const { pages } = state.feeds.row(streamId);
    await appendPages(loader, streamId, end, pages, keyOf(state.object(commit.objectNumber)));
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
      UPDATE ${tables.feeds} SET next_position = next_position + $2, key = $3, committed_at = ${timeOr('$4')}
      WHERE stream_id = $1 AND ${HOLDS} RETURNING stream_id, next_position
    )
    INSERT INTO ${tables.feed_pages} SELECT stream_id, next_position - following, decode(entries, 'base64')
    FROM feed, unnest($5::bigint[], $6::text[]) AS page (following, entries)`;
  const following = pages.map(({ nextPosition }) => to - nextPosition);
  const entries = pages.map(({ bytes }) => Buffer.from(bytes).toString('base64'));
  await session.queue(text, [streamId, to - from, key, excerpt.state.now, following, entries]);
}
