/** Every index has its feed, and the journal's pages cover the positions from the index's end to the feed's. */
import { isMillraceError } from '../../errors/millrace-error.ts';
import { INDEX_NAME_PREFIX } from '../../record/feed-definition.ts';
import { readEntries } from '../../record/feed-page.ts';
import type { Session } from './session.ts';
import type { Tables } from './tables.ts';

interface PageRow {
  readonly stream_id: number;
  readonly first: number;
  readonly next: number;
  readonly entries: Uint8Array;
}

export async function verifyFeeds(session: Session, { feeds, feed_pages, streams }: Tables): Promise<string[]> {
  const rows = await session.rows<{ violation: string }>(`
    SELECT format('stream %s: is an index without a feed of its prefix', stream_id) AS violation
    FROM ${streams} LEFT JOIN ${feeds} USING (stream_id) WHERE CASE WHEN starts_with(name, '${INDEX_NAME_PREFIX}')
      THEN prefix IS DISTINCT FROM (config ->> 'metadata')::json ->> 'prefix' END
    UNION ALL
    SELECT format('feed %s: has no index', stream_id) FROM ${feeds} LEFT JOIN ${streams} USING (stream_id)
    WHERE name IS NULL
    UNION ALL
    SELECT format('feed %s: ends at %s, its pages at %s', stream_id, feed.next_position, coalesce(last, next_offset))
    FROM ${feeds} AS feed JOIN ${streams} USING (stream_id),
      LATERAL (SELECT max(next_position) AS last FROM ${feed_pages} WHERE stream_id = feed.stream_id) AS pages
    WHERE feed.next_position <> coalesce(last, next_offset)`);
  const found = rows.map(({ violation }) => violation);
  const text = `
    SELECT stream_id, entries, page.next_position AS next,
      lag(page.next_position, 1, next_offset) OVER (PARTITION BY stream_id ORDER BY page.next_position) AS first
    FROM ${feed_pages} AS page JOIN ${streams} USING (stream_id)`;
  for await (const pages of session.pages<PageRow>(text)) {
    for (const { stream_id, first, next, entries } of pages) {
      if (positionsOf(entries) === next - first) continue;
      found.push(`feed ${stream_id}: its journal does not cover the positions ${first} to ${next}`);
    }
  }
  return found;
}

/** `undefined` for a corrupt page. */
function positionsOf(entries: Uint8Array): number | undefined {
  try {
    return readEntries(entries, { add: () => undefined });
  } catch (error) {
    if (!isMillraceError(error)) throw error;
    return undefined;
  }
}
