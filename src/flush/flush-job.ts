/**
 * The flush job: turns a slot generation of the ring into one segment in which each stream's records lie together. Runs
 * in a pool worker, or where a store is opened or closed, and reads the ring's memory in place.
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

/** What is known of a stream's consumers and publishers as a slot generation ends, and where the stream is by then. */
export interface TrackingSnapshot {
  /** In the form of `src/record/tracking-format.ts`. */
  readonly entries: Uint8Array;
  readonly nextOffset: number;
  readonly epoch: number;
}

/** Plain data that survives `postMessage`. */
export interface FlushJob {
  readonly type: 'flush';
  readonly ring: SharedArrayBuffer;
  readonly geometry: RingGeometry;
  /** Slot generations that follow each other, oldest first. */
  readonly slots: readonly SealedSlot[];
  readonly storeId: Uint8Array;
  readonly objects: ObjectStoreDescriptor;
  readonly objectKey: string;
  readonly createdAt: number;
  /** Streams that are flushed without LZ4. */
  readonly compression: ReadonlyMap<number, ChunkForm>;
  /** As of the end of the slot generation, by stream; also of streams that have no frame in it. */
  readonly snapshots: ReadonlyMap<number, TrackingSnapshot>;
  /** Of its streams that still exist, by id: what is dead need not be written. Default: everything is. */
  readonly logStarts?: ReadonlyMap<number, number> | undefined;
  /** Deleted streams whose records must not be written. Default none. */
  readonly omitted?: ReadonlySet<number>;
  /** The coordinator assigns offsets: those in the frames are counted by this process. */
  readonly relative: boolean;
  /** Where offsets are relative: by stream, the ascending local offsets at which a new run starts. Default none. */
  readonly splits?: ReadonlyMap<number, readonly number[]> | undefined;
  /** Where offsets are relative: only these runs are written, in place of those that `splits` would make. */
  readonly kept?: KeptRuns | undefined;
  /** Ingest is light: it writes in small pieces, between which the log has its turn. */
  readonly gentle: boolean;
  /** A segment up to this size is also returned, as `copy`. Default none is. */
  readonly maxCopyBytes?: number;
}

/** A run, and whether it begins with a tracking snapshot. */
export interface FlushedRun extends SegmentRun {
  readonly trackingSnapshot: boolean;
  /** First offset in the frames: differs from `firstOffset` in a relative run. */
  readonly localOffset: number;
}

/** The segment; without runs there is none, for the slot generation held nothing to keep. */
export interface FlushedSegment {
  readonly objectKey: string;
  readonly bytes: number;
  /** 16 lower-case hexadecimal digits. */
  readonly checksum: string;
  readonly runs: readonly FlushedRun[];
  /** How many of the runs' records are pages of feeds. Default none. */
  readonly pages?: number;
  /** All its bytes, for the read cache. */
  readonly copy?: Uint8Array | undefined;
  /** Streams that go on below what older segments hold. */
  readonly truncations: readonly (StreamTruncation & { readonly streamId: number })[];
}

/** Writes the segment, with a `pause` between a run's chunks. Nothing is left in the object store if it rejects. */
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

/** Spelled out: a spread here costs 7 us a run, and a slot generation may have thousands. */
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
