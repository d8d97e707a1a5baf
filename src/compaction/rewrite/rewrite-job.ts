/** The message that takes a job to a pool worker, and what comes back. */
import type { JobKind } from '../../coordinator/job.ts';
import type { ObjectStoreDescriptor } from '../../object/object-store.ts';
import type { DeadEntries } from './page-rewriter.ts';
import type { SerializedLayout } from './layout.ts';

/** An object to read, as the coordinator knows it. */
export interface RewriteInput {
  readonly key: string;
  readonly bytes: number;
  /** Of its footer: 16 lower-case hexadecimal digits. */
  readonly checksum: string;
}

/** Plain data that survives `postMessage`. */
export interface RewriteJob {
  readonly type: 'rewrite';
  readonly kind: JobKind;
  readonly objects: ObjectStoreDescriptor;
  readonly storeId: Uint8Array;
  /** Coordinator time: what the outputs say about their age. */
  readonly createdAt: number;
  readonly inputs: readonly RewriteInput[];
  /** The bytes of the inputs by key, where these are inline objects. */
  readonly contents?: ReadonlyMap<string, Uint8Array> | undefined;
  readonly layout: SerializedLayout;
  /** One for each output, in order. */
  readonly keys: readonly string[];
  /** What to leave out of a feed's index. Default nothing. */
  readonly deadEntries?: DeadEntries | undefined;
  readonly tombstoneRetention: number;
  /** By stream id, what takes its place. */
  readonly streamRetentions?: ReadonlyMap<number, number>;
  /** By key, the commit times of the inputs that keep tombstones. */
  readonly compactedAt: ReadonlyMap<string, number>;
  /** The keys of the inputs that are packed. Default none. */
  readonly packedKeys?: ReadonlySet<string>;
  /** Input bytes per second. */
  readonly bytesPerSecond: number;
  /** What it may hold: `compaction.jobBytes`. */
  readonly memoryBytes: number;
  /** Whether it runs in the background, and so may wait for the jobs of other stores. Default false. */
  readonly mayWait?: boolean;
  /** Where keys go that do not fit in memory. Default the system's temporary directory. */
  readonly spillDirectory?: string | undefined;
  /** False on a full disk: such keys take more passes instead. Default true. */
  readonly spills?: boolean;
  /** The outputs are only measured. Default false. */
  readonly isDry?: boolean;
  /** Word 0 becomes 1 when the job is lost: the worker stops at its next chunk. */
  readonly cancel: SharedArrayBuffer;
}

export interface RewriteCounters {
  /** Bytes read from the inputs, and bytes of the outputs. */
  readBytes: number;
  writtenBytes: number;
  chunksPassed: number;
  chunksWritten: number;
  recordsRead: number;
  /** Records that are in no output: superseded, below the log start or truncated. */
  recordsDropped: number;
  /** The most that input buffers held at once. */
  peakBufferedBytes: number;
}

/** An object that the job wrote. */
export interface WrittenOutput {
  readonly key: string;
  readonly bytes: number;
  /** Of its footer: 16 lower-case hexadecimal digits. */
  readonly checksum: string;
  /** In the order of the layout and of their bytes, each `RUN_COLUMNS` numbers. */
  readonly runs: Float64Array;
  /** Key compaction left a tombstone in it for a later job. */
  readonly hasTombstones: boolean;
}

export interface RewriteResult {
  /** In the order in which they were finished. */
  readonly outputs: readonly WrittenOutput[];
  /** By stream id, the offset of the last tombstone that has expired. */
  readonly expired?: ReadonlyMap<number, number>;
  readonly counters: Readonly<RewriteCounters>;
}

/** Where rewrites run: worker threads in production, in place in a simulation. */
export interface CompactionRunner {
  rewrite(job: RewriteJob): Promise<RewriteResult>;
}
