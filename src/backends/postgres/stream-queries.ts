/** Questions about streams and their runs: one statement each, so that an answer is of one moment. */
import { required } from '../../base/assert.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { LEASE_STREAM } from '../../record/lease-stream.ts';
import { type StreamDescription, withMetadata } from '../../record/stream-config.ts';
import type { FindLimits, FoundRun, FoundRuns, StreamSize, StreamTotals } from '../../coordinator/coordinator.ts';
import { BLOCK } from './change-notes.ts';
import type { Database } from './database.ts';
import { FAR } from './loader.ts';
import type { BlockRow, Within } from './polls.ts';
import { foundRunOf, isStorable, type RunRecord, type StreamRecord } from './records.ts';
import { endSighting, lastCommit, type LastCommitRow } from './sightings.ts';
import { settingsOf } from './stored-config.ts';

/** A run with the key of its object. */
export type KeyedRun = RunRecord & { readonly key: string };

/** One answer holds no more runs than this, whatever was asked for: the caller asks again behind the last one. */
export const RUNS_MAX = 10_000;

export type DescriptionRecord = Pick<StreamRecord, 'stream_id' | 'name' | 'config'>;

export function descriptionOf(row: DescriptionRecord): StreamDescription {
  return { streamId: row.stream_id, name: row.name, config: withMetadata(settingsOf(row.config), row.config.metadata) };
}

/** A run, or nulls, beside what is asked of its stream. */
interface FoundRow extends KeyedRun, LastCommitRow {
  readonly log_start: number;
  readonly watermark: number;
  readonly stream_epoch: number;
}

/**
 * Walks from run to run along the covering index and stops at the limits: the cost is the result's, however long the
 * stream is. Offsets that are covered end in ascending order, so that each step is one descent.
 */
export async function findRuns(
  database: Database,
  streamId: number,
  fromOffset: number,
  { maxRuns, maxBytes }: FindLimits,
): Promise<FoundRuns> {
  const { streams, runs, objects } = database.tables;
  const next = (condition: string): string => `
    SELECT run.* FROM ${runs} AS run
    WHERE run.stream_id = $1 AND ${condition} AND end_offset > run.first_offset ORDER BY end_offset, position LIMIT 1`;
  const text = `
    WITH RECURSIVE stream AS (SELECT first_offset, next_offset, epoch FROM ${streams} WHERE stream_id = $1),
    walk AS (
      SELECT found.*, found.byte_length AS bytes, 1 AS count FROM stream CROSS JOIN LATERAL (
        ${next('end_offset > greatest($2, stream.first_offset)')}
      ) AS found WHERE $3 > 0
      UNION ALL
      SELECT found.*, walk.bytes + found.byte_length, walk.count + 1 FROM walk CROSS JOIN LATERAL (
        ${next('end_offset > walk.end_offset')}
      ) AS found WHERE walk.count < $3 AND walk.bytes < $4
    )
    SELECT stream.first_offset AS log_start, stream.next_offset AS watermark, stream.epoch AS stream_epoch,
      walk.*, key, ${lastCommit(database.tables, '$1')}
    FROM stream LEFT JOIN walk ON true LEFT JOIN ${objects} ON number = walk.object_number ORDER BY walk.count`;
  const limits = [bounded(maxRuns, RUNS_MAX), bounded(maxBytes)];
  const rows = await database.read(
    (session) => session.rows<FoundRow>(text, [storableId(streamId), bounded(fromOffset), ...limits]),
    undefined,
    database.priorityOf(streamId),
  );
  return foundRunsOf(database, streamId, fromOffset, rows);
}

/** Descends the covering index from the end of the run that holds the offset before `beforeOffset`. */
export async function findRunsBefore(
  database: Database,
  streamId: number,
  beforeOffset: number,
  maxRuns: number,
): Promise<FoundRuns> {
  const { streams, runs, objects } = database.tables;
  const text = `
    SELECT stream.first_offset AS log_start, stream.next_offset AS watermark, stream.epoch AS stream_epoch,
      found.*, key, ${lastCommit(database.tables, '$1')}
    FROM ${streams} AS stream LEFT JOIN LATERAL (
      SELECT run.* FROM ${runs} AS run
      WHERE run.stream_id = $1 AND run.records > 0 AND end_offset > stream.first_offset AND stream.first_offset < $2
        AND end_offset <= coalesce((SELECT min(end_offset) FROM ${runs} WHERE stream_id = $1 AND end_offset >= $2), $2)
      ORDER BY end_offset DESC, position DESC LIMIT $3
    ) AS found ON true LEFT JOIN ${objects} ON number = found.object_number
    WHERE stream.stream_id = $1 ORDER BY found.end_offset DESC`;
  const values = [storableId(streamId), bounded(beforeOffset), bounded(maxRuns, RUNS_MAX)];
  const rows = await database.read((session) => session.rows<FoundRow>(text, values));
  return foundRunsOf(database, streamId, beforeOffset, rows);
}

