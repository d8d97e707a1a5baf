/** What a store needs of its writing side, whether a WAL or the object store makes appends durable. */
import type { FlushScheduler } from '../../flush/scheduler.ts';
import type { Memtable } from '../../memtable/memtable.ts';
import type { Lane } from '../../append/lane.ts';
import type { Producers } from '../producers/producers.ts';
import type { Trackers } from '../../tracking/trackers.ts';
import type { WalErasure } from './wal-erasure.ts';
import type { CompressionState } from '../../wal/compression-state.ts';

/** Frames that are in no segment, and how far they are durable. */
export interface UnflushedMemory {
  readonly memtable: Memtable;
  readonly durableEnd: number;
}

export interface StoreWriter {
  readonly lane: Lane;
  readonly flush: FlushScheduler;
  readonly trackers: Trackers;
  /** The lane that takes a stream's appends; throws `ERR_MILLRACE_STREAM_HELD` when that is another thread's. */
  laneFor(streamId: number): Lane;
  /** Where records of the stream are that are in no segment yet. */
  memoryOf(streamId: number): UnflushedMemory;
  /** The rings of all lanes that were in use since the opening, by lane. Absent without a WAL. */
  readonly rings?: ReadonlyMap<number, SharedArrayBuffer>;
  /** Lanes of other threads; `undefined` without a WAL. */
  readonly producers: Producers | undefined;
  /** Absent without a WAL. */
  readonly erasure?: Pick<WalErasure, 'noteDeadline' | 'catchUp'>;
  /**
   * Appends get their offsets here and are read from memory once they are durable. Otherwise the coordinator assigns
   * them at the commit, and records are read from objects alone.
   */
  readonly assignsOffsets: boolean;
  /** How the WAL is written; `starting` until its worker has probed its files, `none` without a WAL. */
  readonly mode: 'starting' | 'direct' | 'buffered' | 'none';
  /** Without a WAL: what a slot holds unless a batch makes it grow. */
  readonly usualSlotBytes?: number;
  /** Of the WAL, where there is one. */
  readonly compression?: CompressionState;
  /** Called when a filling is committed. The store sets it. */
  onCommitted: () => void;
  /** Moves everything appended so far into segments. */
  flushAll(): Promise<void>;
  /** As `flushAll` for the store's own lane: it waits for no other thread. Absent without a WAL. */
  flushOwn?(): Promise<void>;
  /** Flushes, then stops. */
  close(): Promise<void>;
}
