/** Questions about objects and jobs, and the totals of the store. */
import { mapped } from '../../base/slices.ts';
import { INDEX_NAME_PREFIX } from '../../record/feed-definition.ts';
import type {
  CoordinatorStats,
  CutRun,
  FoundRun,
  KeyClass,
  ObjectDescription,
  ObjectFilter,
  ObjectState,
} from '../../coordinator/coordinator.ts';
import {
  type Deletable,
  type GarbagePart,
  type GarbageSurvey,
  summed,
  surveyOf,
} from '../../coordinator/garbage-survey.ts';
import type { CutStamp, StreamRange } from '../../coordinator/job.ts';
import { describeDeadline, DEADLINE_FLAG_BASE, DEADLINE_FLAGS_FROM } from '../../coordinator/object-deadline.ts';
import { BLOCK, blockOf, firstIdOf } from './change-notes.ts';
import { timeOf } from './keep-time.ts';
import type { Database } from './database.ts';
import { ALL_STREAMS, FAR } from './loader.ts';
import { numbersOf } from './object-changes.ts';
import { type BlockRow, Poll, type Within } from './polls.ts';
import type { JobInputRecord, ObjectRecord } from './records.ts';
import { toFoundRun, type KeyedRun } from './stream-queries.ts';
import { CONSUMER_NAME_PREFIX } from '../../record/consumer-state.ts';
import { BLOOMS_FLAG } from '../../record/generation.ts';

const CUT_BLOCK_STREAMS = 1024;
const IS_CUT = `(stream.first_offset > 0 OR stream.epoch > 0) AND run.records > 0
  AND (run.first_offset < stream.first_offset OR end_offset < run.next_offset)`;

type DescribedObject = ObjectRecord & { readonly job_id?: number | null };