function foundRunsOf(database: Database, streamId: number, offset: number, rows: readonly FoundRow[]): FoundRuns {
  const [head] = rows;
  if (head === undefined) throw notFound(database, streamId);
  // A stream without an answer is one row of nulls.
  const found = rows.filter((row) => (row.object_number as number | null) !== null);
  const { log_start: firstOffset, watermark: nextOffset, stream_epoch: epoch } = head;
  database.commitGuard.lag?.checkPosition(streamId, offset, nextOffset);
  database.commitGuard.note(endSighting(streamId, nextOffset, epoch, head));
  return { firstOffset, nextOffset, epoch, runs: found.map(toFoundRun) };
}

export async function findTrackingRuns(database: Database, streamId: number): Promise<FoundRun[]> {
  const { streams, runs, objects } = database.tables;
  const text = `
    SELECT run.*, key FROM ${streams} AS stream
    LEFT JOIN ${runs} AS run ON run.stream_id = stream.stream_id
      AND (tracking_snapshot OR run.tracking_bytes > 0)
      AND position >= coalesce(
        (SELECT max(position) FROM ${runs} WHERE stream_id = $1 AND tracking_snapshot),
        0
      )
    LEFT JOIN ${objects} ON number = object_number
    WHERE stream.stream_id = $1 ORDER BY position`;
  const rows = await database.read((session) => session.rows<KeyedRun>(text, [storableId(streamId)]));
  if (rows.length === 0) throw notFound(database, streamId);
  return rows.filter((row) => (row.object_number as number | null) !== null).map(toFoundRun);
}

/** In the order of offsets: timestamps need not ascend with them. */
export async function listOffsets(
  database: Database,
  streamId: number,
  timestamp: number,
): Promise<number | undefined> {
  const { streams, runs } = database.tables;
  const text = `
    SELECT (
      SELECT greatest(run.first_offset, stream.first_offset) FROM ${runs} AS run
      WHERE run.stream_id = $1 AND end_offset > stream.first_offset AND run.records > 0 AND last_timestamp >= $2
      ORDER BY end_offset, position LIMIT 1
    ) AS found FROM ${streams} AS stream WHERE stream_id = $1`;
  const least = Math.max(-FAR, Math.min(FAR, Math.ceil(timestamp)));
  const [row] = await database.read((session) => {
    return session.rows<{ found: number | null }>(text, [storableId(streamId), least]);
  });
  if (row === undefined) throw notFound(database, streamId);
  return row.found ?? undefined;
}

interface TotalsRow extends StreamRecord, LastCommitRow {
  readonly runs: number;
  readonly segments: number;
  readonly least_timestamp: number | null;
  readonly greatest_timestamp: number | null;
  readonly records_below: number | null;
}

/** Sums are kept with the stream; what has to be looked for is counted here. */
export async function streamTotals(database: Database, streamId: number): Promise<StreamTotals> {
  const { streams, runs } = database.tables;
  const text = `
    SELECT stream.*, seen.*, ${lastCommit(database.tables, '$1')}, (
      SELECT stream.first_offset - run.first_offset FROM ${runs} AS run
      WHERE run.stream_id = $1 AND end_offset > stream.first_offset AND run.first_offset < stream.first_offset
        AND run.records = run.next_offset - run.first_offset
      ORDER BY end_offset, position LIMIT 1
    ) AS records_below
    FROM ${streams} AS stream CROSS JOIN LATERAL (
      SELECT count(*) AS runs, count(DISTINCT object_number) AS segments,
        min(first_timestamp) FILTER (WHERE run.records > 0) AS least_timestamp,
        max(last_timestamp) FILTER (WHERE run.records > 0) AS greatest_timestamp
      FROM ${runs} AS run WHERE run.stream_id = $1 AND end_offset >= stream.first_offset
        AND NOT (end_offset <= stream.first_offset AND run.first_offset < stream.first_offset)
    ) AS seen WHERE stream_id = $1`;
  const [row] = await database.read((session) => session.rows<TotalsRow>(text, [storableId(streamId)]));
  if (row === undefined) throw notFound(database, streamId);
  database.commitGuard.note(endSighting(streamId, row.next_offset, row.epoch, row));
  return {
    firstOffset: row.first_offset,
    nextOffset: row.next_offset,
    epoch: row.epoch,
    records: row.records - (row.records_below ?? 0),
    userBytes: row.user_bytes,
    trackingBytes: row.tracking_bytes,
    storedBytes: row.stored_bytes,
    runs: row.runs,
    segments: row.segments,
    firstTimestamp: row.least_timestamp ?? undefined,
    lastTimestamp: row.greatest_timestamp ?? undefined,
    heldBytes: row.held_bytes,
  };
}

