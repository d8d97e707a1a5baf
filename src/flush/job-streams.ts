/** What a flush job is told about streams: only about those in its fillings, however many the store has. */
import { type Coordinator, ONE_RUN } from '../coordinator/coordinator.ts';
import { unlessGone } from '../coordinator/unless-gone.ts';
import type { Compression } from '../record/stream-config.ts';
import type { SealedSlot } from '../ring/producer.ts';
import type { FlushJob } from './flush-job.ts';
import { visitFrames } from './slot-frames.ts';

type Ring = Pick<FlushJob, 'ring' | 'geometry'>;

/** Copying this many codecs to a worker costs less than walking the frames. */
const CODECS_SENT_WHOLE = 256;
/** A query waits for the manifest write under way, so many go together. */
const QUERIES_AT_ONCE = 1_024;

export function streamsIn({ ring, geometry }: Ring, slots: readonly SealedSlot[]): Set<number> {
  const view = new DataView(ring);
  const streamIds = new Set<number>();
  for (const slot of slots) visitFrames(view, geometry, slot, (streamId) => streamIds.add(streamId));
  return streamIds;
}

export function codecsIn(
  lane: Ring,
  slots: readonly SealedSlot[],
  codecs: ReadonlyMap<number, Compression>,
): ReadonlyMap<number, Compression> {
  if (codecs.size <= CODECS_SENT_WHOLE) return codecs;
  const needed = new Map<number, Compression>();
  for (const streamId of streamsIn(lane, slots)) {
    const codec = codecs.get(streamId);
    if (codec !== undefined) needed.set(streamId, codec);
  }
  return needed;
}

/** Deleted streams are left out. */
export async function logStartsOf(coordinator: Coordinator, streamIds: number[]): Promise<Map<number, number>> {
  const logStarts = new Map<number, number>();
  const ask = async (streamId: number): Promise<void> => {
    const found = await unlessGone(coordinator.findRuns(streamId, 0, ONE_RUN), undefined);
    if (found !== undefined) logStarts.set(streamId, found.firstOffset);
  };
  for (let from = 0; from < streamIds.length; from += QUERIES_AT_ONCE) {
    await Promise.all(streamIds.slice(from, from + QUERIES_AT_ONCE).map(ask));
  }
  return logStarts;
}
