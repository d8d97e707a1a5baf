/**
 * The logs in a file of JSON lines for each day. When a day is over, DuckDB turns its file into Parquet that is sorted
 * by tenant, with columns for the fields that queries use. It reads both kinds.
 */
import { open, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { connectDuckDb } from '../../../test/support/duckdb.ts';
import { DAY, groupCommits, type Layout, type LogEngine, type Query, rowsOf } from './engine.ts';

/** It keeps the footers of the files, as millrace keeps those of its segments. */
const SETUP = 'SET threads = 2; SET parquet_metadata_cache = true';
const PARQUET = 'FORMAT parquet, COMPRESSION zstd, ROW_GROUP_SIZE 16384';

const quoted = (text: string): string => `'${text.replaceAll("'", "''")}'`;

export async function openFiles(dir: string, layout: Layout): Promise<LogEngine> {
  const duckDb = await connectDuckDb();
  await duckDb.query(SETUP);
  const idPath = (layout.field ?? 'reqId')
    .split('.')
    .map((name) => `/${name.replace(/~/g, '~0').replace(/\//g, '~1')}`);
  const columns = `TRY_CAST(json ->> 'time' AS BIGINT) AS time, json ->> 'tenant' AS tenant,
    TRY_CAST(json ->> 'level' AS INTEGER) AS level, json ->> 'userId' AS userId,
    json ->> ${quoted(idPath.join(''))} AS id, json::VARCHAR AS line`;

  /** A file is named after its day, which is 0 for today and negative before. */
  const dayOf = (time: number): number => Math.floor((time - layout.today) / DAY);
  const rowsIn = (file: string): string =>
    file.endsWith('.parquet')
      ? `SELECT * FROM read_parquet(${quoted(join(dir, file))})`
      : `SELECT ${columns} FROM read_ndjson_objects(${quoted(join(dir, file))}, ignore_errors = true)`;

  const commit = groupCommits(async (rows) => {
    for (const [day, group] of Map.groupBy(rows, ({ time }) => dayOf(time))) {
      await using file = await open(join(dir, `${day}.ndjson`), 'a');
      await file.appendFile(`${group.map(({ text }) => text).join('\n')}\n`);
      await file.datasync();
    }
  });

  return {
    ingest: (body) => commit(rowsOf(body, layout)),
    async pack() {
      for (const file of (await readdir(dir)).filter((name) => parseInt(name) < 0)) {
        const target = quoted(join(dir, `${parseInt(file)}.parquet`));
        await duckDb.query(`COPY (${rowsIn(file)} ORDER BY tenant, time) TO ${target} (${PARQUET})`);
        await rm(join(dir, file));
      }
    },
    async find(query) {
      const firstDay = 'since' in query ? dayOf(query.since) : -Infinity;
      const files = (await readdir(dir)).filter((name) => parseInt(name) >= firstDay);
      const rows = await duckDb.query(
        `SELECT line FROM (${files.map(rowsIn).join(' UNION ALL ')}) WHERE ${clausesOf(query)}`,
      );
      return rows.map(([line]) => line as string);
    },
    [Symbol.asyncDispose]: async () => duckDb[Symbol.dispose](),
  };
}

function clausesOf(query: Query): string {
  switch (query.kind) {
    case 'lookup':
      return `id = ${quoted(query.value)} ORDER BY time DESC`;
    case 'user':
      return `tenant = ${quoted(query.tenant)} AND userId = ${quoted(query.userId)} ORDER BY time`;
    case 'errors':
      return `level >= 50 AND time >= ${query.since} ORDER BY time DESC LIMIT ${query.limit}`;
    case 'word': {
      const { tenant, since, word } = query;
      return `tenant = ${quoted(tenant)} AND time >= ${since} AND contains(line, ${quoted(word)}) ORDER BY time`;
    }
  }
}
