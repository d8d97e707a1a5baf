/** A stream's tracking state out of its segments: one snapshot and the deltas behind it, however long the stream is. */
import { lru } from '../base/lru.ts';
import type { FoundRun, RunCoordinator, StatusCoordinator } from '../coordinator/coordinator.ts';
import { decodeTracking, type TrackingEntry } from '../record/tracking-format.ts';
import { TrackingState } from '../record/tracking-state.ts';
import { CHUNK_TYPE } from '../segment/chunk-format.ts';
import { chunkTracking } from '../segment/chunk-reader.ts';
import { segmentCorrupt } from '../segment/errors.ts';
import { withoutLosing } from '../read/lost-objects.ts';
import type { SegmentAccess } from '../read/segment-access.ts';

/** Runs read at once: objects may be far away. */
const RUNS_AT_ONCE = 32;
const REMEMBERED_ENTRIES_MAX = 100_000;

/** Tracking behind the newest snapshot: what opening had to read besides it. */
export interface TrackingDebt {
  /** Of entries. */
  readonly bytes: number;
  readonly runs: number;
}

export interface LoadedTracking {
  readonly state: TrackingState;
  readonly debt: TrackingDebt;
  /** Log start. */
  readonly firstOffset: number;
  /** Records below the log start are kept in objects for the tracking beside them alone, until the next snapshot. */
  readonly held: boolean;
}

/** `unflushed`: what frames of the WAL say behind the segments, in log order. */
export function loadTracking(
  coordinator: RunCoordinator & StatusCoordinator,
  segments: SegmentAccess,
  streamId: number,
  unflushed: readonly TrackingEntry[],
): Promise<LoadedTracking> {
  return withoutLosing(coordinator, () => readTracking(coordinator, segments, streamId, unflushed));
}

/** The same, once: rejects where an object was replaced meanwhile. */
export async function readTracking(
  coordinator: RunCoordinator & StatusCoordinator,
  segments: SegmentAccess,
  streamId: number,
  unflushed: readonly TrackingEntry[],
  read: EntriesReader = entriesOf,
): Promise<LoadedTracking> {
  const state = new TrackingState();
  const debt = { bytes: 0, runs: 0 };
  const runs = await coordinator.findTrackingRuns(streamId);
  for (let from = 0; from < runs.length; from += RUNS_AT_ONCE) {
    const group = runs.slice(from, from + RUNS_AT_ONCE);
    for (const entries of await Promise.all(group.map((run) => read(segments, run)))) {
      if (entries.isSnapshot) {
        state.replace(entries.entries);
        continue;
      }
      state.apply(entries.entries);
      debt.bytes += entries.bytes;
      debt.runs += 1;
    }
  }
  // These may be in the segments by now: applied again, they say the same.
  state.apply(unflushed);
  const { firstOffset } = await coordinator.findRuns(streamId, 0, { maxRuns: 1, maxBytes: 1 });
  return { state, debt, firstOffset, held: holdsBelow(runs, firstOffset) };
}

/** Whether the runs that the tracking of a stream is read from hold records of which none can be read any more. */
export function holdsBelow([oldest]: readonly FoundRun[], firstOffset: number): boolean {
  // All of them are kept for the newest snapshot, or for all tracking where there is none.
  return oldest !== undefined && oldest.records > 0 && oldest.endOffset <= firstOffset;
}

interface RunEntries {
  readonly entries: readonly TrackingEntry[];
  readonly bytes: number;
  readonly isSnapshot: boolean;
}

export async function entriesOf(segments: SegmentAccess, run: FoundRun): Promise<RunEntries> {
  const chunk = await segments.trackingChunk(run);
  const tracking = chunkTracking(chunk);
  const entries = decodeTracking(tracking);
  const isSnapshot = chunk.header.type === CHUNK_TYPE.trackingSnapshot;
  if (entries === undefined || isSnapshot !== run.trackingSnapshot) {
    const expected = run.trackingSnapshot ? 'a tracking snapshot' : 'tracking entries';
    throw segmentCorrupt(chunk.objectKey, chunk.position, `expected ${expected}`);
  }
  return { entries, bytes: tracking.length, isSnapshot };
}

export type EntriesReader = typeof entriesOf;

/** As `entriesOf`, for those who ask again and again. A run never changes, so it is read once. */
export function rememberingReader(): EntriesReader {
  const known = lru<string, RunEntries>(REMEMBERED_ENTRIES_MAX, { weigh: ({ entries }) => entries.length });
  return async (segments, run) => {
    const key = `${run.objectKey} ${run.byteOffset}`;
    const found = known.get(key) ?? (await entriesOf(segments, run));
    known.set(key, found);
    return found;
  };
}
