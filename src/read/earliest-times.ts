/**
 * The earliest time that a stream holds from an offset on. Records are only added or removed until a truncation, so the
 * answers are kept, and each look costs what was appended since the last one.
 */
import { lru } from '../base/lru.ts';
import type { FindLimits, FoundRuns } from '../coordinator/coordinator.ts';
import { partition } from '../segment/footer.ts';
import { type BatchSource, countTruncations, type CursorTarget } from './batch-cursor.ts';
import type { InfoSource } from './stream-info.ts';
import { RUN_COST } from './time-scan.ts';

export const RUNS_A_STEP: FindLimits = { maxRuns: 1_024, maxBytes: Infinity };
/** Of all streams of a store, at 16 bytes each. A stream counts as `STREAM_WEIGHT` more. */
const STEPS_KEPT = 262_144;
const STREAM_WEIGHT = 32;

/** Both lists ascend: the offsets from `ends[index - 1]` up to `to` have no time before `times[index]`. */
interface Steps {
  readonly from: number;
  to: number;
  readonly ends: number[];
  readonly times: number[];
}

const stores = new WeakMap<BatchSource, ReturnType<typeof lru<string, Steps>>>();

/** A lower bound for each offset from `from` on, in the stream as `found` has just shown it. */
export async function earliestTimes(
  source: BatchSource & InfoSource,
  target: CursorTarget,
  from: number,
  found: FoundRuns,
): Promise<(offset: number) => number> {
  const { coordinator, tail, loopShare } = source;
  const { streamId } = target;
  const { nextOffset, epoch } = found;
  const kept =
    stores.get(source) ?? lru<string, Steps>(STEPS_KEPT, { weigh: ({ ends }) => STREAM_WEIGHT + ends.length });
  stores.set(source, kept);
  const key = `${streamId}:${epoch}:${countTruncations(source, target)}`;
  const known = kept.get(key);
  // A reader that goes back in time must not make it start anew each time.
  const start = known === undefined ? from : found.firstOffset;
  const steps = known !== undefined && known.from <= from ? known : { from: start, to: start, ends: [], times: [] };
  const storedEnd = Math.min(nextOffset, tail.unflushed.voidFrom(streamId, epoch));
  for (let before = -1; before < steps.to && steps.to < storedEnd;) {
    before = steps.to;
    for (const run of (await coordinator.findRuns(streamId, before, RUNS_A_STEP)).runs) {
      extend(steps, Math.min(run.endOffset, storedEnd), run.records === 0 ? Infinity : run.firstTimestamp);
    }
    await loopShare.pause(RUN_COST * RUNS_A_STEP.maxRuns);
  }
  const end = tail.durableNextOffset(streamId, found);
  if (steps.to < end && steps.to >= (tail.unflushed.firstOffset(streamId) ?? Infinity)) {
    const totals = tail.unflushedTotals(streamId, { firstOffset: steps.to, nextOffset, epoch });
    extend(steps, end, totals.firstTimestamp ?? Infinity);
  }
  // The cache weighs only what is new to it.
  kept.delete(key);
  kept.set(key, steps);
  const { to, ends, times } = steps;
  if (to < end) return () => -Infinity;
  return (offset) => times[partition(0, ends.length, (index) => (ends[index] as number) <= offset)] ?? Infinity;
}

function extend(steps: Steps, end: number, earliest: number): void {
  if (end <= steps.to) return;
  const { ends, times } = steps;
  ends.length = times.length = partition(0, times.length, (index) => (times[index] as number) < earliest);
  ends.push(end);
  times.push(earliest);
  steps.to = end;
}
