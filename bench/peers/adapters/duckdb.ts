/** Files of JSON lines and Parquet, which DuckDB reads. They take part only in the workloads of logs. */
import { duckDbVersion, whyNoDuckDb } from '../../../test/support/duckdb.ts';
import type { Peer } from '../peer.ts';

export const duckDb: Peer = {
  name: 'DuckDB',
  packages: [],
  absence: whyNoDuckDb,
  version: () => `@duckdb/node-api ${duckDbVersion()}`,
  guarantee: 'on disk: the file of its day is synced',
  durable: true,
  groups: 1,
  reads: false,
  logs: 'DuckDB',
  open: () => Promise.reject(new Error('the files that DuckDB reads have no numbered records')),
};
