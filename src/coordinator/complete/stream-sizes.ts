/** The sizes of many streams, in one request where the coordinator can do that. */
import { sideBySide } from '../../base/side-by-side.ts';
import { isMillraceError } from '../../errors/millrace-error.ts';
import type { Coordinator, StreamTotals } from '../coordinator.ts';

export interface StreamSize extends Pick<
  StreamTotals,
  'firstOffset' | 'nextOffset' | 'epoch' | 'storedBytes' | 'heldBytes'
> {
  readonly streamId: number;
}

interface SizeQueries extends Pick<Coordinator, 'streamTotals'> {
  streamSizes?(streamIds: readonly number[]): Promise<StreamSize[]>;
}

/** Calls `take` with each answer as it arrives, before a flush can outdate it. Leaves out streams that are gone. */
export async function eachStreamSize(
  coordinator: SizeQueries,
  streamIds: readonly number[],
  take: (size: StreamSize) => void,
): Promise<void> {
  if (coordinator.streamSizes !== undefined) {
    for (const size of await coordinator.streamSizes(streamIds)) take(size);
    return;
  }
  await sideBySide(streamIds, async (streamId) => {
    try {
      take({ ...(await coordinator.streamTotals(streamId)), streamId });
    } catch (error) {
      if (!isMillraceError(error, 'ERR_MILLRACE_STREAM_NOT_FOUND')) throw error;
    }
  });
}
