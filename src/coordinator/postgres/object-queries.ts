/** Questions about objects and jobs, and the totals of the store. */
import { INDEX_NAME_PREFIX } from '../../record/feed-definition.ts';
import type { CutStamp } from '../complete/change-queries.ts';
import type {
  CoordinatorStats,
  CoordinatorTimes,
  CutRun,
  FoundRun,
  KeyClass,
  ObjectDescription,
  ObjectFilter,
  ObjectState,
} from '../coordinator.ts';
import type { JobDescription, StreamRange } from '../job.ts';
import { describeDeadline } from '../object-deadline.ts';
import { timeOf } from './change.ts';
import type { Database } from './database.ts';
import { ALL_STREAMS, FAR } from './loader.ts';
import { numbersOf } from './object-changes.ts';
import { Poll } from './polls.ts';
import type { JobRecord, ObjectRecord } from './records.ts';
import { toFoundRun, type KeyedRun } from './stream-queries.ts';

const CUT_BLOCK_STREAMS = 1024;
const IS_CUT = `(stream.first_offset > 0 OR stream.epoch > 0) AND run.records > 0
  AND (run.first_offset < stream.first_offset OR end_offset < run.next_offset)`;

type DescribedObject = ObjectRecord & { readonly job_id: number | null };

export async function listObjects(database: Database, filter: ObjectFilter): Promise<ObjectDescription[]> {
  const { objects, job_inputs } = database.tables;
  const text = `
    SELECT object.*, job_id FROM ${objects} AS object LEFT JOIN ${job_inputs} ON object_number = number
    WHERE state = $1 AND generation <= $2::bigint AND bytes <= $3 AND committed_at <= $4 AND key > $5
      ${filter.unclaimed === true ? 'AND job_id IS NULL' : ''}
    ORDER BY number LIMIT $6`;
  const { state = 'committed', maxGeneration = FAR, maxBytes = FAR, committedBefore = FAR, after = '' } = filter;
  const values = [state, most(maxGeneration), most(maxBytes), most(committedBefore)];
  // No key has the character that PostgreSQL cannot store: what comes behind it decides nothing.
  const [start = ''] = after.split('\0');
  const limit = Math.max(0, most(Math.ceil(filter.limit ?? FAR)));
  return database.readDurably(
    async (session) => {
      const list = (): Promise<ObjectDescription[]> => session.list(text, [...values, start, limit], describeObject);
      const isPolled = Object.keys(filter).join() === 'state' && (state === 'committed' || state === 'deleting');
      return isPolled ? (await Poll.begin(session, database)).list(`${state} objects`, 'all', list) : list();
    },
    // A writer deletes some garbage before its grace has passed.
    (found) => (database.isWriter && state === 'deleting' ? found.map(({ key }) => garbageFact(key)) : []),
  );
}

/** Deleting an object cannot be undone, as a failover undoes the commit that made it garbage. */
function garbageFact(key: string): string {
  return `garbage ${key}`;
}

function describeObject(record: DescribedObject): ObjectDescription {
  return {
    key: record.key,
    state: record.state,
    stateAt: record.state_at,
    committedAt: record.committed_at,
    bytes: record.bytes,
    checksum: record.checksum,
    generation: record.generation,
    liveBytes: record.live_bytes,
    liveRuns: record.live_runs,
    liveTrackingBytes: record.live_tracking_bytes,
    firstTimestamp: record.first_timestamp,
    lastTimestamp: record.last_timestamp,
    ...describeDeadline(record.rewrite_by ?? undefined),
    jobId: record.job_id ?? undefined,
  };
}

/** An inclusive bound as a column can hold it. */
function most(value: number): number {
  return Math.max(-FAR, Math.min(FAR, Math.floor(value)));
}

export async function runsOfObject(
  database: Database,
  key: string,
  fromByte: number = 0,
  maxRuns: number | null = null,
): Promise<FoundRun[]> {
  const { runs, objects } = database.tables;
  const text = `
    SELECT run.*, key FROM ${objects} JOIN ${runs} AS run ON object_number = number
    WHERE number = $1 AND key = $2 AND byte_offset >= $3 ORDER BY byte_offset LIMIT $4`;
  const numbers = numbersOf([key]);
  if (numbers.length === 0) return [];
  return database.read((session) => session.list(text, [numbers[0], key, fromByte, maxRuns], toFoundRun));
}

export function cutStamps(database: Database): Promise<CutStamp[]> {
  const { streams, runs } = database.tables;
  const first = `stream_id - stream_id % ${CUT_BLOCK_STREAMS}`;
  const text = `
    SELECT ${first} AS "from", ${first} + ${CUT_BLOCK_STREAMS} AS "to",
      sum(hashtextextended((object_number, byte_offset, stream.first_offset, end_offset)::text, 0))::text AS stamp
    FROM ${streams} AS stream JOIN ${runs} AS run USING (stream_id) WHERE ${IS_CUT} GROUP BY 1, 2`;
  return database.poll((poll) => poll.list('cuts', 'streams', () => poll.session.rows<CutStamp>(text)));
}

