/**
 * Removes the oldest runs that retention no longer keeps. Their metadata is enough to decide, so no segment is read.
 */
import { Slicer } from '../../base/slices.ts';
import type { FoundRuns, RunCoordinator } from '../../coordinator/coordinator.ts';
import type { StreamConfig, StreamDescription } from '../../record/stream-config.ts';
import { isEarly } from '../../base/early-time.ts';
import type { Trim } from './retained.ts';

/** One request to the coordinator asks for at most this many runs. The resulting trims share a sync. */
const RUNS_AT_ONCE = 4_096;
/** The first request asks for this many runs of each stream. If a stream loses them all, the next asks for more. */
const FIRST_LOOK_RUNS = 8;
/** The work for one stream, in addition to that for its runs. */
const TRIM_WORK = 16;

/** Returns the first offset that a stream of `userBytes` keeps, judging only by its oldest runs in `front`. Pure. */
export function firstKept(front: FoundRuns, userBytes: number, config: StreamConfig, now: number): number {
  const { maxAge = Infinity } = config.retention;
  // For a compacted stream, `maxBytes` counts only the records that key compaction would leave. Metadata does not tell
  // their size, so the limit is ignored here.
  const maxBytes = config.cleanup === 'compact' ? Infinity : (config.retention.maxBytes ?? Infinity);
  let offset = front.firstOffset;
  if (maxAge === Infinity && maxBytes === Infinity) return offset;
  let restBytes = userBytes;
  for (const run of front.runs) {
    restBytes -= run.userBytes;
    const isExpired = run.records > 0 && run.lastTimestamp < now - maxAge && !isEarly(run.firstTimestamp, now);
    // `maxAge` may remove the newest run, because no later run may ever come. `maxBytes` never removes it, because a
    // tiny limit would then keep nothing.
    const isExcess = run.endOffset < front.nextOffset && (run.records === 0 || restBytes >= maxBytes);
    if (!isExpired && !isExcess) break;
    offset = run.endOffset;
  }
  return offset;
}

/** Calls `trim` for each stream that can lose runs. `trim` returns false if the stream must wait for the next pass. */
export async function trimWholeRuns(
  coordinator: RunCoordinator,
  streams: readonly StreamDescription[],
  now: number,
  trim: (trim: Trim) => Promise<boolean>,
  maxRuns: number = FIRST_LOOK_RUNS,
): Promise<void> {
  const unfinished: StreamDescription[] = [];
  const slicer = new Slicer();
  const streamsAtOnce = RUNS_AT_ONCE / maxRuns;
  for (let from = 0; from < streams.length; from += streamsAtOnce) {
    const group = streams.slice(from, from + streamsAtOnce);
    const streamIds = group.map(({ streamId }) => streamId);
    const questions = streamIds.map((streamId) => ({ streamId, fromOffset: 0 }));
    const fronts = await coordinator.findManyRuns(questions, { maxRuns, maxBytes: Number.MAX_SAFE_INTEGER });
    // The sizes are fetched after the runs. Otherwise a size from before another process's trim would count removed
    // bytes as kept, and this pass would remove too much.
    const sizes = new Map((await coordinator.streamSizes(streamIds)).map((size) => [size.streamId, size.userBytes]));
    const trims = group.map(async (stream, index) => {
      const front = fronts[index];
      if (typeof front !== 'object') return;
      const offset = firstKept(front, sizes.get(stream.streamId) ?? 0, stream.config, now);
      if (offset === front.firstOffset) return;
      const mayLoseMore = offset === front.runs.at(-1)?.endOffset && offset < front.nextOffset;
      // If more runs may go, the trim is put off until a larger request has found them, so that one trim removes all.
      if (mayLoseMore && maxRuns < RUNS_AT_ONCE) unfinished.push(stream);
      else if ((await trim({ stream, offset, epoch: front.epoch })) && mayLoseMore) unfinished.push(stream);
    });
    // The caller holds a lock against other trims until this function ends. So all trims must have ended by then, even
    // if one fails.
    await Promise.allSettled(trims);
    await Promise.all(trims);
    await slicer.spend(group.length * (TRIM_WORK + maxRuns));
  }
  if (unfinished.length > 0)
    await trimWholeRuns(coordinator, unfinished, now, trim, Math.min(4 * maxRuns, RUNS_AT_ONCE));
}
