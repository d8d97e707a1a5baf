/**
 * Loads a stream's tracking from its segments. However long the stream is, it reads only the newest snapshot and the
 * deltas after it.
 */
import { lru } from '../base/lru.ts';
import type { FoundRun, RunCoordinator, StatusCoordinator } from '../coordinator/coordinator.ts';
import { decodeTracking, type TrackingEntry } from '../record/tracking-format.ts';
import { TrackingState } from '../record/tracking-state.ts';
import { CHUNK_TYPE } from '../segment/chunk-format.ts';
import { chunkTracking } from '../segment/chunk-reader.ts';
import { segmentCorrupt } from '../segment/errors.ts';
import { withoutLosing } from '../read/lost-objects.ts';
import type { SegmentAccess } from '../read/segment-access.ts';

/** The number of runs that are read in parallel, to hide the latency of a remote object store. */
const RUNS_AT_ONCE = 32;
const REMEMBERED_ENTRIES_MAX = 100_000;

/**
 * The amount of tracking after the newest snapshot, which opening a stream has to read in addition to that snapshot.
 */
export interface TrackingDebt {
  /** The encoded size of the entries. */
  readonly bytes: number;
  readonly runs: number;
}

export interface LoadedTracking {
  readonly state: TrackingState;
  readonly debt: TrackingDebt;
  /** The log start. */
  readonly firstOffset: number;
  /** Whether trimmed runs are being kept only because they hold tracking. The next snapshot lets them be deleted. */
  readonly held: boolean;
}

/**
 * `unflushed` has the tracking entries that were found in the WAL, in log order. They are applied after the segments'.
 */
export function loadTracking(
  coordinator: RunCoordinator & StatusCoordinator,
  segments: SegmentAccess,
  streamId: number,
  unflushed: readonly TrackingEntry[],
): Promise<LoadedTracking> {
  return withoutLosing(coordinator, () => readTracking(coordinator, segments, streamId, unflushed));
}

/** One attempt of `loadTracking`. It rejects if compaction has replaced an object since the runs were looked up. */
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
  // A flush may have written these entries to the segments by now. Applying them a second time gives the same state.
  state.apply(unflushed);
  const { firstOffset } = await coordinator.findRuns(streamId, 0, { maxRuns: 1, maxBytes: 1 });
  return { state, debt, firstOffset, held: holdsBelow(runs, firstOffset) };
}

/**
 * Takes the runs that a stream's tracking is loaded from, and returns whether the oldest has records, all of which are
 * trimmed.
 */
export function holdsBelow([oldest]: readonly FoundRun[], firstOffset: number): boolean {
  // The coordinator keeps every run from the newest snapshot on or, without a snapshot, from the first with tracking.
  // So looking at the oldest one is enough.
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

/**
 * Returns a caching version of `entriesOf`, for callers that load the same tracking repeatedly. A run never changes, so
 * the cache cannot go stale.
 */
export function rememberingReader(): EntriesReader {
  const known = lru<string, RunEntries>(REMEMBERED_ENTRIES_MAX, { weigh: ({ entries }) => entries.length });
  return async (segments, run) => {
    const key = `${run.objectKey} ${run.byteOffset}`;
    const found = known.get(key) ?? (await entriesOf(segments, run));
    known.set(key, found);
    return found;
  };
}
