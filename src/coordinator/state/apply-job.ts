/** Applies a committed job: outputs take the place of what is still live of the inputs. */
import { assert } from '../../base/assert.ts';
import { type Sliced, visit } from '../../base/slices.ts';
import { stricter } from '../object-deadline.ts';
import type { JobCommitted, RangeCommitted } from './event.ts';
import { findRow, type JobRows, rowsOfJob } from './input-rows.ts';
import { endJob, markCommitted, settleObject } from './object-changes.ts';
import { rowsOf } from './object-rows.ts';
import { replacementOf } from './removal-time.ts';
import {
  endOfReplacement,
  gapIn,
  layOutStretch,
  planWork,
  replaceStretch,
  type Replacement,
  type StreamReplacement,
} from './replace-runs.ts';
import type { ObjectRow, StreamRow } from './rows.ts';
import { addRun } from './run-links.ts';
import { NO_ROW, RUN } from './run-table.ts';
import type { State } from './state.ts';
import { reindex } from './stream-index.ts';
import { backdate, wantObjectRewrite } from './stream-runs.ts';

interface MutablePlan extends StreamReplacement {
  readonly stream: StreamRow;
  readonly replacements: Replacement[];
  readonly dropped: number[];
}

interface PlannedJob {
  /** By stream id. */
  readonly plans: ReadonlyMap<number, StreamReplacement>;
  /** For each output, those of its runs that replace a live one, in the order of their bytes. */
  readonly outputs: readonly (readonly Replacement[])[];
}

/** For slicing: what it costs to look up the parents of a run. */
export function parentsWork({ parents }: { readonly parents: readonly unknown[] }): number {
  return 2 + parents.length / 2;
}

/** Groups the parts of a job by stream. Keys whose runs have died are left out. */
export function* planJob(
  state: State,
  event: Pick<JobCommitted, 'outputs' | 'dropped'>,
  inputs: JobRows,
): Sliced<PlannedJob> {
  const plans = new Map<number, MutablePlan>();
  const outputs: Replacement[][] = [];
  for (const output of event.outputs) {
    const replacements: Replacement[] = [];
    outputs.push(replacements);
    yield* visit(output.runs, parentsWork, (run) => {
      const rows = run.parents.map((key) => findRow(inputs, key) ?? NO_ROW);
      const parents = rows.includes(NO_ROW) ? rows.filter((row) => row !== NO_ROW) : rows;
      if (parents.length === 0) return;
      const replacement = { run, parents, row: NO_ROW };
      replacements.push(replacement);
      const plan = plans.get(run.streamId);
      if (plan !== undefined) plan.replacements.push(replacement);
      else plans.set(run.streamId, { stream: state.stream(run.streamId), replacements: [replacement], dropped: [] });
    });
  }
  yield* visit(event.dropped, 1, (key) => {
    const row = findRow(inputs, key);
    if (row === undefined) return;
    const stream = state.stream(state.runs.get(row, RUN.streamId));
    const plan = plans.get(stream.streamId);
    if (plan !== undefined) plan.dropped.push(row);
    else plans.set(stream.streamId, { stream, replacements: [], dropped: [row] });
  });
  return { plans, outputs };
}

export function* applyJobCommitted(state: State, event: JobCommitted | RangeCommitted): Sliced<void> {
  const job = state.job(event.jobId);
  const inputs = job.inputs.map((number) => state.objects.get(number)).filter((object) => object !== undefined);
  let rewriteBy: number | undefined;
  for (const input of inputs)
    if (input.rewriteBy !== undefined) rewriteBy = stricter(rewriteBy, input.rewriteBy, state.now);
  const range = event.type === 'rangeCommitted' ? event.range : undefined;
  const { plans, outputs } = yield* planJob(state, event, yield* rowsOfJob(state, job, range));
  for (const [index, output] of event.outputs.entries()) {
    const object = state.object(output.objectNumber);
    yield* markCommitted(state, object, output);
    yield* visit(outputs[index] ?? [], 1, (replacement) => {
      replacement.row = addRun(state, object, replacement.run, endOfReplacement(state, replacement));
    });
  }
  yield* visit(
    plans.values(),
    (plan) => 2 * planWork(plan),
    (plan) => {
      if (range !== undefined) dateCopies(state, plan);
      dateReplacedValues(state, plan);
      const stretch = layOutStretch(state, plan);
      assert(typeof stretch !== 'string', 'a committed job replaces runs that follow each other');
      assert(gapIn(state, plan.stream, stretch) === undefined, 'a committed job leaves no gap');
      replaceStretch(state, plan, stretch);
      reindex(state, plan.stream.streamId);
    },
  );
  for (const output of event.outputs) {
    const object = state.object(output.objectNumber);
    if (rewriteBy !== undefined && mayHoldDeadBytes(state, object, output)) object.rewriteBy = rewriteBy;
    settleObject(state, object);
    yield output.runs.length / 4;
  }
  for (const object of inputs) {
    assert(range !== undefined || object.liveBytes === 0, 'a job covers every live run of its inputs');
  }
  endJob(state, event.jobId);
  state.finishedJobs.set(job.jobId, { jobId: job.jobId, token: job.token, finishedAt: state.now });
}

/** An input that stays keeps copies of the records that have moved, and a later deletion no longer leads to it. */
function dateCopies(state: State, { stream, replacements }: StreamReplacement): void {
  if (stream.config.deletionDeadline === undefined) return;
  for (const { parents } of replacements) {
    for (const row of parents) wantObjectRewrite(state, stream, state.object(state.runs.get(row, RUN.objectNumber)));
  }
}

/** Any input may hold a value that a record of the job has replaced, and must go by that value's deadline. */
function dateReplacedValues(state: State, { stream, replacements }: StreamReplacement): void {
  if (stream.config.deletionDeadline === undefined || stream.config.cleanup !== 'compact') return;
  const rows = replacements.flatMap(({ parents }) => parents);
  const objects = [...new Set(rows.map((row) => state.object(state.runs.get(row, RUN.objectNumber))))];
  const oldestCommit = objects.reduce((time, { committedAt }) => Math.min(time, committedAt), Infinity);
  const replacedAt = rows.reduce((at, row) => Math.min(at, replacementOf(state, stream, row, oldestCommit)), Infinity);
  for (const object of objects) backdate(state, stream, object, replacedAt);
}

/** Some of the output died between the start of the lease and the commit, or is cut by a log start or a truncation. */
function mayHoldDeadBytes(state: State, object: ObjectRow, { runs }: JobCommitted['outputs'][number]): boolean {
  if (object.liveRuns < runs.length) return true;
  for (const row of rowsOf(state, object)) {
    if (state.runs.get(row, RUN.endOffset) < state.runs.get(row, RUN.nextOffset)) return true;
    const stream = state.stream(state.runs.get(row, RUN.streamId));
    if (state.runs.get(row, RUN.firstOffset) >= stream.firstOffset) continue;
    // A run behind a held one covers trimmed offsets without holding their records.
    const room = stream.runs.at(0) === row ? 0 : Math.max(0, state.runs.get(row, RUN.endOffset) - stream.firstOffset);
    if (state.runs.get(row, RUN.records) > room) return true;
  }
  return false;
}
