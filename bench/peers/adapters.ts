/** Everything that is compared, in the order in which it runs. */
import { asyncAppendOnlyLog } from './adapters/async-append-only-log.ts';
import { betterSqlite3 } from './adapters/better-sqlite3.ts';
import { baseline } from './adapters/baseline.ts';
import { duckDb } from './adapters/duckdb.ts';
import { lmdb } from './adapters/lmdb.ts';
import { millrace, millraceIn, millraceMany } from './adapters/millrace.ts';
import { nodeSqlite } from './adapters/node-sqlite.ts';
import { noStorage } from './adapters/no-storage.ts';
import { redis } from './adapters/redis.ts';
import type { Peer } from './peer.ts';

/** `against` is the checkout of another millrace build, if there is one. */
export function allPeers(against: string | undefined): Peer[] {
  return [
    baseline,
    noStorage,
    millrace,
    ...(against === undefined ? [] : [millraceIn(against)]),
    millraceMany,
    lmdb,
    betterSqlite3,
    nodeSqlite,
    duckDb,
    asyncAppendOnlyLog,
    redis,
  ];
}
