/**
 * Named streams in each engine. The adapters of the comparison number their streams and hold them all, and they load
 * modules of their own: this file must import nothing but types, see child.ts.
 */
import type * as Millrace from '../../../src/index.ts';
import type { Sqlite } from '../adapters/better-sqlite3.ts';

export interface Engine {
  readonly name: string;
  /** `none` is the baseline of memory.ts, and cannot be loaded. */
  readonly kind: 'millrace' | 'lmdb' | 'better-sqlite3' | 'none';
  /** The URL of a millrace bundle, or the package.json from which a peer's package is found. */
  readonly entry: string;
  readonly options?: object;
  readonly streamOptions?: object;
  /** `MILLRACE_MEMORY`, in place of the workload's. */
  readonly budget?: string;
}

export interface NamedStreams {
  /** Durably appends one record to each stream. Resolves with the streams' handles, if the engine has any. */
  append(names: readonly string[], value: Buffer): Promise<unknown>;
  first(name: string): Promise<Uint8Array | null | undefined>;
  /** Finishes the work that the engine would do later. */
  flush?(): Promise<unknown>;
  close(): Promise<void>;
}

type LmdbKey = [stream: string, sequence: number];

/** What is used of the package. */
interface Lmdb {
  readonly open: (options: { path: string; encoding: 'binary'; separateFlushed: boolean }) => {
    put(key: LmdbKey, value: Buffer): { readonly flushed: PromiseLike<unknown> };
    getBinary(key: LmdbKey): Buffer | undefined;
    getKeys(range: { start: LmdbKey; end: LmdbKey; reverse: boolean; limit: number }): Iterable<LmdbKey>;
    close(): Promise<void>;
  };
}

const TABLE = `CREATE TABLE IF NOT EXISTS records
  (stream TEXT, sequence INTEGER, value BLOB NOT NULL, PRIMARY KEY (stream, sequence)) WITHOUT ROWID`;
const INSERT = `INSERT INTO records
  SELECT @name, coalesce(max(sequence) + 1, 0), @value FROM records WHERE stream = @name`;

/** Loads the engine's code, and returns the function that opens a directory. */
export async function load({
  kind,
  entry,
  options,
  streamOptions,
}: Engine): Promise<(dir: string) => Promise<NamedStreams>> {
  if (kind === 'millrace') {
    const { open } = (await import(entry)) as typeof Millrace;
    return async (dir) => inMillrace(await open({ dir, ...options }), streamOptions);
  }
  const loaded: unknown = (await import('node:module')).createRequire(entry)(kind);
  return async (dir) => (kind === 'lmdb' ? inLmdb(loaded as Lmdb, dir) : inSqlite(loaded as Sqlite, dir));
}

function inMillrace(store: Millrace.Store, streamOptions: object | undefined): NamedStreams {
  const append = async (name: string, value: Buffer): Promise<Millrace.Stream> => {
    const stream = await store.stream(name, streamOptions);
    await stream.append(value);
    return stream;
  };
  return {
    append: (names, value) => Promise.all(names.map((name) => append(name, value))),
    first: async (name) => (await (await store.stream(name)).get(0))?.value,
    flush: () => store.flush(),
    close: () => store.close(),
  };
}

function inLmdb({ open }: Lmdb, dir: string): NamedStreams {
  const database = open({ path: `${dir}/log.mdb`, encoding: 'binary', separateFlushed: true });
  return {
    append: async (names, value) => {
      let last: PromiseLike<unknown> | undefined;
      for (const name of names) {
        const [newest] = database.getKeys({ start: [name, Infinity], end: [name, -1], reverse: true, limit: 1 });
        last = database.put([name, (newest?.[1] ?? -1) + 1], value).flushed;
      }
      // Transactions are flushed in order.
      await last;
    },
    first: async (name) => database.getBinary([name, 0]),
    close: () => database.close(),
  };
}

function inSqlite(Database: Sqlite, dir: string): NamedStreams {
  const database = new Database(`${dir}/log.sqlite`);
  database.pragma('journal_mode = WAL');
  database.pragma('synchronous = FULL');
  database.exec(TABLE);
  const insert = database.prepare(INSERT);
  const first = database.prepare('SELECT value FROM records WHERE stream = ? AND sequence = 0');
  const insertAll = database.transaction((names: readonly string[], value: Buffer) => {
    for (const name of names) insert.run({ name, value });
  });
  return {
    append: async (names, value) => {
      insertAll(names, value);
    },
    first: async (name) => first.get(name)?.value,
    close: async () => {
      database.close();
    },
  };
}
