/** Adds the table of `change-notes.ts`. This is no migration, because earlier releases would refuse a new version. */
import { isMillraceError } from '../../errors/millrace-error.ts';
import { TOPICS } from './change-notes.ts';
import type { Database } from './database.ts';
import { grantLike } from './migrations.ts';
import type { Session } from './session.ts';
import type { Tables } from './tables.ts';

const NOTES_KEPT = 16_384;

/** Waits neither for another process that adds it nor for a standby. What fails is left to the next open. */
export async function ensureNotesTable(database: Database): Promise<void> {
  try {
    await database.read((session) => addNotesTable(session, database.tables));
  } catch (error) {
    if (!isMillraceError(error)) throw error;
  }
}

/**
 * Grants on all tables leave sequences out, so this one is public: whoever may write or dump the tables needs it. Their
 * owner gets this table even if an administrator adds it, or it could neither grant on all tables nor restore its dump.
 */
async function addNotesTable(session: Session, { changes, changes_place_seq, clock }: Tables): Promise<void> {
  const needed = `SELECT relowner::regrole::text AS owner FROM pg_catalog.pg_class
    WHERE oid = to_regclass($1) AND to_regclass($2) IS NULL
    AND pg_has_role(relowner, 'USAGE') AND has_schema_privilege(relnamespace, 'CREATE')
    AND current_setting('transaction_read_only') = 'off'`;
  const [found] = await session.rows<{ owner: string }>(needed, [clock, changes]);
  if (found === undefined) return;
  // An identity's sequence would be unlogged too, and a promoted standby can find such a sequence unreadable.
  await session.script(`SET LOCAL lock_timeout = 100; SET LOCAL synchronous_commit = local;
    CREATE SEQUENCE ${changes_place_seq} MAXVALUE ${NOTES_KEPT} CYCLE;
    CREATE UNLOGGED TABLE ${changes} (
      place integer DEFAULT nextval('${changes_place_seq}') PRIMARY KEY,
      slot integer NOT NULL,
      previous bigint NOT NULL,
      stamp bigint NOT NULL,
      ${TOPICS.map((topic) => `${topic} bigint[] NOT NULL`).join()}
    ) WITH (vacuum_truncate = false);
    CREATE INDEX changes_previous ON ${changes} (previous);
    ALTER SEQUENCE ${changes_place_seq} OWNED BY ${changes}.place;
    ALTER TABLE ${changes} OWNER TO ${found.owner};
    GRANT SELECT, USAGE ON ${changes_place_seq} TO PUBLIC;
    ${grantLike(clock, changes)}`);
}
