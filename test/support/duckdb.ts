/** Real DuckDB, from where `scripts/install-services` puts it. */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';

const PACKAGE = '/usr/local/lib/millrace-duckdb/node_modules/@duckdb/node-api';
/** By default it downloads extensions. Those for JSON and Parquet are built in. */
const OFFLINE = { autoinstall_known_extensions: 'false', autoload_known_extensions: 'false' };

interface Connection {
  runAndReadAll(sql: string): Promise<{ getRowsJson(): unknown[][] }>;
  closeSync(): void;
}

interface Api {
  readonly DuckDBInstance: {
    create(path: string, settings: object): Promise<{ connect(): Promise<Connection>; closeSync(): void }>;
  };
}

export function whyNoDuckDb(): string | undefined {
  return existsSync(PACKAGE) ? undefined : 'DuckDB is not installed: run scripts/install-services';
}

export function duckDbVersion(): string {
  return (createRequire(import.meta.url)(`${PACKAGE}/package.json`) as { version: string }).version;
}

export interface DuckDb extends Disposable {
  /** The rows of the last statement. 64-bit integers are strings. */
  query(sql: string): Promise<unknown[][]>;
}

export async function connectDuckDb(database = ':memory:'): Promise<DuckDb> {
  const { DuckDBInstance } = createRequire(import.meta.url)(PACKAGE) as Api;
  const instance = await DuckDBInstance.create(database, OFFLINE);
  const connection = await instance.connect();
  return {
    query: async (sql) => (await connection.runAndReadAll(sql)).getRowsJson(),
    [Symbol.dispose]() {
      connection.closeSync();
      instance.closeSync();
    },
  };
}

/** The rows of a query of files in `dir`. */
export async function queryDuckDb(dir: string, sql: string, database?: string): Promise<unknown[][]> {
  using duckDb = await connectDuckDb(database);
  await duckDb.query(`SET file_search_path = '${dir}'; SET TimeZone = 'UTC'`);
  return await duckDb.query(sql);
}
