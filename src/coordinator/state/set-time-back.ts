/** Corrects a coordinator whose clock was ahead. The one change of state that is no event: a snapshot records it. */
import type { State } from './state.ts';

/** Times still to come keep their distance from `now`, and past ones stay in the past. Returns what undoes it. */
export function setTimeBack(state: State, now: number): () => void {
  const from = state.now;
  const to = Math.max(1, Math.min(from, now));
  const before: number[] = [];
  changeTimes(state, (time) => {
    before.push(time);
    return time > from ? time - from + to : Math.min(time, to);
  });
  return () => {
    before.reverse();
    changeTimes(state, (time) => before.pop() ?? time);
  };
}

function changeTimes(state: State, change: (time: number) => number): void {
  state.now = change(state.now);
  state.indexes.clear();
  for (const object of state.objects.values()) {
    object.stateAt = change(object.stateAt);
    object.committedAt = change(object.committedAt);
    if (object.rewriteBy !== undefined) object.rewriteBy = change(object.rewriteBy);
  }
  for (const { pendingTrims } of state.trimming.values()) {
    for (const trim of pendingTrims) trim.trimmedAt = change(trim.trimmedAt);
  }
  for (const job of state.jobs.values()) {
    job.claimedAt = change(job.claimedAt);
    job.leaseUntil = change(job.leaseUntil);
  }
  for (const job of state.finishedJobs.values()) job.finishedAt = change(job.finishedAt);
}
