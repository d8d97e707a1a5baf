/** What tells a schema from a copy of it. A standby has the same; a dump or a template database does not. */
import { required } from '../../base/assert.ts';
import type { Database } from './database.ts';

interface IdentityRow {
  readonly database: string;
  readonly table: string;
  readonly major: string;
  readonly may_ask: boolean | null;
}

const IDENTITY = `
  SELECT oid::text AS database, $1::text::regclass::oid::text AS table,
    (current_setting('server_version_num')::integer / 10000)::text AS major,
    has_function_privilege(to_regprocedure('pg_catalog.pg_control_system()'), 'EXECUTE') AS may_ask
  FROM pg_catalog.pg_database WHERE datname = current_database()`;
/** A statement of its own: the privilege is checked even for a branch that is not taken. */
const SYSTEM = 'SELECT system_identifier::text AS system FROM pg_catalog.pg_control_system()';

export function readIdentity(database: Database): Promise<Readonly<Record<string, string>>> {
  return database.read(async (session) => {
    const [found] = await session.rows<IdentityRow>(IDENTITY, [database.tables.store]);
    const { major, may_ask, ...oids } = required(found, 'the current database exists');
    const [row] = may_ask === true ? await session.rows<{ readonly system: string }>(SYSTEM) : [];
    // pg_upgrade to 15 or later keeps the oids but not the system identifier, so that counts within a major version.
    return row === undefined ? oids : { ...oids, [`system${major}`]: row.system };
  });
}
