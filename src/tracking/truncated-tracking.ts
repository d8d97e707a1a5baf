/**
 * Preserves a stream's tracking across a truncation that recovery finds in the WAL. A truncation removes the newest
 * runs and the tracking in them, perhaps including the newest snapshot. So the segment that commits a truncation must
 * contain a new snapshot. Normally the stream's tracker supplies it. During recovery no tracker exists yet, so this
 * file builds the snapshot.
 */
import type { Announcer } from '../base/channels.ts';
import { inSlices, visit } from '../base/slices.ts';
import type { RunCoordinator, StatusCoordinator } from '../coordinator/coordinator.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import type { FlushJob, TrackingSnapshot } from '../flush/flush-job.ts';
import { FRAME_KIND } from '../record/frame-format.ts';
import { encodeTracking } from '../record/tracking-format.ts';
import { trackingIn } from '../record/tracking-frames.ts';
import type { SegmentAccess } from '../read/segment-access.ts';
import { type LoadedTracking, loadTracking } from './tracking-loader.ts';
import type { RecoveredFrame } from '../wal/recovered-frames.ts';
import type { RecoveredLane } from '../wal/recovery.ts';

/** The snapshots for each slot generation that holds a truncation, by its sequence number. */
export type TruncationSnapshots = ReadonlyMap<number, FlushJob['snapshots']>;

/** The number of streams whose tracking is read in parallel, to hide the latency of a remote object store. */
const STREAMS_AT_ONCE = 16;
/** The work that `inSlices` counts for looking at one frame. */
const FRAME_COST = 0.25;

export interface TruncationSources {
  readonly coordinator: RunCoordinator & StatusCoordinator;
  readonly segments: SegmentAccess;
  readonly announcer: Announcer;
}

/** Builds a snapshot for each truncated stream, as of the end of each slot generation in which it was truncated. */
export async function snapshotsOfTruncations(
  sources: TruncationSources,
  ring: SharedArrayBuffer,
  { frames }: RecoveredLane,
): Promise<TruncationSnapshots> {
  const truncated = new Map<number, RecoveredFrame[]>();
  await inSlices(
    visit(
      frames,
      FRAME_COST,
      ({ header }) => header.kind === FRAME_KIND.truncation && truncated.set(header.streamId, []),
    ),
  );
  if (truncated.size > 0)
    await inSlices(visit(frames, FRAME_COST, (frame) => truncated.get(frame.header.streamId)?.push(frame)));
  const bySlotGeneration = new Map<number, Map<number, TrackingSnapshot>>();
  const streams = [...truncated];
  for (let from = 0; from < streams.length; from += STREAMS_AT_ONCE) {
    const group = streams.slice(from, from + STREAMS_AT_ONCE);
    const loaded = await Promise.all(group.map(([streamId]) => load(sources, streamId)));
    for (const [index, [streamId, held]] of group.entries()) {
      const tracking = loaded[index];
      if (tracking === undefined) continue;
      for (const [slotSequence, snapshot] of replay(tracking, new DataView(ring), held)) {
        bySlotGeneration.getOrInsertComputed(slotSequence, () => new Map()).set(streamId, snapshot);
      }
    }
  }
  return bySlotGeneration;
}

/**
 * Returns `undefined` if the stream's tracking is corrupt, so that the store can still open. The error is announced
 * now, because the flush that follows may truncate the corrupt run, and the loss would then go unnoticed.
 */
async function load(
  { coordinator, segments, announcer }: TruncationSources,
  streamId: number,
): Promise<LoadedTracking | undefined> {
  try {
    return await loadTracking(coordinator, segments, streamId, []);
  } catch (error) {
    if (!isMillraceError(error) || error.retryable) throw error;
    announcer.tell('error', () => ({ where: 'flush' as const, error }));
    return undefined;
  }
}

/**
 * Applies the stream's frames, and returns a snapshot for the end of each slot generation that truncates the stream.
 */
function replay(
  { state }: LoadedTracking,
  view: DataView,
  frames: readonly RecoveredFrame[],
): Map<number, TrackingSnapshot> {
  const snapshots = new Map<number, TrackingSnapshot>();
  const truncating = new Set(
    frames.filter(({ header }) => header.kind === FRAME_KIND.truncation).map((f) => f.slotSequence),
  );
  for (const [index, { header, at, slotSequence }] of frames.entries()) {
    state.apply(trackingIn(view, at, header));
    if (!truncating.has(slotSequence) || frames[index + 1]?.slotSequence === slotSequence) continue;
    const entries = encodeTracking(state.snapshot());
    snapshots.set(slotSequence, { entries, nextOffset: header.firstOffset + header.offsetSpan, epoch: header.epoch });
  }
  return snapshots;
}
