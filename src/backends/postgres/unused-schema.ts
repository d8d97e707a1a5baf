/**
 * A schema that only readers have opened, which a restore may fill. An idle writer has stored nothing either, but would
 * go on with its own store id and location. So the first one moves the clock on from the 1 that it was created with.
 */
import type { Database } from './database.ts';
import { checkVersion, versionQuery, type VersionRow } from './schema-version.ts';
import type { Session } from './session.ts';
import type { Tables } from './tables.ts';

function unusedQuery({ clock, counters }: Tables): string {
  return `SELECT WHERE (SELECT max(now) FROM ${clock}) = 1 AND (SELECT max(next) FROM ${counters}) = 1`;
}

export async function isUnused(session: Session, tables: Tables): Promise<boolean> {
  return (await session.rows(unusedQuery(tables))).length > 0;
}

/** Waits neither for a standby nor for another writer, and leaves a database alone that it may not write to. */
export function markUsed(database: Database, schema: string): Promise<void> {
  const { tables } = database;
  const { clock } = tables;
  const mayWrite = `has_table_privilege($1, 'UPDATE') AND current_setting('transaction_read_only') = 'off'`;
  return database.read(async (session) => {
    if ((await session.rows(`${unusedQuery(tables)} AND ${mayWrite}`, [clock])).length === 0) return;
    // The lock that reading the version takes puts this before the beginning of a restore, or behind it.
    const [row] = await session.script<VersionRow>(`SET LOCAL synchronous_commit = local;
      WITH marked AS (UPDATE ${clock} SET now = greatest(now, 2)
        WHERE slot = (SELECT slot FROM ${clock} LIMIT 1 FOR UPDATE SKIP LOCKED))
      ${versionQuery(tables)}`);
    checkVersion(row, schema);
  });
}
