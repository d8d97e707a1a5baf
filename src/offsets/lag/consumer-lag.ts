/** Corrects consumers' lags for *gaps*: offsets that no longer have a record, usually because of key compaction. */
import { READ_COST } from '../../base/loop-share.ts';
import { ONE_RUN } from '../../coordinator/coordinator.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import { Halt } from '../../read/halt.ts';
import { withoutLosing } from '../../read/lost-objects.ts';
import { isDense, RUNS_AT_ONCE } from '../../read/run-counts.ts';
import type { StreamDescription } from '../../record/stream-config.ts';
import { lagOf } from '../consumers.ts';
import type { ConsumerOffset, LagUnit } from '../../stream/stream-offsets.ts';
import type { StreamContext } from '../../stream/context.ts';
import { newestRecord } from '../../stream/newest-record.ts';

const NEAR_RUNS = { maxRuns: 16, maxBytes: Infinity };

/**
 * Takes `consumers` whose lag is the number of offsets up to the end of the stream. With the unit `'records'`, it
 * subtracts all gaps. With `'offsets'`, it subtracts only a gap at the very end of the stream, after the newest record
 * that still exists. If a read fails, it calls `onFailure` and returns the lags unchanged. The given lag of an
 * overtaken consumer must count from `logStart`, not from its offset.
 */
export async function lagsIn(
  unit: LagUnit,
  context: StreamContext,
  stream: StreamDescription,
  consumers: ConsumerOffset[],
  logStart: number = 0,
  onFailure?: () => void,
): Promise<ConsumerOffset[]> {
  const behind = consumers.find(({ lag }) => lag > 0);
  if (behind === undefined) return consumers;
  const { coordinator } = context;
  try {
    const startOf = ({ offset }: ConsumerOffset): number => Math.max(offset + 1, logStart);
    const next = startOf(behind) + behind.lag;
    if (unit === 'records') {
      const starts = consumers.map(startOf);
      const slowest = starts.reduce((least, start) => Math.min(least, start));
      if (!(await mayHaveGaps(context, stream, slowest))) return consumers;
      const gaps = await withoutLosing(coordinator, () => gapsFrom(context, stream.streamId, starts, next));
      return consumers.map((consumer) => ({
        ...consumer,
        lag: Math.max(0, consumer.lag - (gaps.get(startOf(consumer)) ?? 0)),
      }));
    }
    const { firstOffset, epoch } = await coordinator.findRuns(stream.streamId, 0, ONE_RUN);
    const oldest = { offset: firstOffset, firstOffset, epoch, exact: false };
    const newest = (await newestRecord(context, stream, oldest, next, {}, new Halt())) ?? firstOffset - 1;
    const range = { firstOffset, nextOffset: newest + 1 };
    return consumers.map((consumer) => ({ ...consumer, lag: lagOf(consumer.offset, range) }));
  } catch (error) {
    if (!isMillraceError(error)) throw error;
    onFailure?.();
    return consumers;
  }
}

/**
 * A cheap test for gaps at or after `from`, which saves most streams a walk over all their runs. The stream's settings
 * are not enough to tell: key compaction that was turned off since, or a repair that dropped the unreadable records of
 * a corrupt store, can have left gaps anywhere.
 */
async function mayHaveGaps(
  { coordinator, segments }: StreamContext,
  { streamId, config }: StreamDescription,
  from: number,
): Promise<boolean> {
  if (config.cleanup === 'compact') return true;
  const near = await coordinator.findRuns(streamId, from, NEAR_RUNS);
  if (near.firstOffset > from || !near.runs.every(isDense)) return true;
  if ((near.runs.at(-1)?.endOffset ?? Infinity) >= near.nextOffset) return false;
  const { firstOffset, nextOffset, records, epoch } = await coordinator.streamTotals(streamId);
  if (records !== nextOffset - firstOffset) return true;
  // The totals can hide gaps: if a trim has removed part of a run with gaps, `records` still counts all records of that
  // run, and the trimmed ones may make up for the missing ones.
  const { runs } = await coordinator.findRuns(streamId, 0, ONE_RUN);
  return !runs.every(isDense) || segments.counts.mayHideGaps(coordinator, streamId, epoch);
}

/**
 * For each offset in `starts` that is already flushed, counts the offsets without a record from there up to `next`. One
 * walk over the runs serves all starts.
 */
async function gapsFrom(
  { coordinator, segments: { counts }, tail, loopShare, closing }: StreamContext,
  streamId: number,
  starts: readonly number[],
  next: number,
): Promise<Map<number, number>> {
  // Stop where the unflushed records begin. They have no gaps, and after a truncation they replace whatever the
  // segments still hold at the same offsets.
  const end = Math.min(next, tail.unflushed.firstOffset(streamId) ?? Infinity);
  const ahead = [...new Set(starts)].sort((left, right) => right - left);
  const gapsBefore = new Map<number, number>();
  let gaps = 0;
  /**
   * If `at` is one of `starts`, saves the number of gaps before it. Returns the offset up to which to count next: the
   * next start, but at most `limit` and `end`.
   */
  const step = (at: number, limit: number): number => {
    if (ahead.at(-1) === at) gapsBefore.set(ahead.pop() as number, gaps);
    return Math.min(limit, end, ahead.at(-1) ?? end);
  };
  for (let at = ahead.at(-1) ?? end; at < end;) {
    const { firstOffset, runs } = await coordinator.findRuns(streamId, at, RUNS_AT_ONCE);
    // Offsets that were trimmed after the lags were counted have no records either, so they count as a gap.
    while (at < Math.min(firstOffset, end)) {
      const to = step(at, firstOffset);
      gaps += to - at;
      at = to;
    }
    if (runs.length === 0) break;
    for (const run of runs) {
      while (at < Math.min(run.endOffset, end)) {
        await loopShare.pause(READ_COST);
        closing.throwIfAborted();
        const to = step(at, run.endOffset);
        const passed = await counts.below(run, at);
        gaps += to - at - ((await counts.below(run, to)) - passed);
        at = to;
      }
    }
  }
  return new Map([...gapsBefore].map(([start, before]) => [start, gaps - before]));
}
