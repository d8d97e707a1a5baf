/** Node's own SQLite, with the tables and settings of better-sqlite3's adapter. */
import type { Peer } from '../peer.ts';
import { betterSqlite3, type Connection, openLog } from './better-sqlite3.ts';

export const nodeSqlite: Peer = {
  name: 'node:sqlite',
  packages: [],
  guarantee: betterSqlite3.guarantee,
  durable: true,
  groups: 1,
  reads: true,
  conditions: true,
  telemetry: 'node:sqlite',
  logs: 'node:sqlite',
  version: () => `SQLite ${process.versions['sqlite']!} of Node ${process.versions.node}`,
  open: async (options) => {
    const { DatabaseSync } = await import('node:sqlite');
    // Its rows have no types.
    return openLog((path) => new DatabaseSync(path) as unknown as Connection, options);
  },
};
