/** Jobs: leased, kept alive, committed. */
import { invalid } from '../../errors/argument-checks.ts';
import type { Sliced } from '../../base/slices.ts';
import { commitJobSliced } from '../../coordinator/commands/commit-job.ts';
import type { Decision } from '../../coordinator/commands/decision.ts';
import { checkRange, leaseJobSliced, releaseJob, renewJob } from '../../coordinator/commands/job-commands.ts';
import type { CommitJob, Job, JobAnswer, JobPlan, StreamRange } from '../../coordinator/job.ts';
import type { State } from '../../coordinator/state/state.ts';
import type { Random } from '../../base/random.ts';
import { change, maintain } from './change.ts';
import type { Database } from './database.ts';
import { areCurrent, forgetFolded, loadFolded, stretchesOf } from './folded-runs.ts';
import { ALL_STREAMS, type Loader, runsQuery } from './loader.ts';
import { numbersOf } from './object-changes.ts';
import { checkPinnable, hasGivenWay } from './pinned-streams.ts';
import { isStorable } from './records.ts';
import type { Span } from './window-query.ts';

const TOKEN_BYTES = 16;

export async function takeLease(
  database: Database,
  worker: string,
  plan: JobPlan,
  leaseMs: number,
  random: Random,
): Promise<Job | undefined> {
  if (!isStorable(worker)) throw invalid('worker name must be well-formed text without U+0000 in PostgreSQL');
  const token = Buffer.from(random.bytes(TOKEN_BYTES)).toString('hex');
  return maintain(
    database,
    (loader) => loadForLease(loader, plan, token),
    (state) => leaseJobSliced(state, worker, plan, leaseMs, token),
  );
}

/** Objects that somebody else is changing or leasing just now cannot be leased: nobody waits for them. */
async function loadForLease(loader: Loader, { inputKeys, range }: JobPlan, token: string): Promise<void> {
  const { session, tables, excerpt } = loader;
  // The lowest decides between rivals, which could otherwise each lock a part and all give up.
  const inputs = numbersOf(inputKeys).toSorted((left, right) => left - right);
  await loader.lockObjects(inputs.slice(0, 1), true);
  if (excerpt.lockedObjects.size > 0) await loader.lockObjects(inputs.slice(1), true);
  const numbers = [...excerpt.lockedObjects];
  // The reply to an earlier attempt of this call may have been lost: its job would hold the inputs against this one.
  const own = await session.rows(`DELETE FROM ${tables.jobs} WHERE token = $1 RETURNING job_id`, [token]);
  loader.wrote ||= own.length > 0;
  const holders = await session.rows<{ job_id: number }>(
    `SELECT DISTINCT job_id FROM ${tables.job_inputs} WHERE object_number = ANY ($1::bigint[])`,
    [numbers],
  );
  await loader.lockJobs(holders.map(({ job_id }) => job_id));
  await loader.loadRunsOf(numbers, checkRange(range) ?? ALL_STREAMS);
  await loader.readStreams(excerpt.streamIds());
  await loader.lockCounter('job');
}

export function renew(database: Database, jobId: number, token: string, leaseMs: number): Promise<boolean> {
  return change(
    database,
    (loader) => loader.lockJobs([jobId]),
    (state) => renewJob(state, jobId, token, leaseMs),
    'urgent',
  );
}

export function giveUp(database: Database, jobId: number, token: string): Promise<boolean> {
  return change(
    database,
    (loader) => loader.lockJobs([jobId]),
    (state) => releaseJob(state, jobId, token),
  );
}

/** The first attempt pins the streams. Any other locks them, which always works but holds up their appends. */
export function finish(database: Database, commit: CommitJob): Promise<JobAnswer> {
  let attempts = 0;
  let judged = commit;
  const load = async (loader: Loader): Promise<void> => {
    judged = await loadForFinish(loader, commit, attempts++ === 0);
  };
  function* judge(state: State): Sliced<Decision<JobAnswer>> {
    if (judged !== commit) yield* forgetFolded(state, commit.jobId);
    return yield* commitJobSliced(state, judged);
  }
  const run = (): Promise<JobAnswer> => change(database, load, judge);
  return run().catch((error: unknown) => {
    if (attempts === 1 && hasGivenWay(error)) return run();
    throw error;
  });
}

/**
 * Of every stream with runs in the inputs, the list from the first of them to the last: their replacement has to
 * continue it. Runs of other objects in between stay as they are, and those objects are not locked. Returns the job
 * as it is to be judged.
 */
async function loadForFinish(loader: Loader, commit: CommitJob, pins: boolean): Promise<CommitJob> {
  const { jobId, outputs, range, dropped } = commit;
  let judged = commit;
  const { excerpt } = loader;
  const inputs = await inputsOf(loader, jobId);
  const streams = checkRange(range) ?? ALL_STREAMS;
  const stretches = pins && range === undefined && dropped.length === 0 ? await stretchesOf(loader, inputs) : undefined;
  // Streams are locked first, and only then can no run of the inputs die any more: what was found before may be less.
  const streamIds = (stretches ?? (await spansOf(loader, inputs, streams))).map(({ stream_id }) => stream_id);
  const objects = [...inputs, ...numbersOf(outputs.map(({ key }) => key))];
  if (pins) {
    await loader.pinStreams(streamIds);
    checkPinnable(excerpt.state);
    // Before the lists: only these locks keep out another job that has, or had, the same inputs.
    await loader.lockObjects(objects);
    if (stretches && areCurrent(excerpt.state, inputs, stretches))
      judged = await loadFolded(loader, inputs, stretches, commit);
    else await loader.loadLists(await spansOf(loader, inputs, streams));
  } else {
    await loader.lockStreams(streamIds);
    await loader.loadLists(await spansOf(loader, inputs, streams));
    const held = excerpt.objectNumbers(({ stream_id, first_offset, end_offset }) => {
      const { firstOffset } = excerpt.state.stream(stream_id);
      return end_offset <= firstOffset && first_offset < firstOffset;
    });
    await loader.lockObjects([...objects, ...held]);
  }
  await loader.lockJobs([jobId]);
  await loader.loadFinishedJobs([jobId]);
  await loader.readCounter('stream');
  return judged;
}

async function inputsOf({ session, tables }: Loader, jobId: number): Promise<number[]> {
  if (!Number.isSafeInteger(jobId)) return [];
  const text = `SELECT object_number FROM ${tables.job_inputs} WHERE job_id = $1 ORDER BY ordinal`;
  const rows = await session.rows<{ object_number: number }>(text, [jobId]);
  return rows.map(({ object_number }) => object_number);
}

function spansOf({ session, tables }: Loader, inputs: readonly number[], range: StreamRange): Promise<Span[]> {
  return session.list<Span>(
    `SELECT stream_id, min(position) AS first, max(position) AS last FROM (${runsQuery(tables, range)}) AS run
      GROUP BY stream_id ORDER BY stream_id`,
    [inputs],
  );
}
