/** The commit of a job: ownership, coverage, and the swap as one event. */
import { atOnce, mapped, type Sliced, visit } from '../../base/slices.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import type { Mutable } from '../../record/run-columns.ts';
import type { RunReference } from '../coordinator.ts';
import type { CommitJob, JobAnswer, JobOutput, StreamRange } from '../job.ts';
import { parseObjectKey } from '../object-key.ts';
import { parentsWork, planJob } from '../state/apply-job.ts';
import type { ReplacingObject, ReplacingRun, RunKey } from '../state/event.ts';
import { findRow, type InputRows, type JobRows, rowsOfJob } from '../state/input-rows.ts';
import { gapIn, layOutStretch, planWork, type StreamReplacement } from '../state/replace-runs.ts';
import type { JobRow } from '../state/rows.ts';
import { RUN } from '../state/run-table.ts';
import { keyOf, type State } from '../state/state.ts';
import { checkContent, checkInteger } from './checks.ts';
import { placedRun } from './commit-object.ts';
import { conflict, decide, type Decision } from './decision.ts';
import { checkRange, findJob } from './job-commands.ts';
import { checkReserved } from './object-commands.ts';

export function commitJob(state: State, commit: CommitJob): Decision<JobAnswer> {
  return atOnce(commitJobSliced(state, commit));
}

export function* commitJobSliced(state: State, commit: CommitJob): Sliced<Decision<JobAnswer>> {
  const { jobId, token } = commit;
  if (state.finishedJobs.get(jobId)?.token === token) return decide({ replayed: true });
  const job = findJob(state, jobId, token);
  if (job === undefined) {
    throw new MillraceError('ERR_MILLRACE_LEASE_LOST', `job ${jobId} lost its lease: abort its outputs`, {
      details: { jobId },
    });
  }
  const range = checkRange(commit.range);
  const inputs = yield* rowsOfJob(state, job, range);
  const parents = new Parents(state, job, range, inputs);
  const outputs: ReplacingObject[] = [];
  for (const output of commit.outputs) outputs.push(yield* placeOutput(state, output, parents));
  if (new Set(outputs.map(({ objectNumber }) => objectNumber)).size !== outputs.length) {
    throw conflict(`job ${jobId} names an output twice`, { jobId });
  }
  const dropped = parents.takeAll(commit.dropped);
  const leavesRuns = parents.checkCoverage();
  yield* visit(dropped, 1, (key) => checkDroppable(state, inputs, key));
  const { plans } = yield* planJob(state, { outputs, dropped }, inputs);
  yield* visit(plans.values(), planWork, (plan) => checkContinuity(state, plan));
  if (range !== undefined && leavesRuns) {
    return decide({ replayed: false }, { type: 'rangeCommitted', jobId, range, outputs, dropped });
  }
  return decide({ replayed: false }, { type: 'jobCommitted', jobId, outputs, dropped });
}

function* placeOutput(state: State, output: JobOutput, parents: Parents): Sliced<ReplacingObject> {
  yield* checkContent(output);
  checkInteger(output.generation, 'a generation', 0, 2 ** 16 - 1);
  const object = checkReserved(state, state.findObject(output.key), output.key);
  const { bytes, checksum, generation } = output;
  const runs = yield* mapped(output.runs, parentsWork, (run) => {
    if (run.streamId >= state.nextStreamId) throw conflict(`stream ${run.streamId} was never created`);
    if (!parents.includes(run.streamId)) throw conflict(`stream ${run.streamId} is outside the range of its job`);
    if (run.parents.length === 0) throw conflict(`a run of ${output.key} at ${run.byteOffset} has no parent`);
    const placed = placedRun(run, 0) as Mutable<ReplacingRun>;
    placed.parents = parents.takeAll(run.parents, run.streamId);
    return placed;
  });
  return { objectNumber: object.number, bytes, checksum, generation, runs };
}

interface TakenInput {
  readonly objectNumber: number;
  readonly live: InputRows;
  /** 1 for each of the live rows that is taken. */
  readonly taken: Uint8Array;
  /** Positions of the taken runs that have died. */
  readonly dead: Set<number>;
}

