/** Serializes a job's result for the message from its worker thread. All runs are sent as one array of numbers. */
import type { Sliced } from '../base/slices.ts';
import { type Mutable, numberAt, serializeRun, RUN_COLUMNS, deserializeRun } from '../record/run-columns.ts';
import type { FlushedRun, FlushedSegment } from './flush-job.ts';

export interface SerializedSegment extends Omit<FlushedSegment, 'runs'> {
  readonly runs: Float64Array;
}

/** Each run takes this many numbers in the array. */
const COLUMNS: number = RUN_COLUMNS + 1;
const STEP_RUNS = 256;

export function serializeSegment(segment: FlushedSegment): SerializedSegment {
  const runs = new Float64Array(segment.runs.length * COLUMNS);
  let at = 0;
  for (const run of segment.runs) {
    serializeRun(runs, at, run, run.trackingSnapshot);
    runs[at + RUN_COLUMNS] = run.localOffset;
    at += COLUMNS;
  }
  return { ...segment, runs };
}

/**
 * Turns the numbers back into run objects. The scheduler calls this only just before the commit, because the run
 * objects of all waiting segments might not fit on the heap. The result uses the array `runs`, and overwrites the
 * objects in it. A segment that was never serialized keeps its own runs.
 */
export function* deserializeSegment(
  segment: FlushedSegment | SerializedSegment,
  runs: FlushedRun[] = [],
): Sliced<FlushedSegment> {
  const numbers = segment.runs;
  if (!ArrayBuffer.isView(numbers)) return { ...segment, runs: numbers };
  const count = numbers.length / COLUMNS;
  for (let from = 0; from < count; from += STEP_RUNS)
    yield deserializeRuns(numbers, runs, from, Math.min(count, from + STEP_RUNS));
  runs.length = count;
  return { ...segment, runs };
}

/** Returns the number of runs that it deserialized, which serves as the estimate of its work. */
function deserializeRuns(numbers: Float64Array, runs: FlushedRun[], from: number, to: number): number {
  for (let index = from; index < to; index += 1) {
    const run = deserializeRun(numbers, index * COLUMNS, runs[index]) as Mutable<FlushedRun>;
    run.localOffset = numberAt(numbers, index * COLUMNS + RUN_COLUMNS);
    runs[index] = run;
  }
  return to - from;
}
