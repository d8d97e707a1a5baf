/**
 * The flush job turns slot generations into one segment, in which each stream's records lie together. It reads the
 * ring's shared memory in place. It usually runs on a worker thread, but may run on the application's thread, as when a
 * store opens or closes.
 */
import { assert } from '../base/assert.ts';
import { viewOf } from '../base/bytes.ts';
import { CopyingWriter } from '../object/copying-writer.ts';
import type { ObjectStore, ObjectStoreDescriptor } from '../object/object-store.ts';
import type { RingGeometry } from '../ring/geometry.ts';
import type { SealedSlot } from '../ring/producer.ts';
import type { SegmentRun } from '../record/run.ts';
import type { ChunkForm } from '../record/chunk-form.ts';
import { GENTLE_WRITE_BYTES } from '../segment/paged-output.ts';
import { SegmentWriter } from '../segment/writer.ts';
import { type Frames, keptFrames, type KeptRuns } from './kept-frames.ts';
import { LoggedPieces } from './logged-pieces.ts';
import { RunWriter } from './run-writer.ts';
import { groupFrames } from './slot-frames.ts';
import { splitFrames, type SettledFrames, settleFrames, type StreamTruncation } from './stream-frames.ts';

/** A stream's whole tracking at the end of a slot generation, with the stream's next offset and epoch at that point. */
export interface TrackingSnapshot {
  /** The entries, encoded as `src/record/tracking-format.ts` describes. */
  readonly entries: Uint8Array;
  readonly nextOffset: number;
  readonly epoch: number;
}

/** The description of a job. It is plain data, so that `postMessage` can send it to a worker. */
export interface FlushJob {
  readonly type: 'flush';
  readonly ring: SharedArrayBuffer;
  readonly geometry: RingGeometry;
  /** Consecutive slot generations, oldest first. */
  readonly slots: readonly SealedSlot[];
  readonly storeId: Uint8Array;
  readonly objects: ObjectStoreDescriptor;
  readonly objectKey: string;
  readonly createdAt: number;
  /** By stream id, the form in which chunks are compressed. A stream without an entry gets the form `'lz4'`. */
  readonly compression: ReadonlyMap<number, ChunkForm>;
  /** The tracking snapshots to write, by stream id. A stream may have one without having any frame in the slots. */
  readonly snapshots: ReadonlyMap<number, TrackingSnapshot>;
  /**
   * Only for recovered slot generations: by id, the log start of each of the job's streams that still exists. The job
   * skips the other streams, and writes no records for a stream whose records in the slots are all trimmed.
   */
  readonly logStarts?: ReadonlyMap<number, number> | undefined;
  /** Deleted streams whose records must not be written. Default none. */
  readonly omitted?: ReadonlySet<number>;
  /** Whether the coordinator assigns the offsets at the commit. The frames then have local offsets. */
  readonly relative: boolean;
  /**
   * Only with `relative`: by stream id, the ascending local offsets at which a new run must start. Default none. `kept`
   * overrides this.
   */
  readonly splits?: ReadonlyMap<number, readonly number[]> | undefined;
  /** Only with `relative`, after a refused commit: the runs to write again. All other records are left out. */
  readonly kept?: KeptRuns | undefined;
  /**
   * Whether the job writes the segment in many small writes, so that the WAL gets the disk in between. The scheduler
   * asks for that only in a store with a WAL, for the store's own lane, while its appends are few.
   */
  readonly gentle: boolean;
  /** If the segment is no larger than this, the job also returns its bytes as `copy`. By default it never does. */
  readonly maxCopyBytes?: number;
}

export interface FlushedRun extends SegmentRun {
  /** Whether the run begins with a tracking snapshot. */
  readonly trackingSnapshot: boolean;
  /**
   * The offset at which the run starts in the ring's frames, whereas a relative run's `firstOffset` is 0. A run that is
   * written again keeps this start, even if its first records are left out.
   */
  readonly localOffset: number;
}

/** The result of a job. If `runs` is empty, the slots held nothing worth keeping, and no object was written. */
export interface FlushedSegment {
  readonly objectKey: string;
  readonly bytes: number;
  /** 16 lower-case hexadecimal digits, or empty if no object was written. */
  readonly checksum: string;
  readonly runs: readonly FlushedRun[];
  /** How many of the records are pages of a feed's index, and not records of the user. Default 0. */
  readonly pages?: number;
  /** All the bytes of the segment, for the read cache, if the job's `maxCopyBytes` allows that. */
  readonly copy?: Uint8Array | undefined;
  /** The truncations that may remove records from older segments. The commit applies them. */
  readonly truncations: readonly (StreamTruncation & { readonly streamId: number })[];
}

