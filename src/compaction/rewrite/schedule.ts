/**
 * The order in which a job writes its runs, and how many inputs and outputs that keeps open at once. Pure. The executor
 * follows this order in each pass over the inputs, and `job-memory.ts` uses it to work out how much memory the job
 * needs.
 */
import { required } from '../../base/assert.ts';
import type { LayoutOutput, LayoutRun } from './layout.ts';

export interface ScheduledRun {
  readonly run: LayoutRun;
  /** The index of the run's output in the layout. */
  readonly output: number;
}

/** Returns the runs of the outputs with these `numbers`, as one list for each stream, in the order of offsets. */
export function scheduleRuns(outputs: readonly LayoutOutput[], numbers: Iterable<number>): ScheduledRun[][] {
  const placed = [...numbers].flatMap((output) =>
    required(outputs[output], 'an output of the layout').runs.map((run) => {
      const { firstOffset, nextOffset } = required(run.parents[0], 'a run has parents');
      return { firstOffset, nextOffset, item: { run, output } };
    }),
  );
  placed.sort(
    (left, right) =>
      left.item.run.streamId - right.item.run.streamId ||
      left.firstOffset - right.firstOffset ||
      left.nextOffset - right.nextOffset,
  );
  const streams: ScheduledRun[][] = [];
  for (const { item } of placed) {
    const stream = streams.at(-1);
    if (stream?.[0]?.run.streamId === item.run.streamId) stream.push(item);
    else streams.push([item]);
  }
  return streams;
}

/** Returns the most outputs that are open at once. An output is open from its first run to its last. */
export function openAtOnce(outputs: readonly LayoutOutput[]): number {
  return mostAtOnce(scheduleRuns(outputs, outputs.keys()).flatMap((runs) => runs.map(({ output }) => output)));
}

/**
 * Returns the most inputs that are open at once. An input is open from the first read of one of its runs to the last.
 */
export function inputsAtOnce(outputs: readonly LayoutOutput[]): number {
  const runs = scheduleRuns(outputs, outputs.keys()).flat();
  return mostAtOnce(runs.flatMap(({ run }) => run.parents.map(({ objectKey }) => objectKey)));
}

/**
 * Returns the most distinct values that are in use at once, where a value is in use from its first occurrence in `uses`
 * to its last.
 */
function mostAtOnce<T>(uses: readonly T[]): number {
  const lastPlaces = new Map<T, number>();
  for (const [place, used] of uses.entries()) lastPlaces.set(used, place);
  const open = new Set<T>();
  let most = 0;
  for (const [place, used] of uses.entries()) {
    open.add(used);
    most = Math.max(most, open.size);
    if (lastPlaces.get(used) === place) open.delete(used);
  }
  return most;
}
