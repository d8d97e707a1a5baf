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
   * The coordinator's time when the job began. The outputs store it as their time of creation, and tombstones expire by
   * it.
   */
  readonly createdAt: number;
  readonly inputs: readonly RewriteInput[];
  /** The contents of the inputs by key, if they are inline objects. */
  readonly contents?: ReadonlyMap<string, Uint8Array> | undefined;
  readonly layout: SerializedLayout;
  /** The reserved object key of each output, in the order of the layout. */
  readonly keys: readonly string[];
  /** The dead entries to remove, if the job prunes the index of a feed. Default none. */
  readonly deadEntries?: DeadEntries | undefined;
  readonly tombstoneRetention: number;
  /** By stream id, the `tombstoneRetention` of the streams that override the store's. */
  readonly streamRetentions?: ReadonlyMap<number, number>;
  /** By key, the commit times of the inputs that keep tombstones. */
  readonly compactedAt: ReadonlyMap<string, number>;
  /** The keys of the inputs that are packed. Default none. */
  readonly packedKeys?: ReadonlySet<string>;
  /** The limit on the bytes that the job reads per second. */
  readonly bytesPerSecond: number;
  /** The memory that the job may use, which is `compaction.jobBytes`. */
  readonly memoryBytes: number;
  /** Whether the job runs in the background, and so may wait for the jobs of other stores. Default false. */
  readonly mayWait?: boolean;
  /**
   * The directory for a temporary file of the keys that do not fit in memory. Default the system's temporary directory.
   */
  readonly spillDirectory?: string | undefined;
  /**
   * Whether that file may be written. It is false on a full disk, and the job then reads its inputs more often instead.
   * Default true.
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
  /** Records that are in no output, because they were replaced by key, trimmed or truncated. */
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
