/** What a flush job is told about streams: only about those in its slot generations, however many the store has. */
import { inSlices, type Sliced, Slicer } from '../base/slices.ts';
import { ONE_RUN, type RunCoordinator } from '../coordinator/coordinator.ts';
import { unlessGone } from '../coordinator/unless-gone.ts';
import type { ChunkForm } from '../record/chunk-form.ts';
import type { SealedSlot } from '../ring/producer.ts';
import type { FlushJob } from './flush-job.ts';
import { visitFrames } from './slot-frames.ts';

type Ring = Pick<FlushJob, 'ring' | 'geometry'>;

/** Copying this many codecs to a worker costs less than walking the frames. */
const CODECS_SENT_WHOLE = 256;
/** A query waits for the manifest write under way, so many go together. */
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

/** Of the streams in the slot generations, and of `others`. Deleted streams are left out. */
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
