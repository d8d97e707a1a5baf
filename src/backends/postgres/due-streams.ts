/** The streams that retention may shorten, so that timers send no query for a stream of which nothing is to go. */
import { EARLY_BEFORE } from '../../base/early-time.ts';
import type { OversizedStream } from '../../coordinator/coordinator.ts';
import { TRIM_ABOVE, ESTIMATE_MAX } from '../../coordinator/oversized.ts';
import { BLOCK, blockOf } from './change-notes.ts';
import type { Database } from './database.ts';
import { FAR } from './loader.ts';
import type { BlockRow, Within } from './polls.ts';
import { usesRetention } from './read-configs.ts';

const IS_EMPTIED = `config ? 'deleteAfter'`;
const DELETE_AFTER = `(config ->> 'deleteAfter')::bigint`;
const MAX_AGE = `(config #>> '{retention,maxAge}')::bigint`;
const MAX_BYTES = `(config #>> '{retention,maxBytes}')::bigint`;
const IS_COMPACTED = `config ->> 'cleanup' = 'compact'`;
const RUNS_MAX_BYTES = `CASE WHEN ${IS_COMPACTED} THEN NULL ELSE ${MAX_BYTES} END`;
const IS_READABLE = 'run.stream_id = stream.stream_id AND end_offset > stream.first_offset';

/**
 * Which run decides, the oldest of those that are `candidates`, and the time after which its stream is due. `$1` is
 * the present time.
 */
const RULES = {
  runs: {
    candidates: 'end_offset > run.first_offset',
    // The newest run goes by age only.
    dueAfter: (): string => `CASE
      WHEN oldest.end_offset < stream.next_offset
        AND coalesce(${RUNS_MAX_BYTES}, ${MAX_AGE}) IS NOT NULL
        AND (oldest.records = 0 OR stream.user_bytes - oldest.user_bytes >= ${RUNS_MAX_BYTES}) THEN 0
      WHEN oldest.records > 0 AND (first_timestamp >= ${EARLY_BEFORE} OR $1::bigint < ${EARLY_BEFORE})
        THEN last_timestamp + ${MAX_AGE} END`,
  },
  records: {
    candidates: 'run.records > 0',
    // A run that is stamped in the future does not hold up those behind it, which are looked at until its time comes.
    dueAfter: (runs: string): string => {
      const readable = `FROM ${runs} AS run WHERE ${IS_READABLE} AND run.records > 0`;
      return `CASE WHEN ${MAX_AGE} IS NULL OR first_timestamp <= $1 THEN first_timestamp + ${MAX_AGE} ELSE least(
        (SELECT min(first_timestamp) ${readable} AND first_timestamp > $1),
        (SELECT first_timestamp ${readable} AND first_timestamp <= $1
          ORDER BY end_offset, position LIMIT 1) + ${MAX_AGE}
      ) END`;
    },
  },
};

/** Unless a stream changes, `ids` are the due ones from the time `first` to the time `last`. */
interface DueBlock extends BlockRow {
  readonly ids: readonly number[] | null;
  readonly first: number;
  readonly last: number;
}

/** By ascending id. */
export function dueStreams(database: Database, unit: 'runs' | 'records'): Promise<number[]> {
  const { streams, runs } = database.tables;
  const { candidates, dueAfter } = RULES[unit];
  const text = (within: Within): string => `
    SELECT stream_id / ${BLOCK} AS block, json_agg(stream_id ORDER BY stream_id) FILTER (WHERE due_after < $1) AS ids,
      $1::bigint AS first, least(min(due_after) FILTER (WHERE due_after >= $1), ${FAR}) AS last
    FROM (
      SELECT stream_id, ${dueAfter(runs)} AS due_after FROM ${streams} AS stream CROSS JOIN LATERAL (
        SELECT run.records, run.user_bytes, end_offset, first_timestamp, last_timestamp FROM ${runs} AS run
        WHERE ${IS_READABLE} AND ${candidates} ORDER BY end_offset, position LIMIT 1
      ) AS oldest WHERE config ->> 'retention' <> '{}' AND ${within('stream_id')} OFFSET 0
    ) AS dated GROUP BY 1`;
  return database.poll(async (poll) => {
    if (!(await usesRetention(poll, 'maxAge', 'maxBytes'))) return [];
    const blocks = await poll.blocks(
      `due ${unit}`,
      ['streams'],
      (within) => poll.session.list<DueBlock>(text(within), [poll.moment.now]),
      ({ first, last }) => poll.moment.now < first || poll.moment.now > last,
    );
    return blocks.flatMap(({ ids }) => ids ?? []);
  });
}