export async function listObjects(database: Database, filter: ObjectFilter): Promise<ObjectDescription[]> {
  const { objects, job_inputs } = database.tables;
  const text = `
    SELECT object.*, job_id FROM ${objects} AS object LEFT JOIN ${job_inputs} ON object_number = number
    WHERE state = $1 AND generation % ${BLOOMS_FLAG} <= $2::bigint AND bytes <= $3 AND committed_at <= $4 AND key > $5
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
      if (!isPolled) return list();
      const poll = await Poll.begin(session, database);
      // Callers may change what they get.
      return state === 'committed'
        ? listCommitted(poll)
        : (await poll.list('garbage', list)).map((object) => ({ ...object }));
    },
    // A writer deletes some garbage before its grace has passed.
    (found) => (database.isWriter && state === 'deleting' ? found.map(({ key }) => garbageFact(key)) : []),
  );
}

/** Leases are read apart, since no note tells of them. */
async function listCommitted(poll: Poll): Promise<ObjectDescription[]> {
  const { session, tables } = poll;
  const rows = await poll.blocks('committed', ['objects'], (within) => {
    const text = `SELECT * FROM ${tables.objects} WHERE state = 'committed' AND ${within('number')} ORDER BY number`;
    return session.list(text, [], (row: ObjectRecord) => ({
      block: blockOf(row.number),
      number: row.number,
      object: describeObject(row),
    }));
  });
  const leaseOf = (input: JobInputRecord): [number, number] => [input.object_number, input.job_id];
  const read = (): Promise<[number, number][]> => session.list(`SELECT * FROM ${tables.job_inputs}`, [], leaseOf);
  const leases = new Map(poll.moment.jobs === 0 ? [] : await poll.list('claims', read));
  return session.inSlices(mapped(rows, 1, ({ number, object }) => ({ ...object, jobId: leases.get(number) })));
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

export async function cutStamps(database: Database): Promise<CutStamp[]> {
  const { streams, runs } = database.tables;
  const text = (within: Within): string => `
    SELECT stream_id / ${BLOCK} AS block,
      sum(hashtextextended((object_number, byte_offset, stream.first_offset, end_offset)::text, 0))::text AS hash
    FROM ${streams} AS stream JOIN ${runs} AS run USING (stream_id)
    WHERE ${IS_CUT} AND ${within('stream.stream_id')} GROUP BY 1`;
  const rows = await database.poll((poll) =>
    poll.blocks('cuts', ['streams'], (within) =>
      poll.session.list(text(within), [], ({ block, hash }: BlockRow & { hash: string }) => ({
        block,
        hash: BigInt(hash),
      })),
    ),
  );
  const sums = new Map<number, bigint>();
  for (const { block, hash } of rows) {
    const from = firstIdOf(block, CUT_BLOCK_STREAMS);
    sums.set(from, (sums.get(from) ?? 0n) + hash);
  }
  return [...sums].map(([from, sum]) => ({ from, to: from + CUT_BLOCK_STREAMS, stamp: String(sum) }));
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

/** The sum keeps the planner from walking the primary key, which would visit all that waits. */
export async function objectsToDelete(
  database: Database,
  limit: number,
  grace: number,
  { keptBelow, since }: Deletable = { keptBelow: 0, since: 0 },
): Promise<string[]> {
  const text = `
    SELECT key FROM ${database.tables.objects}
    WHERE state = 'deleting' AND state_at BETWEEN $3 AND (SELECT ${timeOf(database.tables)}) - $1::bigint
      AND number + 0 >= $4
    ORDER BY state_at, number LIMIT $2`;
  const values = [grace, Math.max(0, most(Math.ceil(limit))), most(since), most(keptBelow)];
  const rows = await database.readDurably(
    (session) => session.rows<{ key: string }>(text, values),
    (found) => found.map(({ key }) => garbageFact(key)),
  );
  return rows.map(({ key }) => key);
}

/** An owner reads only the rows that may shorten a grace. */
export function surveyGarbage(database: Database, abandonedAge: number, keptBelow: number): Promise<GarbageSurvey> {
  const isKept = `number < ${most(keptBelow)}`;
  const timeLeft = `rewrite_by - CASE WHEN rewrite_by > ${DEADLINE_FLAGS_FROM}
    THEN ${DEADLINE_FLAG_BASE} ELSE state_at END`;
  const text = (within: Within): string => `
    SELECT number / ${BLOCK} AS block, ${isKept} AS "isKept",
      CASE WHEN committed_at = 0 AND NOT ${isKept} THEN key END AS abandoned,
      sum(bytes)::bigint AS bytes, min(state_at) AS "stateAt",
      min(rewrite_by) FILTER (WHERE rewrite_by <= ${DEADLINE_FLAGS_FROM}) AS "rewriteBy",
      min(${timeLeft}) AS "timeLeft", (min(ARRAY[${timeLeft}, number]))[2] AS strictest
    FROM ${database.tables.objects} WHERE state = 'deleting' AND ${within('number')}
      ${keptBelow === 0 ? 'AND (committed_at = 0 OR rewrite_by IS NOT NULL)' : ''}
    GROUP BY 1, 2, 3`;
  return database.readDurably(
    async (session) => {
      const poll = await Poll.begin(session, database);
      const read = (within: Within): Promise<(BlockRow & GarbagePart)[]> =>
        session.list<BlockRow & GarbagePart>(text(within));
      const parts = await poll.sums(`garbage from ${keptBelow}`, ['objects'], read, summed);
      return surveyOf(parts.flat(), poll.moment.now, abandonedAge, keptBelow);
    },
    ({ abandoned }) => abandoned.map(garbageFact),
  );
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

type Totals = Record<'count' | 'bytes' | 'live_bytes' | 'runs', number>;

/** Of the objects of one block that are in one state. */
interface TotalsRow extends BlockRow, Totals {
  readonly state: ObjectState;
}

function totalsByState(rows: readonly TotalsRow[]): Partial<Record<ObjectState, Totals>> {
  const byState: Partial<Record<ObjectState, Totals>> = {};
  for (const row of rows) {
    const totals = (byState[row.state] ??= { count: 0, bytes: 0, live_bytes: 0, runs: 0 });
    totals.count += row.count;
    totals.bytes += row.bytes;
    totals.live_bytes += row.live_bytes;
    totals.runs += row.runs;
  }
  return byState;
}

export async function countAll(poll: Poll): Promise<CoordinatorStats> {
  const { session, tables } = poll;
  const read = (within: Within): Promise<TotalsRow[]> => {
    const text = `SELECT number / ${BLOCK} AS block, state, count(*), sum(bytes)::bigint AS bytes,
        sum(live_bytes)::bigint AS live_bytes, sum(live_runs)::bigint AS runs
      FROM ${tables.objects} WHERE ${within('number')} GROUP BY 1, 2`;
    return session.list<TotalsRow>(text);
  };
  const totals = await poll.sums('totals', ['objects'], read, totalsByState);
  const streams = await poll.blocks('count', ['created', 'settings'], (within) => {
    const text = `SELECT stream_id / ${BLOCK} AS block, count(*) FROM ${tables.streams}
      WHERE ${within('stream_id')} AND NOT starts_with(name, '${INDEX_NAME_PREFIX}')
        AND NOT starts_with(name, '${CONSUMER_NAME_PREFIX}') GROUP BY 1`;
    return session.list<BlockRow & { readonly count: number }>(text);
  });
  const sum = (state: ObjectState, column: keyof Totals = 'count'): number =>
    totals.reduce((total, byState) => total + (byState[state]?.[column] ?? 0), 0);
  return {
    streams: streams.reduce((total, { count }) => total + count, 0),
    runs: sum('committed', 'runs'),
    jobs: poll.moment.jobs,
    objects: { reserved: sum('reserved'), committed: sum('committed'), deleting: sum('deleting'), gone: sum('gone') },
    committedBytes: sum('committed', 'bytes'),
    liveBytes: sum('committed', 'live_bytes'),
    deletingBytes: sum('deleting', 'bytes'),
    now: poll.moment.now,
  };
}
