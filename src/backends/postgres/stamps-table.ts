/** Adds the table of `offset-stamps.ts`. This is no migration, because earlier releases would refuse a new version. */
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { Database } from './database.ts';
import { grantLike } from './migrations.ts';
import { mayUseStamps } from './offset-stamps.ts';
import type { Session } from './session.ts';
import type { Tables } from './tables.ts';

/** Waits neither for other transactions nor for a standby. What fails is left to the next open. */
export async function ensureStampsTable(database: Database, migrate: boolean): Promise<void> {
  const { tables, stamps } = database;
  const look = async (session: Session): Promise<boolean> => {
    const [row] = await session.rows<{ usable: boolean | null }>(`SELECT ${mayUseStamps(tables)} AS usable`);
    return (stamps.isUsable = row?.usable === true);
  };
  try {
    await database.read(async (session) => {
      if (!(await look(session)) && migrate && (await addStampsTable(session, tables))) await look(session);
    });
  } catch (error) {
    if (!isMillraceError(error)) throw error;
  }
}

/** A publication may take in a new table by itself, which would stop its subscribers. It leaves out an unlogged one. */
async function addStampsTable(session: Session, { consumer_stamps, streams }: Tables): Promise<boolean> {
  const needed = `SELECT relowner::regrole::text AS owner, EXISTS (SELECT FROM pg_catalog.pg_publication_tables
      WHERE schemaname = (SELECT nspname FROM pg_catalog.pg_namespace WHERE oid = relnamespace)) AS published
    FROM pg_catalog.pg_class WHERE oid = to_regclass($1) AND to_regclass($2) IS NULL
    AND pg_has_role(relowner, 'USAGE') AND has_schema_privilege(relnamespace, 'CREATE')
    AND current_setting('transaction_read_only') = 'off'`;
  const [found] = await session.rows<{ owner: string; published: boolean }>(needed, [streams, consumer_stamps]);
  if (found === undefined) return false;
  await session.script(`SET LOCAL lock_timeout = 100; SET LOCAL synchronous_commit = local;
    CREATE ${found.published ? 'UNLOGGED' : ''} TABLE ${consumer_stamps} (
      stream_id bigint NOT NULL REFERENCES ${streams} ON DELETE CASCADE,
      reference text COLLATE "C" NOT NULL,
      called_at float8 NOT NULL,
      writer bigint NOT NULL,
      refused_ids bigint[],
      PRIMARY KEY (stream_id, reference)
    ) WITH (fillfactor = 70);
    ALTER TABLE ${consumer_stamps} OWNER TO ${found.owner};
    ${grantLike(streams, consumer_stamps)}`);
  return true;
}