/** The live runs of a job's inputs, each of which has to be taken exactly once. */
class Parents {
  readonly #state: State;
  readonly #job: JobRow;
  readonly #range: StreamRange | undefined;
  readonly #inputs: Map<number, TakenInput> = new Map();
  /** There are few objects, and many runs of each. */
  readonly #byKey: Map<string, TakenInput> = new Map();

  constructor(state: State, job: JobRow, range: StreamRange | undefined, inputs: JobRows) {
    this.#state = state;
    this.#job = job;
    this.#range = range;
    for (const [objectNumber, live] of inputs) {
      this.#inputs.set(objectNumber, { objectNumber, live, taken: new Uint8Array(live.rows.length), dead: new Set() });
    }
  }

  includes(streamId: number): boolean {
    return this.#range === undefined || (streamId >= this.#range.from && streamId < this.#range.to);
  }

  /** The keys of those of `references` that are still alive. */
  takeAll(references: readonly RunReference[], streamId?: number): RunKey[] {
    const keys = references.map((reference) => this.#take(reference, streamId));
    return keys.every((key) => key !== undefined) ? keys : keys.filter((key) => key !== undefined);
  }

  #take({ objectKey, byteOffset }: RunReference, streamId: number | undefined): RunKey | undefined {
    const { objectNumber, live, taken, dead } = this.#inputOf(objectKey);
    const index = live.indexOf(byteOffset);
    if (index < 0 ? dead.has(byteOffset) : taken[index] === 1) {
      throw conflict(`the run at ${byteOffset} of ${objectKey} is accounted for twice`, { key: objectKey, byteOffset });
    }
    if (index < 0) {
      dead.add(byteOffset);
      return undefined;
    }
    taken[index] = 1;
    const actual = this.#state.runs.get(live.rows[index] as number, RUN.streamId);
    if (streamId !== undefined && actual !== streamId) {
      throw conflict(`the run at ${byteOffset} of ${objectKey} belongs to another stream`, {
        expected: streamId,
        actual,
      });
    }
    return { objectNumber, byteOffset };
  }

  #inputOf(objectKey: string): TakenInput {
    const known = this.#byKey.get(objectKey);
    if (known !== undefined) return known;
    const input = this.#inputs.get(parseObjectKey(objectKey)?.number ?? 0);
    if (input === undefined)
      throw conflict(`${objectKey} is not an input of job ${this.#job.jobId}`, { key: objectKey });
    this.#byKey.set(objectKey, input);
    return input;
  }

  /** Returns whether an input has live runs outside the range. */
  checkCoverage(): boolean {
    let leavesRuns = false;
    for (const { objectNumber, live, taken } of this.#inputs.values()) {
      const object = this.#state.objects.get(objectNumber);
      if (object === undefined) continue;
      leavesRuns ||= live.rows.length < object.liveRuns;
      const row = live.rows[taken.indexOf(0)];
      if (row === undefined) continue;
      const byteOffset = this.#state.runs.get(row, RUN.byteOffset);
      const key = keyOf(object);
      throw conflict(`the live run at ${byteOffset} of ${key} is not accounted for`, { key, byteOffset });
    }
    return leavesRuns;
  }
}

/** Without an output, only what nobody can read may go. */
function checkDroppable(state: State, inputs: JobRows, key: RunKey): void {
  const row = findRow(inputs, key);
  if (row === undefined) return;
  const { firstOffset } = state.stream(state.runs.get(row, RUN.streamId));
  const covers = state.runs.get(row, RUN.endOffset) > state.runs.get(row, RUN.firstOffset);
  if (covers && state.runs.get(row, RUN.endOffset) > firstOffset) {
    throw conflict(`the run at ${key.byteOffset} of object ${key.objectNumber} is readable and cannot be dropped`, {
      byteOffset: key.byteOffset,
    });
  }
}

/** The stream's runs still follow each other without a gap once the outputs are in place. */
function checkContinuity(state: State, plan: StreamReplacement): void {
  const { stream } = plan;
  const stretch = layOutStretch(state, plan);
  if (typeof stretch === 'string') throw conflict(`stream ${stream.streamId}: ${stretch}`);
  const gap = gapIn(state, stream, stretch);
  if (gap === undefined) return;
  const { streamId } = stream;
  throw conflict(`stream ${streamId}: ${gap.what}`, { streamId, expected: gap.expected, actual: gap.actual });
}
