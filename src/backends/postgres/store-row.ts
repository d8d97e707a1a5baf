/** What is said of the store as a whole. */
import { assert, required } from '../../base/assert.ts';
import type { Database } from './database.ts';

/** Made with the schema, and never changed. */
export async function readStoreId(database: Database): Promise<Uint8Array> {
  const text = `SELECT id FROM ${database.tables.store}`;
  const [row] = await database.read((session) => session.rows<{ readonly id: Uint8Array }>(text));
  return Uint8Array.from(required(row, 'a schema has an id').id);
}

export async function compactionPaused(database: Database): Promise<boolean> {
  const text = `SELECT compaction_paused FROM ${database.tables.store}`;
  const [row] = await database.read((session) => session.rows<{ readonly compaction_paused: boolean }>(text));
  return required(row, 'a schema has one row for its store').compaction_paused;
}

export function setCompactionPaused(database: Database, paused: boolean): Promise<void> {
  const text = `UPDATE ${database.tables.store} SET compaction_paused = $1`;
  return database.transaction(async (session) => {
    await session.rows(text, [paused]);
    return { answer: undefined, wrote: true };
  });
}

/** They are a row of `consumer_stamps` for stream 0. */
export function storedOptions(database: Database): Promise<string> {
  const { consumer_stamps } = database.tables;
  const mayRead = `SELECT FROM pg_catalog.pg_class
    WHERE oid = $1::text::regclass AND NOT (pg_is_in_recovery() AND relpersistence = 'u')`;
  const text = `SELECT reference FROM ${consumer_stamps} WHERE stream_id = 0 ORDER BY called_at DESC`;
  return database.read(async (session) => {
    // A standby cannot read an unlogged table.
    if ((await session.rows(mayRead, [consumer_stamps])).length === 0) return '';
    return (await session.rows<{ readonly reference: string }>(text))[0]?.reference ?? '';
  });
}

/** Waits neither for a standby nor for long transactions, because it is a part of opening. */
export async function storeOptions(database: Database, options: string): Promise<void> {
  assert(/^[\w=.+\n-]*$/.test(options), 'options are names and numbers');
  const { consumer_stamps, wall_clock } = database.tables;
  const script = `SET LOCAL lock_timeout = 1000; SET LOCAL synchronous_commit = local;
    DELETE FROM ${consumer_stamps} WHERE stream_id = 0;
    INSERT INTO ${consumer_stamps} VALUES (0, '${options}', ${wall_clock}(), 0) ON CONFLICT DO NOTHING`;
  await database.read((session) => session.script(script));
}
