/**
 * Collects the compression settings and log starts that a flush job needs. A store may have very many streams, so only
 * those with frames in the job's slot generations are looked up.
 */
import { inSlices, type Sliced, Slicer } from '../base/slices.ts';
import { ONE_RUN, type RunCoordinator } from '../coordinator/coordinator.ts';
import { unlessGone } from '../coordinator/unless-gone.ts';
import type { ChunkForm } from '../record/chunk-form.ts';
import type { SealedSlot } from '../ring/producer.ts';
import type { FlushJob } from './flush-job.ts';
import { visitFrames } from './slot-frames.ts';

type Ring = Pick<FlushJob, 'ring' | 'geometry'>;

/**
 * If at most this many streams have a compression setting, the job gets them all. That costs less than walking the
 * frames to find which it needs.
 */
const CODECS_SENT_WHOLE = 256;
/**
 * This many log starts are queried at once. A query waits for any write of the manifest that is under way, and
 * concurrent queries share that wait.
 */
const QUERIES_AT_ONCE = 1_024;
const QUERY_WORK = 4;

function* visitStreams(
  { ring, geometry }: Ring,
  slots: readonly SealedSlot[],
  visit: (streamId: number) => void,
): Sliced<void> {
  const view = new DataView(ring);
  for (const slot of slots) yield* visitFrames(view, geometry, slot, visit);
}

export function* codecsIn(
  lane: Ring,
  slots: readonly SealedSlot[],
  codecs: ReadonlyMap<number, ChunkForm>,
): Sliced<ReadonlyMap<number, ChunkForm>> {
  if (codecs.size <= CODECS_SENT_WHOLE) return codecs;
  const needed = new Map<number, ChunkForm>();
  yield* visitStreams(lane, slots, (streamId) => {
    const codec = codecs.get(streamId);
    if (codec !== undefined) needed.set(streamId, codec);
  });
  return needed;
}

/** Returns the log starts of the streams in `slots` and in `others`, by stream id. Deleted streams are left out. */
export async function logStartsOf(
  coordinator: RunCoordinator,
  lane: Ring,
  slots: readonly SealedSlot[],
  others: Iterable<number>,
): Promise<Map<number, number>> {
  const slicer = new Slicer();
  const logStarts = new Map<number, number>();
  for (const streamId of others) logStarts.set(streamId, 0);
  await inSlices(
    visitStreams(lane, slots, (streamId) => logStarts.set(streamId, 0)),
    slicer,
  );
  const streamIds = [...logStarts.keys()];
  const ask = async (streamId: number): Promise<void> => {
    const found = await unlessGone(coordinator.findRuns(streamId, 0, ONE_RUN), undefined);
    if (found === undefined) logStarts.delete(streamId);
    else logStarts.set(streamId, found.firstOffset);
  };
  for (let from = 0; from < streamIds.length; from += QUERIES_AT_ONCE) {
    await Promise.all(streamIds.slice(from, from + QUERIES_AT_ONCE).map(ask));
    await slicer.spend(QUERY_WORK * Math.min(QUERIES_AT_ONCE, streamIds.length - from));
  }
  return logStarts;
}
