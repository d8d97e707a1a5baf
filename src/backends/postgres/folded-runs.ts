/**
 * A merge usually replaces a stretch of adjacent runs of a stream by one. The server sums such a stretch up, and the
 * job is judged as if the stretch were a single run, so that its cost here follows its streams and not its runs.
 */
import { createHash } from 'node:crypto';
import { type Sliced, visit } from '../../base/slices.ts';
import type { CommitJob, JobRun } from '../../coordinator/job.ts';
import { parseObjectKey } from '../../coordinator/object-key.ts';
import { settleObject } from '../../coordinator/state/object-changes.ts';
import { rowsOf } from '../../coordinator/state/object-rows.ts';
import { RUN } from '../../coordinator/state/run-table.ts';
import type { State } from '../../coordinator/state/state.ts';
import { runKey } from './excerpt.ts';
import { ALL_STREAMS, type Loader, runsQuery } from './loader.ts';
import type { RunRecord } from './records.ts';
import type { Span } from './window-query.ts';

type Sums = Pick<
  RunRecord,
  'first_offset' | 'end_offset' | 'records' | 'user_bytes' | 'last_timestamp' | 'byte_length'
>;

/** The runs that a job's inputs hold of one stream. */
export interface Stretch extends Span, Sums {
  readonly count: number;
  /** Of the stream. */
  readonly epoch: number;
  /** Of their keys in order. Null unless they are adjacent, uncut, and hold records but no tracking. */
  readonly digest: string | null;
}

/** It needs no lock, and so keeps the time short for which a job pins its streams. */
export function stretchesOf({ session, tables }: Loader, inputs: readonly number[]): Promise<Stretch[]> {
  const { runs, streams } = tables;
  const between = `SELECT count(*) FROM ${runs}
    WHERE stream_id = stretch.stream_id AND position BETWEEN first AND last`;
  const text = `
    SELECT stream_id, first, last, count, first_offset, end_offset, records, user_bytes, last_timestamp, byte_length,
      (SELECT epoch FROM ${streams} WHERE stream_id = stretch.stream_id),
      CASE WHEN plain AND count = (${between}) THEN encode(sha256(convert_to(keys, 'SQL_ASCII')), 'hex') END AS digest
    FROM (
      SELECT stream_id, min(position) AS first, max(position) AS last, count(*), min(first_offset) AS first_offset,
        max(end_offset) AS end_offset, sum(records)::bigint AS records, sum(user_bytes)::bigint AS user_bytes,
        max(last_timestamp) AS last_timestamp, sum(byte_length)::bigint AS byte_length,
        every(records > 0 AND end_offset = next_offset AND tracking_bytes = 0 AND NOT tracking_snapshot) AS plain,
        string_agg(object_number || ':' || byte_offset, ',' ORDER BY position) AS keys
      FROM (${runsQuery(tables, ALL_STREAMS)}) AS run GROUP BY stream_id
    ) AS stretch ORDER BY stream_id`;
  return session.list<Stretch>(text, [inputs]);
}

/** Once the streams are pinned and the inputs locked: whether no run has died since, or been cut by a truncation. */
export function areCurrent(state: State, inputs: readonly number[], stretches: readonly Stretch[]): boolean {
  const live = inputs.reduce((sum, number) => sum + (state.objects.get(number)?.liveRuns ?? 0), 0);
  return (
    live === stretches.reduce((sum, { count }) => sum + count, 0) &&
    stretches.every(({ stream_id, epoch }) => state.streams.get(stream_id)?.epoch === epoch)
  );
}

/**
 * Loads the lists of a job that replaces its inputs whole. Returns the job as it is to be judged, after `forgetFolded`.
 * The list of a folded stream is one run, which stands for the stretch. Its neighbours do not matter, because the
 * output has the same ends, and a pinned stream holds no runs for their tracking.
 */
