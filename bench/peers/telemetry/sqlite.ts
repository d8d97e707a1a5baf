/** The storage of `examples/telemetry` on `node:sqlite`. Each turn of the event loop is one transaction. */
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Engine, ServerJob } from './job.ts';

interface Filter {
  readonly since?: number;
  readonly until?: number;
  readonly where: Readonly<Record<string, string>>;
  readonly limit: number;
}

/** A device's readings lie together, and the primary key refuses those of a retry. */
const SCHEMA = `PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA cache_size = -32000;
  CREATE TABLE readings (device TEXT, time INTEGER, sequence INTEGER, line TEXT,
    PRIMARY KEY (device, time, sequence)) WITHOUT ROWID;
  CREATE TABLE minutes (device TEXT, time INTEGER, count INTEGER, sum REAL, PRIMARY KEY (device, time)) WITHOUT ROWID`;
const ROLLUP = `CREATE TRIGGER rollup AFTER INSERT ON readings BEGIN
  INSERT INTO minutes VALUES (new.device, new.time - new.time % 60000, 1, new.line ->> 'delay')
  ON CONFLICT DO UPDATE SET count = count + 1, sum = sum + excluded.sum; END`;
const IN_RANGE = 'WHERE device = ? AND time >= ? AND time < ?';

export function openSqlite({ dir, rollsUp }: ServerJob): Engine {
  const database = new DatabaseSync(join(dir, 'telemetry.sqlite'));
  database.exec(SCHEMA);
  if (rollsUp) database.exec(ROLLUP);
  const begin = database.prepare('BEGIN');
  const commit = database.prepare('COMMIT');
  const insert = database.prepare("INSERT INTO readings VALUES (?1, ?3 ->> 'time', ?2, ?3) ON CONFLICT DO NOTHING");
  const minutes = database.prepare(`SELECT time, count, sum FROM minutes ${IN_RANGE}`);
  let committed: Promise<void> | undefined;
  const telemetry = {
    async ingest(device: string, sequence: number, body: Buffer) {
      if (committed === undefined) {
        begin.run();
        committed = nextTurn().then(() => {
          committed = undefined;
          commit.run();
        });
      }
      const lines = body.toString().split('\n');
      let records = 0;
      for (const line of lines) records += Number(insert.run(device, sequence++, line).changes);
      await committed;
      return { records, duplicates: lines.length - records };
    },
    readings(device: string, { since = -Infinity, until = Infinity, where, limit }: Filter) {
      const fields = Object.entries(where);
      const conditions = ' AND line ->> ? = ?'.repeat(fields.length);
      const select = database.prepare(`SELECT line FROM readings ${IN_RANGE}${conditions} LIMIT ?`);
      return select.all(device, since, until, ...fields.flat(), limit).map(({ line }) => line);
    },
    minutes: (device: string, { since = -Infinity, until = Infinity }: Filter) => minutes.all(device, since, until),
    lag: () => 0,
  };
  return {
    telemetry,
    flush: () => database.exec('PRAGMA wal_checkpoint'),
    [Symbol.asyncDispose]: async () => database.close(),
  };
}
