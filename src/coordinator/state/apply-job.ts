/** Applies a committed job: outputs take the place of what is still live of the inputs. */
import { assert, required } from '../../base/assert.ts';
import type { JobCommitted, RangeCommitted } from './event.ts';
import { endJob, markCommitted, settleObject } from './object-changes.ts';
import { rowsOf } from './object-rows.ts';
import {
  endOfReplacement,
  layOutStretch,
  replaceStretch,
  RowFinder,
  type Replacement,
  type StreamReplacement,
} from './replace-runs.ts';
import type { ObjectRow, StreamRow } from './rows.ts';
import { addRun } from './run-links.ts';
import { RUN } from './run-table.ts';
import type { State } from './state.ts';
import { reindex } from './stream-index.ts';
import { wantObjectRewrite } from './stream-runs.ts';

interface MutablePlan extends StreamReplacement {
  readonly stream: StreamRow;
  readonly replacements: Replacement[];
  readonly dropped: number[];
}

/** Groups the parts of a job by stream. Keys whose runs have died are left out. */
export function planJob(
  state: State,
  event: Pick<JobCommitted, 'outputs' | 'dropped'>,
  finder: RowFinder,
): Map<number, StreamReplacement> {
  const plans = new Map<number, MutablePlan>();
  const planOf = (streamId: number): MutablePlan => {
    let plan = plans.get(streamId);
    if (plan === undefined) {
      plan = { stream: state.stream(streamId), replacements: [], dropped: [] };
      plans.set(streamId, plan);
    }
    return plan;
  };
  for (const output of event.outputs) {
    for (const run of output.runs) {
      const parents: number[] = [];
      for (const key of run.parents) {
        const row = finder.find(key);
        if (row !== undefined) parents.push(row);
      }
      if (parents.length > 0) planOf(run.streamId).replacements.push({ run, parents });
    }
  }
  for (const key of event.dropped) {
    const row = finder.find(key);
    if (row !== undefined) planOf(state.runs.get(row, RUN.streamId)).dropped.push(row);
  }
  return plans;
}

export function applyJobCommitted(state: State, event: JobCommitted | RangeCommitted): void {
  const job = state.job(event.jobId);
  const inputs = job.inputs.map((number) => state.objects.get(number)).filter((object) => object !== undefined);
  const rewriteBy = inputs.reduce((least, object) => Math.min(least, object.rewriteBy ?? Infinity), Infinity);
  const range = event.type === 'rangeCommitted' ? event.range : undefined;
  const plans = planJob(state, event, new RowFinder(state, range));
  if (range !== undefined) for (const plan of plans.values()) dateCopies(state, plan);
  const stretches = [...plans.values()].map((plan) => ({ plan, stretch: layOutStretch(state, plan) }));
  const rows = makeRows(state, event, plans);
  for (const { plan, stretch } of stretches) {
    assert(typeof stretch !== 'string', 'a committed job leaves no gap');
    replaceStretch(state, plan, stretch, (replacement) => {
      return required(rows.get(replacement.run), 'every replacing run has a row');
    });
  }
  for (const output of event.outputs) {
    const object = state.object(output.objectNumber);
    if (rewriteBy !== Infinity && mayHoldDeadBytes(state, object, output)) object.rewriteBy = rewriteBy;
    settleObject(state, object);
  }
  for (const object of inputs) {
    assert(range !== undefined || object.liveBytes === 0, 'a job covers every live run of its inputs');
  }
  reindex(state, plans.keys());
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

/** Commits the outputs and makes the rows of those runs that replace a live one, in the order of their bytes. */
function makeRows(
  state: State,
  event: Pick<JobCommitted, 'outputs'>,
  plans: ReadonlyMap<number, StreamReplacement>,
): Map<object, number> {
  const ends = new Map<object, number>();
  for (const plan of plans.values()) {
    for (const replacement of plan.replacements) ends.set(replacement.run, endOfReplacement(state, replacement));
  }
  const rows = new Map<object, number>();
  for (const output of event.outputs) {
    const object = state.object(output.objectNumber);
    markCommitted(state, object, output);
    for (const run of output.runs) {
      const endOffset = ends.get(run);
      if (endOffset !== undefined) rows.set(run, addRun(state, object, run, endOffset));
    }
  }
  return rows;
}

/** Some of the output died between the claim and the commit, or is cut by a log start or a truncation. */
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