/**
 * Writes the segment, and calls `pause` between the chunks of a run, so that the caller can let other threads use the
 * processor. If writing fails, it discards the unfinished object.
 */
export async function runFlushJob(job: FlushJob, objects: ObjectStore, pause?: () => void): Promise<FlushedSegment> {
  const { bytes, groups } = framesOf(job);
  const view = viewOf(bytes);
  const logged = new LoggedPieces(job.ring, job.geometry, job.slots);
  const { storeId, objectKey, createdAt } = job;
  const facts = { storeId, objectKey, createdAt };
  const sink = await objects.create(objectKey);
  const copying = job.maxCopyBytes === undefined ? undefined : new CopyingWriter(sink, job.maxCopyBytes);
  const writer = new SegmentWriter(copying ?? sink, facts, job.gentle ? GENTLE_WRITE_BYTES : undefined);
  const runWriter = new RunWriter(writer, bytes, view, job.relative, logged, pause);
  const runs: FlushedRun[] = [];
  const truncations: FlushedSegment['truncations'][number][] = [];
  let pages = 0;
  try {
    for (const { streamId, positions } of groups) {
      const logStart = job.logStarts === undefined ? 0 : job.logStarts.get(streamId);
      if (logStart === undefined || job.omitted?.has(streamId) === true) continue;
      const snapshot = job.snapshots.get(streamId);
      const settled = positions.length === 0 ? nothingAt(snapshot) : settleFrames(view, positions);
      if (settled.truncation !== undefined) truncations.push({ streamId, ...settled.truncation });
      const compression = job.compression.get(streamId) ?? 'lz4';
      const isTrimmed = settled.nextOffset <= logStart;
      const splits = job.kept?.get(streamId)?.map(([first]) => first?.at ?? 0) ?? job.splits?.get(streamId);
      for (const piece of splits === undefined ? [settled] : splitFrames(view, settled, splits)) {
        const run =
          (snapshot === undefined && !isTrimmed ? runWriter.writeNow(streamId, piece, compression) : undefined) ??
          (await runWriter.write(streamId, piece, compression, snapshot?.entries, isTrimmed));
        if (run === undefined) continue;
        if (piece.hasPages === true) pages += run.records;
        runs.push(flushedRun(run, snapshot !== undefined, piece.firstOffset));
      }
    }
    if (runs.length === 0) {
      await writer.abort();
      return { objectKey, bytes: 0, checksum: '', runs, truncations };
    }
    const segment = await writer.finish();
    const checksum = segment.checksum.toString(16).padStart(16, '0');
    return {
      objectKey,
      bytes: segment.bytes,
      checksum,
      runs,
      pages,
      truncations,
      ...(copying && { copy: copying.copy() }),
    };
  } catch (error) {
    await writer.abort();
    throw error;
  }
}

function framesOf({ ring, geometry, slots, snapshots, kept }: FlushJob): Frames {
  const groups = groupFrames(new DataView(ring), geometry, slots, snapshots.keys());
  const frames = { bytes: new Uint8Array(ring), groups };
  return kept === undefined ? frames : keptFrames(frames, kept);
}

/** The fields are listed because an object spread costs 7 µs for each run, and a flush may have thousands of runs. */
function flushedRun(run: SegmentRun, trackingSnapshot: boolean, localOffset: number): FlushedRun {
  return {
    streamId: run.streamId,
    firstOffset: run.firstOffset,
    nextOffset: run.nextOffset,
    records: run.records,
    userBytes: run.userBytes,
    trackingBytes: run.trackingBytes,
    firstTimestamp: run.firstTimestamp,
    lastTimestamp: run.lastTimestamp,
    epoch: run.epoch,
    byteOffset: run.byteOffset,
    byteLength: run.byteLength,
    chunks: run.chunks,
    trackingSnapshot,
    localOffset,
  };
}

function nothingAt(snapshot: TrackingSnapshot | undefined): SettledFrames {
  assert(snapshot !== undefined, 'a stream without frames is there for its snapshot');
  const { nextOffset, epoch } = snapshot;
  return { frames: [], firstOffset: nextOffset, nextOffset, epoch, tracking: [], truncation: undefined };
}
