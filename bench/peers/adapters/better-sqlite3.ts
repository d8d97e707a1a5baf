/** better-sqlite3: SQLite on the calling thread, a transaction for each group. */
import { join } from 'node:path';
import { headersOf, type Message, PUBLISHER, type Shape } from '../messages.ts';
import { loadPackage } from '../packages.ts';
import type { Peer, PeerLog, PeerOptions, PeerWriter } from '../peer.ts';
import { type Database, sqliteService } from '../services/sqlite.ts';

/** What is used of the package. */
export type Sqlite = new (path: string) => Database;
/** What `node:sqlite` has as well. */
export type Connection = Pick<Database, 'exec' | 'prepare' | 'close'>;

/** One stream is a table by itself; many share one, in the order of arrival, with an index. */
const SINGLE = 'CREATE TABLE IF NOT EXISTS records (sequence INTEGER PRIMARY KEY, value BLOB NOT NULL)';
const MANY = `CREATE TABLE IF NOT EXISTS records
  (id INTEGER PRIMARY KEY, stream INTEGER NOT NULL, sequence INTEGER NOT NULL, value BLOB NOT NULL,
  UNIQUE (stream, sequence))`;

export function openDatabase(dir: string, table: string = MANY): Database {
  return setUp(connect, dir, table);
}

function connect(path: string): Database {
  return new (loadPackage<Sqlite>('better-sqlite3'))(path);
}

function setUp<Open extends Connection>(connectTo: (path: string) => Open, dir: string, table: string): Open {
  const database = connectTo(join(dir, 'log.sqlite'));
  database.exec(`PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; ${table}`);
  return database;
}

export const betterSqlite3: Peer = {
  name: 'better-sqlite3',
  packages: ['better-sqlite3'],
  guarantee: 'on disk: journal_mode WAL, synchronous FULL, one transaction per group',
  durable: true,
  groups: 1,
  reads: true,
  // The writer numbers the records, and the unique index refuses a number that is taken.
  conditions: true,
  openText,
  openService: async (dir) => sqliteService(openDatabase(dir)),
  open: (options) => openLog(connect, options),
};

export async function openLog(
  connectTo: (path: string) => Connection,
  { dir, streams, acknowledged }: PeerOptions,
): Promise<PeerLog> {
  const database = setUp(connectTo, dir, streams === 1 ? SINGLE : MANY);
  const insert = database.prepare(
    streams === 1
      ? 'INSERT INTO records (sequence, value) VALUES (?, ?)'
      : 'INSERT INTO records (sequence, value, stream) VALUES (?, ?, ?)',
  );
  const newest = database.prepare('SELECT max(sequence) AS sequence, NULL AS value FROM records');
  const one = database.prepare('SELECT sequence, value FROM records WHERE sequence = ?');
  const every = database.prepare('SELECT sequence, value FROM records ORDER BY sequence');
  const ofStream = streams === 1 ? '? = 0' : 'stream = ?';
  const some = database.prepare(
    `SELECT value FROM records WHERE ${ofStream} AND sequence >= ? AND sequence < ? ORDER BY sequence`,
  );
  const countAll = (): number => (newest.get()?.sequence ?? -1) + 1;
  const next = new Array<number>(streams).fill(0);
  next[0] = countAll();
  const begin = database.prepare('BEGIN');
  const commit = database.prepare('COMMIT');
  return {
    append: (values, firstStream) => {
      begin.run();
      for (let index = 0; index < values.length; index += 1) {
        const stream = (firstStream + index) % streams;
        if (streams === 1) insert.run(next[0]!++, values[index]);
        else insert.run(next[stream]!++, values[index], stream);
      }
      commit.run();
      acknowledged(values.length);
    },
    count: async () => countAll(),
    get: (index) => one.get(index)?.value,
    scan: async (visit) => {
      for (const { value } of every.iterate()) visit(value);
    },
    range: (stream, from, to, visit) => {
      for (const { value } of some.iterate(stream, from, to)) visit(value);
    },
    compact: async () => database.exec('VACUUM'),
    close: async () => {
      database.close();
    },
  };
}

async function openText({ dir, streams, acknowledged }: PeerOptions, shape: Shape): Promise<PeerWriter<Message>> {
  const database = openDatabase(dir, streams === 1 ? SINGLE : MANY);
  const insert = messageInsert(database, streams, shape);
  database.exec('CREATE TABLE publishers (reference TEXT PRIMARY KEY, last_id INTEGER NOT NULL) WITHOUT ROWID');
  const keepLastId = database.prepare('INSERT OR REPLACE INTO publishers VALUES (?, ?)');
  const next = new Array<number>(streams).fill(0);
  const insertGroup = database.transaction((messages: readonly Message[], firstStream: number) => {
    for (let index = 0; index < messages.length; index += 1) {
      const stream = (firstStream + index) % streams;
      insert(next[stream]!++, messages[index]!, stream);
    }
    if (shape === 'publisher') keepLastId.run(PUBLISHER, next[0]);
  });
  return {
    append: (messages, firstStream) => {
      insertGroup(messages, firstStream);
      acknowledged(messages.length);
    },
    close: async () => {
      database.close();
    },
  };
}

/** Adds only the columns that the shape needs, without an index. Headers have any names, so they are JSON. */
function messageInsert(
  database: Database,
  streams: number,
  shape: Shape,
): (sequence: number, message: Message, stream: number) => unknown {
  if (shape === 'headers') {
    database.exec('ALTER TABLE records ADD key TEXT; ALTER TABLE records ADD headers TEXT');
    const insert = database.prepare('INSERT INTO records VALUES (?, ?, ?, ?)');
    return (sequence, message) => insert.run(sequence, message.value, message.key, JSON.stringify(headersOf(message)));
  }
  if (shape === 'key') {
    database.exec('ALTER TABLE records ADD key TEXT');
    const insert = database.prepare('INSERT INTO records VALUES (?, ?, ?)');
    return (sequence, { value, key }) => insert.run(sequence, value, key);
  }
  if (streams === 1) {
    const insert = database.prepare('INSERT INTO records VALUES (?, ?)');
    return (sequence, { value }) => insert.run(sequence, value);
  }
  const insert = database.prepare('INSERT INTO records (sequence, value, stream) VALUES (?, ?, ?)');
  return (sequence, { value }, stream) => insert.run(sequence, value, stream);
}
