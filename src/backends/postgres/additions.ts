/**
 * The parts of a schema that belong to no version. They are no migrations, because earlier releases would refuse a new
 * version. No table here may depend on another: a dump that lacks it could then not drop and restore that one.
 */
import { isMillraceError } from '../../errors/millrace-error.ts';
import { warn } from '../../errors/warnings.ts';
import { TOPICS } from './change-notes.ts';
import type { Database } from './database.ts';
import { grantLike } from './migrations.ts';
import type { Tables } from './tables.ts';

const NOTES_KEPT = 16_384;
const STAMPS_KEY = 'consumer_stamps_stream_id_fkey';
const HAS_STAMPS_KEY: string = `EXISTS (SELECT FROM pg_catalog.pg_constraint
  WHERE conrelid = pg_class.oid AND conname = '${STAMPS_KEY}')`;

interface TableFacts {
  readonly owner: string;
  /** Whether any table of its schema is published for logical replication. */
  readonly published: boolean;
}

export interface Addition {
  /** Only a role that owns this table makes the addition. */
  readonly table: string;
  /** An SQL condition on that table's row of `pg_class`. */
  readonly isNeeded: string;
  readonly script: (facts: TableFacts) => string;
}

export async function completeSchema(database: Database): Promise<void> {
  for (const addition of [replicaIdentity, notesTable, stampsTable, stampsWithoutKey])
    await addToSchema(database, addition(database.tables));
  const { consumer_stamps } = database.tables;
  const text = `SELECT FROM pg_catalog.pg_class WHERE oid = to_regclass($1) AND ${HAS_STAMPS_KEY}`;
  if ((await database.read((session) => session.rows(text, [consumer_stamps]))).length === 0) return;
  warn(
    'MILLRACE_SCHEMA_UNREPAIRED',
    'a foreign key keeps dumps of release 0.4.0 from being restored over this schema, and could not be dropped: ' +
      `as the tables' owner, run ALTER TABLE ${consumer_stamps} DROP CONSTRAINT ${STAMPS_KEY}`,
  );
}

/** Waits neither for long transactions nor for a standby. What fails is left to the next call. */
export async function addToSchema(database: Database, { table, isNeeded, script }: Addition): Promise<void> {
  const text = `SELECT relowner::regrole::text AS owner, EXISTS (SELECT FROM pg_catalog.pg_publication_tables
      WHERE schemaname = (SELECT nspname FROM pg_catalog.pg_namespace WHERE oid = relnamespace)) AS published
    FROM pg_catalog.pg_class WHERE oid = to_regclass($1) AND ${isNeeded}
    AND pg_has_role(relowner, 'USAGE') AND current_setting('transaction_read_only') = 'off'`;
  try {
    await database.read(async (session) => {
      const [facts] = await session.rows<TableFacts>(text, [table]);
      if (facts === undefined) return;
      await session.script(`SET LOCAL lock_timeout = 100; SET LOCAL synchronous_commit = local; ${script(facts)}`);
    });
  } catch (error) {
    if (!isMillraceError(error)) throw error;
  }
}

/** For `isNeeded`: the schema has nothing of that name, and the role may create it. */
export function lacks(name: string): string {
  return `to_regclass(relnamespace::regnamespace || '.${name}') IS NULL
    AND has_schema_privilege(relnamespace, 'CREATE')`;
}

/** The table `store` has no key, so PostgreSQL would refuse to update it once it is published. */
function replicaIdentity({ store }: Tables): Addition {
  return {
    table: store,
    isNeeded: `relreplident = 'd'
      AND NOT EXISTS (SELECT FROM pg_catalog.pg_index WHERE indrelid = pg_class.oid AND indisprimary)`,
    script: () => `ALTER TABLE ${store} REPLICA IDENTITY FULL`,
  };
}

/**
 * Grants on all tables leave sequences out, so this one is public: whoever may write or dump the tables needs it. Their
 * owner gets this table even if an administrator adds it, or it could neither grant on all tables nor restore its dump.
 */
function notesTable({ changes, changes_place_seq, clock }: Tables): Addition {
  // An identity's sequence would be unlogged too, and a promoted standby can find such a sequence unreadable.
  const script: Addition['script'] = ({ owner }) => `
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
    ALTER TABLE ${changes} OWNER TO ${owner};
    GRANT SELECT, USAGE ON ${changes_place_seq} TO PUBLIC;
    ${grantLike(clock, changes)}`;
  return { table: clock, isNeeded: lacks('changes'), script };
}

/** A publication may take in a new table by itself, which would stop its subscribers. It leaves out an unlogged one. */
function stampsTable({ consumer_stamps, streams }: Tables): Addition {
  const script: Addition['script'] = ({ owner, published }) => `
    CREATE ${published ? 'UNLOGGED' : ''} TABLE ${consumer_stamps} (
      stream_id bigint NOT NULL,
      reference text COLLATE "C" NOT NULL,
      called_at float8 NOT NULL,
      writer bigint NOT NULL,
      refused_ids bigint[],
      PRIMARY KEY (stream_id, reference)
    ) WITH (fillfactor = 70);
    ALTER TABLE ${consumer_stamps} OWNER TO ${owner};
    ${grantLike(streams, consumer_stamps)}`;
  return { table: streams, isNeeded: lacks('consumer_stamps'), script };
}

/** Release 0.5.0 creates the table with a foreign key. Dropping it locks both tables, here in the order of writers. */
function stampsWithoutKey({ consumer_stamps, streams }: Tables): Addition {
  return {
    table: consumer_stamps,
    isNeeded: HAS_STAMPS_KEY,
    script: () => `LOCK TABLE ${streams}; ALTER TABLE ${consumer_stamps} DROP CONSTRAINT IF EXISTS ${STAMPS_KEY}`,
  };
}
