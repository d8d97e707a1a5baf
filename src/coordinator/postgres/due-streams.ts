/** The streams that retention may shorten, so that timers send no query for a stream of which nothing is to go. */
import type { OversizedStream } from '../coordinator.ts';
import { CUT_ABOVE, ESTIMATE_MAX } from '../oversized.ts';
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

/** By the rule of `isOversized`. No run is read for a stream that is near its limit. */
export async function oversizedStreams(database: Database): Promise<OversizedStream[]> {
  const { streams, runs, objects } = database.tables;
  const text = `
    SELECT stream_id AS "streamId", ${MAX_BYTES} AS "maxBytes", stream.user_bytes AS "userBytes",
      stream.first_offset AS "firstOffset", object.key AS "objectKey"
    FROM ${streams} AS stream CROSS JOIN LATERAL (
      SELECT object_number, run.user_bytes, run.user_bytes::float8 / run.records AS record_bytes, run.user_bytes *
        (greatest(0, stream.first_offset - run.first_offset)::float8 / (run.next_offset - run.first_offset)) AS trimmed
      FROM ${runs} AS run
      WHERE run.stream_id = stream.stream_id AND end_offset > stream.first_offset AND run.records > 0
      ORDER BY end_offset, position LIMIT 1
    ) AS oldest JOIN ${objects} AS object ON object.number = object_number
    WHERE config ->> 'retention' <> '{}' AND stream.user_bytes > ${CUT_ABOVE} * ${MAX_BYTES} AND generation > 0
      AND stream.user_bytes > oldest.user_bytes
      AND stream.user_bytes - least(trimmed, ${ESTIMATE_MAX} * ${MAX_BYTES}) - record_bytes
        > ${CUT_ABOVE} * ${MAX_BYTES}
    ORDER BY stream_id`;
  return database.read((session) => session.list(text, [], (row: OversizedStream) => ({ ...row })));
}
