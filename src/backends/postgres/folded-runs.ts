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
import type { Loader } from './loader.ts';
import type { RunRecord } from './records.ts';
import type { Tables } from './tables.ts';
import type { Span } from './window-query.ts';

type Sums = Pick<
  RunRecord,
  'first_offset' | 'end_offset' | 'records' | 'user_bytes' | 'last_timestamp' | 'byte_length'
>;

/** The runs that a job's inputs hold of one stream. */
interface Stretch extends Span, Sums {
  readonly count: number;
  /** Of their keys in order. Null unless they are adjacent, readable from end to end and without tracking. */
  readonly digest: string | null;
}

function stretchQuery({ runs, streams }: Tables): string {
  return `
    SELECT stream_id, first, last, count, first_offset, end_offset, records, user_bytes, last_timestamp, byte_length,
      CASE WHEN plain AND first_offset >= (SELECT first_offset FROM ${streams} WHERE stream_id = stretch.stream_id)
        AND count = (SELECT count(*) FROM ${runs} WHERE stream_id = stretch.stream_id AND position BETWEEN first AND last)
      THEN encode(sha256(convert_to(keys, 'SQL_ASCII')), 'hex') END AS digest
    FROM (
      SELECT stream_id, min(position) AS first, max(position) AS last, count(*), min(first_offset) AS first_offset,
        max(end_offset) AS end_offset, sum(records)::bigint AS records, sum(user_bytes)::bigint AS user_bytes,
        max(last_timestamp) AS last_timestamp, sum(byte_length)::bigint AS byte_length,
        every(records > 0 AND end_offset = next_offset AND tracking_bytes = 0 AND NOT tracking_snapshot) AS plain,
        string_agg(object_number || ':' || byte_offset, ',' ORDER BY position) AS keys
      FROM ${runs} WHERE object_number = ANY ($1::bigint[]) GROUP BY stream_id
    ) AS stretch ORDER BY stream_id`;
}

/**
 * Loads the lists of a job that replaces its inputs whole, which are locked. Returns the job as it is to be judged:
 * where a stretch is folded, its first run stands for it. `forgetFolded` must precede that.
 */
export async function loadFolded(loader: Loader, inputs: readonly number[], commit: CommitJob): Promise<CommitJob> {
  const { session, tables, excerpt } = loader;
  const stretches = await session.list(stretchQuery(tables), [inputs], (stretch: Stretch) => stretch);
  const numbers = new Map<string, number | undefined>();
  const numberOf = (key: string): number | undefined =>
    numbers.get(key) ?? numbers.set(key, parseObjectKey(key)?.number).get(key);
  const replacing = new Map<number, JobRun | undefined>();
  for (const { runs } of commit.outputs)
    await session.inSlices(
      visit(runs, 1, (run) => replacing.set(run.streamId, replacing.has(run.streamId) ? undefined : run)),
    );
  const folded = new Map<number, RunRecord>();
  let hidden = 0;
  const folding = visit(
    stretches,
    ({ count }) => 1 + count / 8,
    (stretch) => {
      const run = replacing.get(stretch.stream_id);
      if (run === undefined || stretch.digest === null || stretch.count === 1) return;
      const keys = run.parents.map(({ objectKey, byteOffset }) => `${numberOf(objectKey)}:${byteOffset}`);
      if (createHash('sha256').update(keys.join()).digest('hex') !== stretch.digest) return;
      folded.set(stretch.stream_id, standIn(stretch, keys[0] as string));
      hidden += stretch.count - 1;
    },
  );
  await session.inSlices(folding);
  await loader.loadLists(stretches.map((span) => ({ ...span, onlyFirst: folded.has(span.stream_id) })));
  if (hidden === 0) return commit;
  excerpt.addRuns([...folded.values()]);
  // The job's own writes have deleted the other runs of its inputs by then.
  const text = `DELETE FROM ${tables.runs} WHERE object_number = ANY ($1::bigint[])`;
  loader.alsoWrite = (): Promise<void> => session.change(hidden, text, [inputs]);
  const shortened = (run: JobRun): JobRun =>
    folded.has(run.streamId) ? { ...run, parents: run.parents.slice(0, 1) } : run;
  return { ...commit, outputs: commit.outputs.map((output) => ({ ...output, runs: output.runs.map(shortened) })) };
}

/** It is deleted like the run whose key it has. Only what the totals of its stream count must be right. */
function standIn(stretch: Stretch, key: string): RunRecord {
  const [object_number = 0, byte_offset = 0] = key.split(':').map(Number);
  const { stream_id, first, first_offset, end_offset, records, user_bytes, last_timestamp, byte_length } = stretch;
  return {
    ...{ object_number, byte_offset, stream_id, position: first, first_offset, next_offset: end_offset, end_offset },
    ...{ records, user_bytes, tracking_bytes: 0, first_timestamp: 0, last_timestamp, epoch: 0, byte_length },
    ...{ chunks: 1, tracking_snapshot: false },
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
