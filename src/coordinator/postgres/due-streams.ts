/** The streams that retention may shorten, so that timers send no query for a stream of which nothing is to go. */
import { timeOf } from './change.ts';
import type { Database } from './database.ts';

const MAX_AGE = `(config #>> '{retention,maxAge}')::bigint`;
const MAX_BYTES = `(config #>> '{retention,maxBytes}')::bigint`;

/** Which run decides, the oldest of those that are `candidates`, and what makes its stream due. */
const RULES = {
  runs: {
    candidates: 'end_offset > run.first_offset',
    isDue: `oldest.records = 0 OR stream.user_bytes - oldest.user_bytes >= ${MAX_BYTES}
      OR last_timestamp < now - ${MAX_AGE}`,
  },
  // A run that is stamped in the future does not hold up those behind it.
  records: { candidates: 'run.records > 0 AND first_timestamp <= now', isDue: `first_timestamp < now - ${MAX_AGE}` },
};

/** By ascending id. */
export async function dueStreams(database: Database, unit: 'runs' | 'records'): Promise<number[]> {
  const { streams, runs } = database.tables;
  const { candidates, isDue } = RULES[unit];
  const text = `
    WITH moment AS MATERIALIZED (SELECT ${timeOf(database.tables)} AS now)
    SELECT stream_id FROM ${streams} AS stream CROSS JOIN moment CROSS JOIN LATERAL (
      SELECT run.records, run.user_bytes, first_timestamp, last_timestamp FROM ${runs} AS run
      WHERE run.stream_id = stream.stream_id AND end_offset > stream.first_offset AND ${candidates}
      ORDER BY end_offset, position LIMIT 1
    ) AS oldest
    WHERE config ->> 'retention' <> '{}' AND (${isDue}) ORDER BY stream_id`;
  return database.read((session) => session.list(text, [], (row: { stream_id: number }) => row.stream_id));
}
