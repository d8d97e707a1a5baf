/** SQLite behind a service: the writes of one turn of the event loop share a transaction. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { headersOf } from '../messages.ts';
import type { ServiceStore } from './service.ts';

/** What is used of a database of better-sqlite3. */
export interface Database {
  pragma(text: string): unknown;
  exec(text: string): void;
  prepare(text: string): Statement;
  transaction<Arguments extends unknown[]>(work: (...given: Arguments) => void): (...given: Arguments) => void;
  close(): void;
}

export interface Statement {
  pluck(): { get(...values: unknown[]): string | undefined; all(...values: unknown[]): string[] };
  run(...values: unknown[]): unknown;
  get(...values: unknown[]): Row | undefined;
  iterate(...values: unknown[]): Iterable<Row>;
}

interface Row {
  readonly sequence: number | null;
  readonly value: Buffer;
}

/** `database` has the table for many streams, whose unique index makes every append conditional. */
export function sqliteService(database: Database): ServiceStore<number> {
  database.exec(`ALTER TABLE records ADD key TEXT; ALTER TABLE records ADD headers TEXT;
    CREATE TABLE streams (id INTEGER PRIMARY KEY, last_id INTEGER)`);
  const [begin, commit] = [database.prepare('BEGIN'), database.prepare('COMMIT')];
  const create = database.prepare('INSERT INTO streams (id) VALUES (?)');
  const keepLastId = database.prepare('UPDATE streams SET last_id = ? WHERE id = ?');
  const insert = database.prepare('INSERT INTO records (stream, sequence, value) VALUES (?, ?, ?)');
  const send = database.prepare('INSERT INTO records (stream, sequence, value, key, headers) VALUES (?, ?, ?, ?, ?)');
  const every = database.prepare('SELECT value FROM records WHERE stream = ? ORDER BY sequence').pluck();
  const last = database.prepare('SELECT value FROM records WHERE stream = ? ORDER BY sequence DESC LIMIT 1').pluck();
  let committed: Promise<void> | undefined;
  const write = (statement: Statement, ...values: unknown[]): Promise<void> => {
    if (committed === undefined) {
      begin.run();
      committed = nextTurn().then(() => {
        committed = undefined;
        commit.run();
      });
    }
    statement.run(...values);
    return committed;
  };
  const append = (stream: number, sequence: number, value: string): Promise<void> =>
    write(insert, stream, sequence, value);
  return {
    create: (stream) => write(create, stream),
    find: (stream) => stream,
    append,
    appendIfNext: append,
    sender: (stream, publishes) => (sequence, message) => {
      const written = write(send, stream, sequence, message.value, message.key, JSON.stringify(headersOf(message)));
      return publishes ? write(keepLastId, sequence + 1, stream) : written;
    },
    read: (stream) => every.all(stream),
    last: (stream) => last.get(stream),
    flush: async () => database.pragma('wal_checkpoint'),
    close: async () => database.close(),
  };
}