export async function loadFolded(
  loader: Loader,
  inputs: readonly number[],
  stretches: readonly Stretch[],
  commit: CommitJob,
): Promise<CommitJob> {
  const { session, tables, excerpt } = loader;
  const folded = await session.inSlices(standIns(excerpt.state, stretches, commit));
  await loader.loadLists(stretches.filter(({ stream_id }) => !folded.has(stream_id)));
  if (folded.size === 0) return commit;
  for (const streamId of folded.keys()) excerpt.addList(streamId);
  excerpt.addRuns([...folded.values()]);
  const hidden = stretches.reduce((sum, { stream_id, count }) => sum + (folded.has(stream_id) ? count - 1 : 0), 0);
  // The job's own writes have deleted the other runs of its inputs by then.
  const text = `DELETE FROM ${tables.runs} WHERE object_number = ANY ($1::bigint[])`;
  loader.alsoWrite = (): Promise<void> => session.change(hidden, text, [inputs]);
  const shortened = (run: JobRun): JobRun =>
    folded.has(run.streamId) && run.parents.length > 1 ? { ...run, parents: run.parents.slice(0, 1) } : run;
  return { ...commit, outputs: commit.outputs.map((output) => ({ ...output, runs: output.runs.map(shortened) })) };
}

/** By stream id, for each readable stretch that the stream's only output run names as its parents. */
function* standIns(state: State, stretches: readonly Stretch[], commit: CommitJob): Sliced<Map<number, RunRecord>> {
  const only = new Map<number, JobRun | undefined>();
  let unnamed = stretches.reduce((sum, { count }) => sum + count, 0);
  for (const { runs } of commit.outputs) {
    yield* visit(runs, 1, (run) => {
      only.set(run.streamId, only.has(run.streamId) ? undefined : run);
      unnamed -= run.parents.length;
    });
  }
  // Another output might name a run that is folded away, which would pass for one that has died.
  if (unnamed !== 0) return new Map();
  const numbers = new Map<string, number | undefined>();
  const numberOf = (key: string): number | undefined =>
    numbers.get(key) ?? numbers.set(key, parseObjectKey(key)?.number).get(key);
  const folded = new Map<number, RunRecord>();
  for (const stretch of stretches) {
    const { stream_id: streamId, first_offset: firstOffset, digest } = stretch;
    const run = only.get(streamId);
    if (digest === null || run?.firstOffset !== firstOffset || firstOffset < state.stream(streamId).firstOffset)
      continue;
    // The inputs get their deletion deadline from the time of each run.
    const { cleanup, deletionDeadline } = state.stream(streamId).config;
    if (cleanup === 'compact' && deletionDeadline !== undefined) continue;
    const keys = run.parents.map(({ objectKey, byteOffset }) => runKey(numberOf(objectKey) ?? 0, byteOffset));
    if (createHash('sha256').update(keys.join()).digest('hex') === digest)
      folded.set(streamId, standIn(stretch, keys[0] as string));
    yield 2 + keys.length / 8;
  }
  return folded;
}

/** It is deleted like the run whose key it has. Only what the totals of its stream count must be right. */
function standIn(stretch: Stretch, key: string): RunRecord {
  const [object_number = 0, byte_offset = 0] = key.split(':').map(Number);
  return {
    object_number,
    byte_offset,
    stream_id: stretch.stream_id,
    position: stretch.first,
    first_offset: stretch.first_offset,
    next_offset: stretch.end_offset,
    end_offset: stretch.end_offset,
    records: stretch.records,
    user_bytes: stretch.user_bytes,
    tracking_bytes: 0,
    first_timestamp: 0,
    last_timestamp: stretch.last_timestamp,
    epoch: 0,
    byte_length: stretch.byte_length,
    chunks: 1,
    tracking_snapshot: false,
  };
}

/** Makes the inputs of a job count the runs that stand in the excerpt, in place of those in the table. */
export function* forgetFolded(state: State, jobId: number): Sliced<void> {
  for (const number of state.jobs.get(jobId)?.inputs ?? []) {
    const object = state.objects.get(number);
    if (object?.state !== 'committed') continue;
    const rows = rowsOf(state, object);
    object.liveRuns = rows.length;
    object.liveBytes = rows.reduce((sum, row) => sum + state.runs.get(row, RUN.byteLength), 0);
    settleObject(state, object);
    yield 1 + rows.length / 4;
  }
}
