/**
 * The table `store` has no key, so PostgreSQL would refuse to update it once it is published for logical replication.
 * This is no migration: it changes nothing for older processes, which would refuse a new version of the schema.
 */
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { Database } from './database.ts';

const NEEDED = `SELECT FROM pg_catalog.pg_class
  WHERE oid = to_regclass($1) AND relreplident = 'd' AND pg_has_role(relowner, 'USAGE')
    AND NOT EXISTS (SELECT FROM pg_catalog.pg_index WHERE indrelid = pg_class.oid AND indisprimary)
    AND current_setting('transaction_read_only') = 'off'`;

/** Waits neither for a dump's lock nor for a standby. What fails is left to the next open. */
export async function ensureReplicaIdentity(database: Database): Promise<void> {
  const { store } = database.tables;
  try {
    await database.read(async (session) => {
      if ((await session.rows(NEEDED, [store])).length === 0) return;
      await session.script(`SET LOCAL lock_timeout = 100; SET LOCAL synchronous_commit = local;
        ALTER TABLE ${store} REPLICA IDENTITY FULL`);
    });
  } catch (error) {
    if (!isMillraceError(error)) throw error;
  }
}
