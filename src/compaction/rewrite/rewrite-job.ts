/** The message that sends a job to a worker thread, and the result that comes back. */
import type { JobKind } from '../../coordinator/job.ts';
import type { ObjectStoreDescriptor } from '../../object/object-store.ts';
import type { DeadEntries } from './page-rewriter.ts';
import type { SerializedLayout } from './layout.ts';

/** An object to read, as the coordinator knows it. */
export interface RewriteInput {
  readonly key: string;
  readonly bytes: number;
  /** The checksum of its footer, as 16 lower-case hexadecimal digits. */
  readonly checksum: string;
}

/** Plain data that survives `postMessage`. */
export interface RewriteJob {
  readonly type: 'rewrite';
  readonly kind: JobKind;
  readonly objects: ObjectStoreDescriptor;
  readonly storeId: Uint8Array;
  /**
   * The coordinator's time when the job began. The outputs store it as their time of creation, and it counts as the
   * present when the job decides which tombstones have expired.
   */
  readonly createdAt: number;
  readonly inputs: readonly RewriteInput[];
  /** The contents of the inputs by key, if they are inline objects. */
  readonly contents?: ReadonlyMap<string, Uint8Array> | undefined;
  readonly layout: SerializedLayout;
  /** The reserved object key of each output, in the order of the layout. */
  readonly keys: readonly string[];
  /**
   * For a job on the index of a feed: the entries to drop, because the records that they point at are gone. Default
   * none.
   */
  readonly deadEntries?: DeadEntries | undefined;
  readonly tombstoneRetention: number;
  /** By stream id, how long key compaction keeps tombstones, for the streams that override `tombstoneRetention`. */
  readonly streamRetentions?: ReadonlyMap<number, number>;
  /**
   * By object key, the commit times of the inputs in which an earlier key compaction has left tombstones. Such a
   * tombstone's age counts from its input's commit time, unless an earlier rewrite has stored an older date in its
   * frame.
   */
  readonly compactedAt: ReadonlyMap<string, number>;
  /**
   * The keys of the inputs that an earlier job has already packed (stored as columns compressed with zstd), adding
   * Bloom filters where possible. This job can therefore copy their large, unchanged chunks as they are stored. Default
   * none.
   */
  readonly packedKeys?: ReadonlySet<string>;
  /** The limit on the bytes that the job reads per second. */
  readonly bytesPerSecond: number;
  /** The memory that the job plans with, in bytes. `rewrite.ts` says by how much it may exceed that. */
  readonly memoryBytes: number;
  /**
   * Whether the job may wait before it starts, if the jobs of all stores in the process share a limited amount of
   * memory. Only background jobs may. Default false.
   */
  readonly mayWait?: boolean;
  /**
   * The directory for the temporary file in which key compaction keeps the record keys that do not fit in memory.
   * Default the system's temporary directory.
   */
  readonly spillDirectory?: string | undefined;
  /**
   * Whether that file may be written. It is false on a full disk, and the job then reads a stream's records several
   * times, and compares a share of the keys each time. Default true.
   */
  readonly spills?: boolean;
  /** Whether the outputs are only measured, and not stored. Default false. */
  readonly isDry?: boolean;
  /**
   * The store's thread sets the first 32-bit word to 1 when the job is aborted or loses its lease. The worker then
   * stops at its next chunk.
   */
  readonly cancel: SharedArrayBuffer;
}

export interface RewriteCounters {
  /** Bytes read from the inputs, and bytes of the outputs. */
  readBytes: number;
  writtenBytes: number;
  chunksPassed: number;
  chunksWritten: number;
  recordsRead: number;
  /** Records that are in no output, because they were replaced by key, trimmed, truncated or expired tombstones. */
  recordsDropped: number;
  /** The most bytes that the input buffers held at once. */
  peakBufferedBytes: number;
}

/** An object that the job wrote. */
export interface WrittenOutput {
  readonly key: string;
  readonly bytes: number;
  /** The checksum of its footer, as 16 lower-case hexadecimal digits. */
  readonly checksum: string;
  /**
   * The output's runs, each as `RUN_COLUMNS` numbers. Their order is that of the layout, and also that in the object.
   */
  readonly runs: Float64Array;
  /** Whether key compaction has left a tombstone in the output, which a later job must drop. */
  readonly hasTombstones: boolean;
}

export interface RewriteResult {
  /** The outputs, in the order in which they were finished. */
  readonly outputs: readonly WrittenOutput[];
  /** By stream id, the offset of the last tombstone that has expired. */
  readonly expired?: ReadonlyMap<number, number>;
  readonly counters: Readonly<RewriteCounters>;
}

/** Runs the executor: on worker threads in production, and on the calling thread in a simulation. */
export interface CompactionRunner {
  rewrite(job: RewriteJob): Promise<RewriteResult>;
}
