/** Finds in the segments where a stream was truncated. The manifest keeps only the highest epoch of each run. */
import { finishesWithin } from '../../base/bounded-wait.ts';
import type { Timers } from '../../base/timers.ts';
import type { FoundRun } from '../../coordinator/coordinator.ts';
import { findRunsBefore } from '../../coordinator/queries/stream-queries.ts';
import { logStartOf } from '../../coordinator/state/pending-trims.ts';
import type { StreamRow } from '../../coordinator/state/rows.ts';
import type { State } from '../../coordinator/state/state.ts';
import type { SegmentAccess } from '../../read/segment-access.ts';

/** Milliseconds that the search may take. The store's reads wait for it. */
const PATIENCE = 5_000;

export interface MissedCutSources {
  readonly segments: SegmentAccess;
  readonly timers: Timers;
}

/** The first offset with a later epoch than `epoch`, or the stream's end. Where records are unreadable, a lower one. */
export async function findMissedCut(
  { segments, timers }: MissedCutSources,
  state: State,
  row: StreamRow,
  epoch: number,
): Promise<number> {
  const run = firstRunAfter(state, row, epoch);
  if (run === undefined) return row.nextOffset;
  let low = Math.max(run.firstOffset, logStartOf(row));
  const search = async (): Promise<void> => {
    for (let high = run.endOffset; low < high;) {
      const middle = Math.floor((low + high) / 2);
      const record = await segments.find(run, middle).catch(() => undefined);
      if (record !== undefined && record.epoch <= epoch) low = middle + 1;
      else high = middle;
    }
  };
  await finishesWithin(search(), PATIENCE, timers, { keepAlive: true });
  return low;
}

function firstRunAfter(state: State, row: StreamRow, epoch: number): FoundRun | undefined {
  for (let first: FoundRun | undefined; ;) {
    const [run] = findRunsBefore(state, row, first?.firstOffset ?? row.nextOffset, 1).runs;
    if (run === undefined || run.epoch <= epoch) return first;
    first = run;
  }
}
