import { atOnce, mapped, type Sliced, visit } from '../../base/slices.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { JOB_KINDS, type Job, type JobInput, type JobPlan, type JobStream, type StreamRange } from '../job.ts';
import { describeSettings, foundRun } from '../queries/stream-queries.ts';
import type { RunReference } from '../runs.ts';
import type { StateEvent } from '../state/event.ts';
import { rowsOfSliced } from '../state/object-rows.ts';
import type { JobRow, StreamRow } from '../state/rows.ts';
import { RUN } from '../state/run-table.ts';
import { keyOf, type State } from '../state/state.ts';
import { checkInteger, checkLabel } from './checks.ts';
import { decide, type Decision } from './decision.ts';

/** Inputs of one job: more would hold too much of the store in one lease. */
const INPUTS_MAX = 10_000;
const LEASE_MAX = 24 * 3_600_000;

export function leaseJob(...given: Parameters<typeof leaseJobSliced>): Decision<Job | undefined> {
  return atOnce(leaseJobSliced(...given));
}

export function* leaseJobSliced(
  state: State,
  worker: string,
  plan: JobPlan,
  leaseMs: number,
  token: string,
): Sliced<Decision<Job | undefined>> {
  checkLabel(worker, 'the name of a worker');
  checkInteger(leaseMs, 'a lease', 1, LEASE_MAX);
  checkPlan(plan);
  const range = checkRange(plan.range);
  const events: StateEvent[] = [];
  const ended = new Set<number>();
  const inputs: JobInput[] = [];
  const inputNumbers: number[] = [];
  for (const key of plan.inputKeys) {
    const object = state.findObject(key);
    if (object?.state !== 'committed') return decide(undefined);
    const holder = object.jobId === undefined ? undefined : state.jobs.get(object.jobId);
    if (holder !== undefined && holder.leaseUntil > state.now) return decide(undefined);
    if (holder !== undefined && !ended.has(holder.jobId)) {
      ended.add(holder.jobId);
      events.push({ type: 'jobEnded', jobId: holder.jobId });
    }
    const { bytes, checksum, generation } = object;
    const objectKey = keyOf(object);
    const runs = yield* mapped(yield* rowsOfSliced(state, object, range), 2, (row) => foundRun(state, row, objectKey));
    inputs.push({ key: objectKey, bytes, checksum, generation, runs });
    yield 4;
    inputNumbers.push(object.number);
  }
  const { kind, hints } = plan;
  const jobId = state.nextJobId;
  const leaseUntil = state.now + leaseMs;
  events.push({ type: 'jobClaimed', jobId, token, kind, worker, leaseUntil, inputs: inputNumbers });
  const keys = new Map(inputNumbers.map((number, index) => [number, plan.inputKeys[index] as string]));
  const streams = yield* streamsOf(state, inputs, range && keys);
  return decide({ jobId, token, kind, leaseUntil, inputs, streams, hints }, ...events);
}

function checkPlan(plan: JobPlan): void {
  if (!JOB_KINDS.includes(plan.kind)) throw invalid(`the job kind ${plan.kind} is unknown`);
  const { length } = plan.inputKeys;
  checkInteger(length, 'the number of inputs of a job', 1, INPUTS_MAX);
  if (new Set(plan.inputKeys).size !== length) throw invalid('a job names an input twice');
}

/** Returns a copy to keep. */
export function checkRange(range: StreamRange | undefined): StreamRange | undefined {
  if (range === undefined) return undefined;
  const { from, to } = range;
  checkInteger(from, 'the start of a range of streams');
  checkInteger(to, 'the end of a range of streams', from + 1);
  return { from, to };
}

/** `keys`: those of the inputs by number, if the job is to be told its stretches. */
function* streamsOf(
  state: State,
  inputs: readonly JobInput[],
  keys: ReadonlyMap<number, string> | undefined,
): Sliced<JobStream[]> {
  const ids = new Set<number>();
  for (const { runs } of inputs) yield* visit(runs, 0.2, (run) => ids.add(run.streamId));
  const work = (streamId: number): number => 2 + state.stream(streamId).runs.length / 16;
  return yield* mapped(Float64Array.from(ids).sort(), work, (streamId) => {
    const row = state.stream(streamId);
    const stream = { stream: describeSettings(row), firstOffset: row.firstOffset, nextOffset: row.nextOffset };
    return keys !== undefined && hasEmptyRun(state, row)
      ? { ...stream, stretches: stretchesOf(state, row, keys) }
      : stream;
  });
}

function hasEmptyRun(state: State, stream: StreamRow): boolean {
  // Only tracking and truncations make runs without offsets.
  if (stream.trackingRuns === 0 && stream.snapshotRuns === 0 && stream.epoch === 0) return false;
  for (let index = 0; index < stream.runs.length; index += 1) {
    const row = stream.runs.at(index);
    if (state.runs.get(row, RUN.endOffset) === state.runs.get(row, RUN.firstOffset)) return true;
  }
  return false;
}

function stretchesOf({ runs }: State, stream: StreamRow, keys: ReadonlyMap<number, string>): RunReference[][] {
  const stretches: RunReference[][] = [];
  let follows = false;
  for (let index = 0; index < stream.runs.length; index += 1) {
    const row = stream.runs.at(index);
    const objectKey = keys.get(runs.get(row, RUN.objectNumber));
    if (objectKey !== undefined) {
      if (!follows) stretches.push([]);
      stretches.at(-1)?.push({ objectKey, byteOffset: runs.get(row, RUN.byteOffset) });
    }
    follows = objectKey !== undefined;
  }
  return stretches;
}

/** The job, when the token is current and the lease has not ended. */
export function findJob(state: State, jobId: number, token: string): JobRow | undefined {
  const job = state.jobs.get(jobId);
  return job?.token === token && job.leaseUntil > state.now ? job : undefined;
}

export function renewJob(state: State, jobId: number, token: string, leaseMs: number): Decision<boolean> {
  checkInteger(leaseMs, 'a lease', 1, LEASE_MAX);
  const job = findJob(state, jobId, token);
  if (job === undefined) return decide(false);
  const leaseUntil = Math.max(job.leaseUntil, state.now + leaseMs);
  if (leaseUntil === job.leaseUntil) return decide(true);
  return decide(true, { type: 'jobRenewed', jobId, leaseUntil });
}

export function releaseJob(state: State, jobId: number, token: string): Decision<boolean> {
  if (findJob(state, jobId, token) === undefined) return decide(false);
  return decide(true, { type: 'jobEnded', jobId });
}

export function endJobs(state: State): Decision<void> {
  return decide(undefined, ...Array.from(state.jobs.keys(), (jobId): StateEvent => ({ type: 'jobEnded', jobId })));
}
