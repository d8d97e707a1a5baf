/**
 * A deletion deadline counts from when a record expires or its key is replaced. The coordinator hears of that only with
 * a trim or a job, which may come days later. These estimates are never earlier than those by which planners start a
 * job, so a job that runs on time leaves its inputs the whole grace.
 */
import { isEarly } from '../../base/early-time.ts';
import { decodeGeneration, isCompacted, isFirstGeneration } from '../../record/generation.ts';
import type { StreamRow } from './rows.ts';
import { RUN } from './run-table.ts';
import type { State } from './state.ts';

/** When the run's oldest record reaches `retention.maxAge`; `Infinity` if none does. */
export function expiryOf(state: State, { config }: StreamRow, row: number): number {
  const { maxAge } = config.retention;
  if (maxAge === undefined || state.runs.get(row, RUN.records) === 0) return Infinity;
  const timestamp = state.runs.get(row, RUN.firstTimestamp);
  const { committedAt } = state.object(state.runs.get(row, RUN.objectNumber));
  return (isEarly(timestamp, state.now) ? committedAt : timestamp) + maxAge;
}

/**
 * The earliest time at which a record of the run may have replaced a value that is still stored; `Infinity` if none
 * can have. `oldestCommit` stands in where a merge has renewed the commit time and the timestamps are ahead of it.
 */
export function replacementOf(
  state: State,
  { config }: StreamRow,
  row: number,
  oldestCommit: number = Infinity,
): number {
  if (config.cleanup !== 'compact' || state.runs.get(row, RUN.records) === 0) return Infinity;
  const object = state.object(state.runs.get(row, RUN.objectNumber));
  const generation = decodeGeneration(object.generation);
  if (isCompacted(generation)) return Infinity;
  const isFlushed = isFirstGeneration(generation);
  const timestamp = state.runs.get(row, RUN.firstTimestamp);
  if (timestamp > object.committedAt) return Math.min(object.committedAt, isFlushed ? Infinity : oldestCommit);
  // Without a WAL, the flush is the append, however old the timestamps are. A WAL can hold records for days.
  return isFlushed && state.lanes.size === 0 ? object.committedAt : timestamp;
}
