/** Lag up to the newest record that exists: key compaction may have removed those at the end of a stream. */
import { ONE_RUN } from '../coordinator/coordinator.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import type { CursorTarget } from '../read/batch-cursor.ts';
import { Halt } from '../read/halt.ts';
import { type ConsumerOffset, lagOf } from '../tracking/consumers.ts';
import type { StreamContext } from './context.ts';
import { newestRecord } from './newest-record.ts';

/** `consumers` have their lag counted to the end of the stream, which stays where the last records cannot be read. */
export async function lagToNewestRecord(
  context: StreamContext,
  target: CursorTarget,
  consumers: ConsumerOffset[],
): Promise<ConsumerOffset[]> {
  const behind = consumers.find(({ lag }) => lag > 0);
  if (behind === undefined) return consumers;
  try {
    const { firstOffset, epoch } = await context.coordinator.findRuns(target.streamId, 0, ONE_RUN);
    const next = Math.max(behind.offset + 1, firstOffset) + behind.lag;
    const oldest = { offset: firstOffset, firstOffset, epoch, exact: false };
    const newest = (await newestRecord(context, target, oldest, next, {}, new Halt())) ?? firstOffset - 1;
    const range = { firstOffset, nextOffset: newest + 1 };
    // A trim since the lags were counted can put `next` beyond the end.
    return consumers.map((consumer) => ({ ...consumer, lag: Math.min(consumer.lag, lagOf(consumer.offset, range)) }));
  } catch (error) {
    if (isMillraceError(error)) return consumers;
    throw error;
  }
}