export function cutRuns(database: Database, { from, to }: StreamRange = ALL_STREAMS): Promise<CutRun[]> {
  const { streams, runs, objects } = database.tables;
  const text = `
    SELECT run.*, key, stream.first_offset AS log_start FROM ${streams} AS stream
    JOIN ${runs} AS run USING (stream_id) JOIN ${objects} ON number = object_number
    WHERE ${IS_CUT} AND stream.stream_id BETWEEN $1 AND $2 AND run.stream_id BETWEEN $1 AND $2`;
  const cutRunOf = (row: KeyedRun & { readonly log_start: number }): CutRun =>
    Object.assign(toFoundRun(row), { logStart: row.log_start });
  return database.read((session) => session.list(text, [from, to - 1], cutRunOf));
}

export async function listJobs(database: Database): Promise<JobDescription[]> {
  const { jobs, job_inputs, objects } = database.tables;
  const text = `
    SELECT job.*, to_json(ARRAY(
      SELECT key FROM ${job_inputs} AS input JOIN ${objects} ON number = object_number
      WHERE input.job_id = job.job_id ORDER BY ordinal
    )) AS keys FROM ${jobs} AS job ORDER BY job_id`;
  const rows = await database.read((session) => session.rows<JobRecord & { readonly keys: string[] }>(text));
  return rows.map((row) => ({
    jobId: row.job_id,
    kind: row.kind,
    worker: row.worker,
    claimedAt: row.claimed_at,
    leaseUntil: row.lease_until,
    inputKeys: row.keys,
  }));
}

export async function objectsToDelete(database: Database, limit: number, times: CoordinatorTimes): Promise<string[]> {
  const text = `
    SELECT key FROM ${database.tables.objects}
    WHERE state = 'deleting' AND state_at <= (SELECT ${timeOf(database.tables)}) - $1::bigint
    ORDER BY state_at, number LIMIT $2`;
  const values = [times.deleteGrace, Math.max(0, most(Math.ceil(limit)))];
  const rows = await database.readDurably(
    (session) => session.rows<{ key: string }>(text, values),
    (found) => found.map(({ key }) => garbageFact(key)),
  );
  return rows.map(({ key }) => key);
}

export function classifyKeys(database: Database, keys: readonly string[]): Promise<KeyClass[]> {
  const text = `SELECT key, state FROM ${database.tables.objects} WHERE number = ANY ($1::bigint[])`;
  return database.readDurably(
    async (session): Promise<KeyClass[]> => {
      const rows = await session.rows<{ key: string; state: ObjectState }>(text, [numbersOf(keys)]);
      const states = new Map(rows.map(({ key, state }) => [key, state]));
      return keys.map((key) => states.get(key) ?? 'unknown');
    },
    // A writer deletes these as orphans, and a lagging standby does not know the newest objects.
    (classes) => {
      const orphans = keys.filter((_, index) => classes[index] === 'unknown' || classes[index] === 'gone');
      return database.isWriter ? orphans.map(garbageFact) : [];
    },
  );
}

interface StatsRow {
  readonly runs: number;
  readonly jobs: number;
  /** By state: number of objects, their bytes and their live bytes. */
  readonly objects: Readonly<Partial<Record<ObjectState, readonly [number, number, number]>>> | null;
}

/** Where streams were only created, the older ones are not counted again. */
async function countStreams(poll: Poll): Promise<number> {
  const text = `SELECT count(*) FROM ${poll.tables.streams}
    WHERE stream_id >= $1 AND stream_id < $2 AND NOT starts_with(name, '${INDEX_NAME_PREFIX}')`;
  const below = poll.moment.nextStreamId;
  const counted = await poll.update(
    'count',
    'settings',
    async (known: { count: number; below: number } = { count: 0, below: 1 }) => {
      if (known.below >= below) return known;
      const [row] = await poll.session.rows<{ count: number }>(text, [known.below, below]);
      return { count: known.count + (row?.count ?? 0), below };
    },
  );
  return counted.count;
}

export async function countAll(poll: Poll): Promise<CoordinatorStats> {
  const { jobs, objects } = poll.tables;
  const text = `
    SELECT (SELECT count(*) FROM ${jobs}) AS jobs, coalesce(sum(runs), 0)::bigint AS runs,
      json_object_agg(state, counts) AS objects
    FROM (
      SELECT state, sum(live_runs) AS runs, json_build_array(count(*), sum(bytes), sum(live_bytes)) AS counts
      FROM ${objects} GROUP BY state
    ) AS by_state`;
  const [row] = await poll.list('totals', 'all', () => poll.session.rows<StatsRow>(text));
  const { runs: runCount = 0, jobs: jobCount = 0 } = row ?? {};
  const of = (state: ObjectState): readonly [number, number, number] => row?.objects?.[state] ?? [0, 0, 0];
  const [reserved] = of('reserved');
  const [committed, committedBytes, liveBytes] = of('committed');
  const [deleting, deletingBytes] = of('deleting');
  const [gone] = of('gone');
  return {
    streams: await countStreams(poll),
    runs: runCount,
    jobs: jobCount,
    objects: { reserved, committed, deleting, gone },
    committedBytes,
    liveBytes,
    deletingBytes,
    now: poll.moment.now,
  };
}
