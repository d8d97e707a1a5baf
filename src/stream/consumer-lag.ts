/** Lag up to the newest record that exists: key compaction may have removed those at the end of a stream. */
import { ONE_RUN } from '../coordinator/coordinator.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import type { CursorTarget } from '../read/batch-cursor.ts';
import { Halt } from '../read/halt.ts';
import type { ConsumerOffset } from '../tracking/consumers.ts';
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
  const next = behind.offset + behind.lag + 1;
  try {
    const { firstOffset, epoch } = await context.coordinator.findRuns(target.streamId, 0, ONE_RUN);
    const oldest = { offset: firstOffset, firstOffset, epoch, exact: false };
    const newest = (await newestRecord(context, target, oldest, next, {}, new Halt())) ?? firstOffset - 1;
    return consumers.map((consumer) => ({ ...consumer, lag: Math.max(0, newest - consumer.offset) }));
  } catch (error) {
    if (isMillraceError(error)) return consumers;
    throw error;
  }
}
