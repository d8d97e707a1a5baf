/**
 * Whether a store has the content of segments that it never committed. A copy of a running store makes such segments
 * when it recovers, out of the same WAL that the store flushes itself.
 */
import { isDeepStrictEqual } from 'node:util';
import { sideBySide } from '../base/side-by-side.ts';
import type { FoundRun } from '../coordinator/coordinator.ts';
import type { SnapshotRow } from '../coordinator/manifest/snapshot-rows.ts';
import type { SegmentAccess } from '../read/segment-access.ts';
import { isIndexName } from '../record/feed-definition.ts';
import type { RecordBatch } from '../record/record-batch.ts';
import { TrackingState } from '../record/tracking-state.ts';
import { entriesOf } from '../tracking/tracking-loader.ts';
import type { Outline } from './outline.ts';

/** The heap may have no room for the runs of all streams. */
const STREAMS_AT_ONCE = 8_192;

interface Image {
  readonly outline: Outline;
  visit(add: (row: SnapshotRow) => void): Promise<void>;
}

interface StreamRuns {
  readonly firstOffset: number;
  readonly runs: FoundRun[];
}

/** `foreign` has the keys of those segments in `backup`. */
export async function holdsForeignRuns(
  segments: SegmentAccess,
  store: Image,
  backup: Image,
  foreign: ReadonlySet<string>,
): Promise<boolean> {
  const waiting: number[] = [];
  await backup.visit((row) => {
    if (row.type !== 'run' || waiting.at(-1) === row.run.streamId) return;
    if (foreign.has(backup.outline.foundRun(row).objectKey)) waiting.push(row.run.streamId);
  });
  let holds = true;
  while (holds && waiting.length > 0) {
    const ids = new Set(waiting.splice(0, STREAMS_AT_ONCE));
    const own = await runsOf(store, ids);
    await sideBySide([...(await runsOf(backup, ids))], async ([id, { firstOffset, runs }]) => {
      if (!holds) return;
      const ours = own.get(id)?.runs ?? [];
      const theirs = runs.filter(({ objectKey }) => foreign.has(objectKey));
      if (!(await hasRecords(segments, ours, theirs, firstOffset))) holds = false;
      else if (theirs.some(hasTracking) && !(await hasOffsets(segments, ours, runs))) holds = false;
    });
  }
  return holds;
}

/** Leaves out the indexes of feeds, which follow from the other streams. */
async function runsOf(image: Image, ids: ReadonlySet<number>): Promise<Map<number, StreamRuns>> {
  const streams = new Map<number, StreamRuns>();
  await image.visit((row) => {
    if (row.type === 'stream' && ids.has(row.streamId) && !isIndexName(row.name))
      streams.set(row.streamId, { firstOffset: row.firstOffset, runs: [] });
    if (row.type === 'run') streams.get(row.run.streamId)?.runs.push(image.outline.foundRun(row));
  });
  return streams;
}

/** The last record vouches for earlier ones that the store has trimmed or compacted away. */
async function hasRecords(
  segments: SegmentAccess,
  ours: readonly FoundRun[],
  theirs: readonly FoundRun[],
  firstOffset: number,
): Promise<boolean> {
  const from = Math.max(firstOffset, theirs[0]?.firstOffset ?? 0);
  const own = batchesOf(segments, ours, from);
  let held: RecordBatch | undefined;
  let hasLast = true;
  try {
    for await (const batch of batchesOf(segments, theirs, from)) {
      for (const record of batch) {
        while (held === undefined || held.nextOffset <= record.offset) {
          held = (await own.next()).value;
          if (held === undefined) return false;
        }
        const found = held.find(record.offset);
        hasLast = found !== undefined;
        if (hasLast && !isDeepStrictEqual(found, record)) return false;
      }
    }
    return hasLast;
  } finally {
    await own.return(undefined);
  }
}

async function* batchesOf(
  segments: SegmentAccess,
  runs: readonly FoundRun[],
  from: number,
): AsyncGenerator<RecordBatch, undefined> {
  for (const run of runs) if (run.records > 0 && run.endOffset > from) yield* segments.scan(run, from);
}

/** Consumers may have moved on, but only in a segment that the backup lacks: otherwise a rewind was lost. */
async function hasOffsets(
  segments: SegmentAccess,
  ours: readonly FoundRun[],
  theirs: readonly FoundRun[],
): Promise<boolean> {
  const [own, other] = [await offsetsOf(segments, ours), await offsetsOf(segments, theirs)];
  const newest = ours.findLast(hasTracking)?.objectKey;
  if (theirs.some(({ objectKey }) => objectKey === newest)) return isDeepStrictEqual(own, other);
  return [...other].every(([reference, offset]) => offset <= (own.get(reference) ?? -1));
}

async function offsetsOf(segments: SegmentAccess, runs: readonly FoundRun[]): Promise<Map<string, number>> {
  const state = new TrackingState();
  const snapshot = runs.findLastIndex((run) => run.trackingSnapshot);
  for (const run of runs.slice(Math.max(0, snapshot)).filter(hasTracking))
    state.apply((await entriesOf(segments, run)).entries);
  return new Map(state.offsets);
}

function hasTracking(run: FoundRun): boolean {
  return run.trackingSnapshot || run.trackingBytes > 0;
}