export function streamSizes(database: Database, streamIds: readonly number[]): Promise<StreamSize[]> {
  const text = `
    SELECT stream_id AS "streamId", first_offset AS "firstOffset", next_offset AS "nextOffset", epoch,
      user_bytes AS "userBytes", stored_bytes AS "storedBytes", held_bytes AS "heldBytes"
    FROM ${database.tables.streams} WHERE stream_id = ANY ($1::bigint[])`;
  return database.read((session) => session.rows<StreamSize>(text, [streamIds]));
}

export function toFoundRun(run: KeyedRun): FoundRun {
  return foundRunOf(run, required(run.key, 'a live run lies in an object'));
}

/** 0 is no stream's id. */
export function storableId(streamId: number): number {
  return Number.isSafeInteger(streamId) ? streamId : 0;
}

/** A limit or an offset as a column can hold it. */
export function bounded(value: number, most: number = FAR): number {
  return Math.max(0, Math.min(most, Math.floor(value)));
}

export function notFound({ commitGuard }: Database, streamId: number): MillraceError {
  commitGuard.lag?.checkAbsent(streamId);
  return new MillraceError('ERR_MILLRACE_STREAM_NOT_FOUND', `there is no stream with id ${streamId}`, {
    details: { streamId },
  });
}

interface BlockMaximum extends BlockRow {
  readonly bytes: number;
}

/** The streams with the most stored bytes. They lie in the blocks with the highest maxima, which a poll keeps. */
export function largestStreams(database: Database, count: number): Promise<number[]> {
  const { streams } = database.tables;
  const maxima = (within: Within): string => `SELECT stream_id / ${BLOCK} AS block, max(stored_bytes) AS bytes
    FROM ${streams} WHERE stored_bytes > 0 AND ${within('stream_id')} GROUP BY 1`;
  const largest = `SELECT stream_id AS id FROM unnest($1::bigint[]) AS first CROSS JOIN LATERAL (
      SELECT stream_id, stored_bytes FROM ${streams} WHERE stream_id >= first AND stream_id < first + ${BLOCK} OFFSET 0
    ) AS stream ORDER BY stored_bytes DESC, stream_id LIMIT $2`;
  return database.poll(async (poll) => {
    const blocks = await poll.blocks('largest', ['streams'], (within) =>
      poll.session.list<BlockMaximum>(maxima(within)),
    );
    const highest = blocks.toSorted((left, right) => right.bytes - left.bytes).slice(0, count);
    const firstIds = highest.map(({ block }) => block * BLOCK);
    return poll.session.list(largest, [firstIds, count], ({ id }: { readonly id: number }) => id);
  });
}

/**
 * The stream of a name. A writer keeps the id, which would go to another stream if a failover undid the creation. Only
 * an empty stream is in question: whoever appended to it had found it so.
 */
export async function findStream(database: Database, name: string): Promise<StreamDescription | undefined> {
  if (!isStorable(name)) return undefined;
  const text = `SELECT stream_id, name, config, next_offset FROM ${database.tables.streams} WHERE name = $1`;
  const [row] = await database.readDurably(
    (session) => session.rows<DescriptionRecord & Pick<StreamRecord, 'next_offset'>>(text, [name]),
    ([found]) => {
      if (found === undefined || !database.isWriter) return [];
      const creation = found.next_offset === 0 ? [streamFact(found.stream_id, name)] : [];
      return [...creation, ...database.doubtsAbout(found.stream_id)];
    },
  );
  database.commitGuard.lag?.checkName(name, row?.stream_id);
  if (row !== undefined) database.commitGuard.note({ streamId: row.stream_id, name });
  if (name === LEASE_STREAM) database.leaseStreamId = row?.stream_id;
  return row === undefined ? undefined : descriptionOf(row);
}

export function streamFact(streamId: number, name: string): string {
  return `stream ${streamId} ${name}`;
}
