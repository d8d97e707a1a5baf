/**
 * Finds the streams that `retention.deleteWhenEmpty` ends, by an index of the empty ones. The index rests on `config`
 * alone: one that named `records` would make every commit write to all indexes of the table.
 */
import { isMillraceError } from '../../errors/millrace-error.ts';
import { timeOf } from './change.ts';
import type { Database } from './database.ts';

const IS_EMPTIED = `config ? 'deleteAfter'`;
const DELETE_AFTER = `(config ->> 'deleteAfter')::bigint`;
const LACKS_INDEX = `SELECT FROM pg_catalog.pg_class
  WHERE oid = to_regclass($1) AND to_regclass(relnamespace::regnamespace || '.streams_emptied') IS NULL
    AND pg_has_role(relowner, 'USAGE') AND has_schema_privilege(relnamespace, 'CREATE')`;

/** By ascending id. */
export async function emptiedStreams(database: Database): Promise<number[]> {
  const text = `SELECT stream_id FROM ${database.tables.streams}
    WHERE ${IS_EMPTIED} AND ${DELETE_AFTER} < (SELECT ${timeOf(database.tables)}) ORDER BY ${DELETE_AFTER}`;
  const due = await database.read((session) => session.list(text, [], (row: { stream_id: number }) => row.stream_id));
  return Array.from(Float64Array.from(due).sort());
}

/** This is no migration, because the query also works without the index. What fails is left to the next call. */
export async function ensureEmptiedIndex(database: Database): Promise<void> {
  const { streams } = database.tables;
  try {
    await database.read(async (session) => {
      if ((await session.rows(LACKS_INDEX, [streams])).length === 0) return;
      await session.script(`SET LOCAL lock_timeout = 100; SET LOCAL synchronous_commit = local;
        CREATE INDEX IF NOT EXISTS streams_emptied ON ${streams} ((${DELETE_AFTER})) WHERE ${IS_EMPTIED}`);
    });
  } catch (error) {
    if (!isMillraceError(error)) throw error;
  }
}
