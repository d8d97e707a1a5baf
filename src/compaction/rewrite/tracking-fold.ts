/**
 * Combines the tracking of a run's parents. A stream's *needed* tracking is its newest snapshot, if any, and the deltas
 * after it. The result is a snapshot if the needed tracking begins in these parents, and a delta otherwise.
 */
import { assert } from '../../base/assert.ts';
import { decodeTracking, encodeTracking, type TrackingEntry } from '../../record/tracking-format.ts';
import { coalesce, TrackingState } from '../../record/tracking-state.ts';
import { CHUNK_TYPE, trackingBytesOf } from '../../segment/chunk-format.ts';
import { chunkTracking, type StoredChunk } from '../../segment/chunk-reader.ts';
import { segmentCorrupt } from '../../segment/errors.ts';
import type { LayoutRun } from './layout.ts';
import type { ParentReader } from './parent-reader.ts';

/**
 * Once this many tracking updates have been collected, those for the same reference are combined. That bounds memory,
 * and does not limit how many references a stream may have.
 */
const ENTRIES_MAX = 65_536;

/**
 * Reads the parents that hold needed tracking, and returns it encoded, or `undefined` if there is nothing to write.
 * Even an empty snapshot is written, because without it the store would load the outdated tracking of older runs.
 */
export async function foldTracking(reader: ParentReader, run: LayoutRun): Promise<Uint8Array | undefined> {
  const state = new TrackingState();
  let entries: TrackingEntry[] = [];
  for (const parent of run.parents) {
    if (parent.tracking !== true) continue;
    for await (const chunk of reader.chunks(parent, run.streamId, true)) {
      const found = entriesOf(chunk);
      if (run.snapshot) {
        if (chunk.header.type === CHUNK_TYPE.trackingSnapshot) state.replace(found);
        else state.apply(found);
        continue;
      }
      assert(chunk.header.type !== CHUNK_TYPE.trackingSnapshot, 'a snapshot is the oldest tracking that is needed');
      entries.push(...found);
      if (entries.length > ENTRIES_MAX) entries = coalesce(entries);
    }
  }
  if (run.snapshot) return encodeTracking(state.snapshot());
  return entries.length === 0 ? undefined : encodeTracking(coalesce(entries));
}

function entriesOf(chunk: StoredChunk): TrackingEntry[] {
  if (trackingBytesOf(chunk.header) === 0) return [];
  const entries = decodeTracking(chunkTracking(chunk));
  if (entries !== undefined) return entries;
  throw segmentCorrupt(chunk.objectKey, chunk.position, 'its tracking entries do not fit their length');
}