/** By the rule of `isOversized`. No run is read for a stream that is near its limit. */
export async function oversizedStreams(database: Database): Promise<OversizedStream[]> {
  const { streams, runs, objects } = database.tables;
  const text = (within: Within): string => `
    SELECT stream_id AS "streamId", ${MAX_BYTES} AS "maxBytes", stream.user_bytes AS "userBytes",
      stream.first_offset AS "firstOffset", object.key AS "objectKey"
    FROM ${streams} AS stream CROSS JOIN LATERAL (
      SELECT object_number, run.user_bytes::float8 / run.records AS record_bytes, run.user_bytes *
        (greatest(0, stream.first_offset - run.first_offset)::float8 / (run.next_offset - run.first_offset)) AS trimmed
      FROM ${runs} AS run
      WHERE run.stream_id = stream.stream_id AND end_offset > stream.first_offset AND run.records > 0
      ORDER BY end_offset, position LIMIT 1
    ) AS oldest JOIN ${objects} AS object ON object.number = object_number
    WHERE config ->> 'retention' <> '{}' AND stream.user_bytes > ${TRIM_ABOVE} * ${MAX_BYTES}
      AND ${within('stream_id')}
      AND stream.user_bytes - least(trimmed, ${ESTIMATE_MAX} * ${MAX_BYTES}) - record_bytes
        > ${TRIM_ABOVE} * ${MAX_BYTES}
    ORDER BY stream_id`;
  return database.poll(async (poll) => {
    if (!(await usesRetention(poll, 'maxBytes'))) return [];
    const rows = await poll.blocks('oversized', ['streams'], (within) =>
      poll.session.list(text(within), [], (stream: OversizedStream) => ({ block: blockOf(stream.streamId), stream })),
    );
    return rows.map(({ stream }) => ({ ...stream }));
  });
}

/** Unless a stream changes, these are due from the time `first` to the time `last`. */
interface Due {
  readonly streamIds: readonly number[];
  readonly first: number;
  readonly last: number;
}

/**
 * Finds the streams that `retention.deleteWhenEmpty` ends, by an index of the empty ones. The index rests on `config`
 * alone: one that named `records` would make every commit write to all indexes of the table. By ascending id.
 */
export async function emptiedStreams(database: Database): Promise<number[]> {
  if (!(await database.poll((poll) => usesRetention(poll, 'deleteWhenEmpty')))) return [];
  const emptied = `FROM ${database.tables.streams} WHERE ${IS_EMPTIED} AND ${DELETE_AFTER}`;
  const { streamIds } = await database.poll((poll) =>
    poll.update<Due>('emptied', ['streams'], async (before, changed) => {
      const { now } = poll.moment;
      if (before !== undefined && changed?.size === 0 && before.first <= now && now <= before.last) return before;
      const text = `SELECT stream_id ${emptied} < (SELECT ${now}) ORDER BY ${DELETE_AFTER}`;
      const due = await poll.session.list(text, [], (row: { stream_id: number }) => row.stream_id);
      const [next] = await poll.session.rows<{ after: number }>(
        `SELECT least(min(${DELETE_AFTER}), ${FAR}) AS after ${emptied} >= ${now}`,
      );
      return { streamIds: Array.from(Float64Array.from(due).sort()), first: now, last: next?.after ?? FAR };
    }),
  );
  return [...streamIds];
}
