/** Removes the oldest runs that retention no longer keeps. Their metadata tells, so no segment is read. */
import { Slicer } from '../../base/slices.ts';
import type { FoundRuns, RunCoordinator } from '../../coordinator/coordinator.ts';
import type { StreamConfig, StreamDescription } from '../../record/stream-config.ts';
import { isEarly } from '../../base/early-time.ts';
import type { Trim } from './retained.ts';

/** Of one request. The trims that follow from it share a sync. */
const RUNS_AT_ONCE = 4_096;
/** Of each stream, at the first look. A stream that loses them all gets a longer one. */
const FIRST_LOOK_RUNS = 8;
/** What one stream counts towards a slice, besides its runs. */
const TRIM_WORK = 16;

/** The first offset that a stream of `userBytes` keeps, as far as its oldest `runs` tell. Pure. */
export function firstKept(front: FoundRuns, userBytes: number, config: StreamConfig, now: number): number {
  const { maxAge = Infinity } = config.retention;
  // The limit of a compacted stream counts what key compaction would leave, which takes a read.
  const maxBytes = config.cleanup === 'compact' ? Infinity : (config.retention.maxBytes ?? Infinity);
  let offset = front.firstOffset;
  if (maxAge === Infinity && maxBytes === Infinity) return offset;
  let restBytes = userBytes;
  for (const run of front.runs) {
    restBytes -= run.userBytes;
    const isExpired = run.records > 0 && run.lastTimestamp < now - maxAge && !isEarly(run.firstTimestamp, now);
    // Age takes the newest run too: nothing may ever follow it. Bytes do not, or a tiny limit would keep nothing.
    const isExcess = run.endOffset < front.nextOffset && (run.records === 0 || restBytes >= maxBytes);
    if (!isExpired && !isExcess) break;
    offset = run.endOffset;
  }
  return offset;
}

/** `trim` answers false for a stream that has to wait for the next pass. */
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
    // After the runs: a size from before another process's trim would count bytes that are gone as kept.
    const sizes = new Map((await coordinator.streamSizes(streamIds)).map((size) => [size.streamId, size.userBytes]));
    const trims = group.map(async (stream, index) => {
      const front = fronts[index];
      if (typeof front !== 'object') return;
      const offset = firstKept(front, sizes.get(stream.streamId) ?? 0, stream.config, now);
      if (offset === front.firstOffset) return;
      const mayLoseMore = offset === front.runs.at(-1)?.endOffset && offset < front.nextOffset;
      // One trim after a longer look will do for both.
      if (mayLoseMore && maxRuns < RUNS_AT_ONCE) unfinished.push(stream);
      else if ((await trim({ stream, offset, epoch: front.epoch })) && mayLoseMore) unfinished.push(stream);
    });
    // The caller's turn lasts until all have ended, also when one fails.
    await Promise.allSettled(trims);
    await Promise.all(trims);
    await slicer.spend(group.length * (TRIM_WORK + maxRuns));
  }
  if (unfinished.length > 0)
    await trimWholeRuns(coordinator, unfinished, now, trim, Math.min(4 * maxRuns, RUNS_AT_ONCE));
}
