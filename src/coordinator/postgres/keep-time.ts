/** The last write of a transaction. */
import { assert } from '../../base/assert.ts';
import { CLOCK_ROWS } from './migrations.ts';
import { STAMP, type Topic } from './revisions.ts';
import type { Session } from './session.ts';
import type { Tables } from './tables.ts';

/**
 * Whatever sees this change will not be earlier than `now`. Any row will do that nobody holds: waiting for one would
 * queue the commit behind the disk write, or the frozen client, of an unrelated one.
 * It also gives the store a new revision, except for the `untouched` topics.
 */
export async function keepTime(
  session: Session,
  { clock, counters }: Tables,
  now: number,
  untouched: readonly Topic[] = [],
): Promise<void> {
  const own = `pg_backend_pid() % ${CLOCK_ROWS}`;
  const text = `
    WITH free AS (
      SELECT slot, xmin AS writer, ${STAMP} AS stamp FROM ${clock} AS clock
      ORDER BY slot <> ${own} LIMIT 1 FOR UPDATE SKIP LOCKED
    ), noted AS (
      INSERT INTO ${counters} AS note SELECT topic || ' ' || slot, stamp FROM free, unnest($2::text[]) AS topic
      ON CONFLICT (name) DO UPDATE
      SET next = CASE WHEN note.xmin = (SELECT writer FROM free) THEN note.next ELSE excluded.next END
    )
    UPDATE ${clock} SET now = greatest(now, $1) WHERE slot = coalesce((SELECT slot FROM free), ${own})
    RETURNING 1`;
  await session.queue(text, [now, untouched], (rows) => assert(rows.length === 1, 'the clock has all its rows'));
}
