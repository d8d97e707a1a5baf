/** The logs in one table of `node:sqlite`. Each turn of the event loop is one transaction. */
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { DAY, groupCommits, type Layout, type LogEngine, type Query, rowsOf } from './engine.ts';

/** An index of the random request ids would make every commit write pages all over the file. */
const SCHEMA = `PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA secure_delete = ON;
  PRAGMA cache_size = -65536; PRAGMA wal_autocheckpoint = 10000;
  CREATE TABLE IF NOT EXISTS logs (time INTEGER, tenant TEXT, level INTEGER, userId TEXT, id TEXT, line TEXT);
  CREATE INDEX IF NOT EXISTS tenants ON logs (tenant, time);
  CREATE INDEX IF NOT EXISTS times ON logs (time);
  CREATE INDEX IF NOT EXISTS errors ON logs (time) WHERE level >= 50`;

export function openSqlite(dir: string, layout: Layout): LogEngine {
  const database = new DatabaseSync(join(dir, 'logs.sqlite'));
  database.exec(SCHEMA);
  const insert = database.prepare('INSERT INTO logs VALUES (?, ?, ?, ?, ?, ?)');
  const commit = groupCommits((rows) => {
    database.exec('BEGIN');
    for (const { time, tenant, level, userId, id, text } of rows) insert.run(time, tenant, level, userId, id, text);
    database.exec('COMMIT');
  });
  return {
    ingest: (body) => commit(rowsOf(body, layout)),
    async pack() {
      if (layout.field === undefined) database.prepare('DELETE FROM logs WHERE time < ?').run(layout.today - 30 * DAY);
      database.exec('PRAGMA wal_checkpoint(TRUNCATE)');
    },
    async find(query) {
      const [clauses, ...values] = selectionOf(query);
      const rows = database.prepare(`SELECT line FROM logs WHERE ${clauses}`).all(...values);
      return rows.map(({ line }) => line as string);
    },
    [Symbol.asyncDispose]: async () => database.close(),
  };
}

function selectionOf(query: Query): [clauses: string, ...values: (string | number)[]] {
  switch (query.kind) {
    case 'lookup':
      // The plus keeps SQLite from going through the index of times, which is slower than a scan.
      return ['id = ? ORDER BY +time DESC', query.value];
    case 'user':
      return ['tenant = ? AND userId = ? ORDER BY time', query.tenant, query.userId];
    case 'errors':
      return ['level >= 50 AND time >= ? ORDER BY time DESC LIMIT ?', query.since, query.limit];
    case 'word':
      return ['tenant = ? AND time >= ? AND instr(line, ?) ORDER BY time', query.tenant, query.since, query.word];
  }
}
