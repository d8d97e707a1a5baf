/** What a store needs of its writing side, whether a WAL or the object store makes appends durable. */
import type { ChangeGate } from '../../base/change-gate.ts';
import type { FlushReason } from '../../base/channels.ts';
import type { MillraceError } from '../../errors/millrace-error.ts';
import type { LocalCoordinator } from '../../coordinator/embedded-coordinator.ts';
import type { FlushLane, FlushScheduler } from '../../flush/scheduler.ts';
import type { Memtable } from '../../memtable/memtable.ts';
import type { LaneStart, SealedSlot } from '../../ring/producer.ts';
import type { Lane } from '../../append/lane.ts';
import type { Producers } from '../producers/producers.ts';
import type { Trackers } from '../../tracking/trackers.ts';
import type { DueFlushes } from './due-flushes.ts';
import type { WalErasure } from './wal-erasure.ts';
import type { CompressionState } from '../../wal/compression-state.ts';
import type { LaneRing } from '../../wal/growing-file.ts';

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
  /** What a slot holds unless a batch makes it grow. */
  readonly usualSlotBytes: number;
  /** Called when a filling is committed. The store sets it. */
  onCommitted: () => void;
  /** Without a WAL: uploads what is appended without waiting for the interval, until `appends` settles. */
  hurry?(appends: Promise<unknown>): void;
  /** Without a WAL: nobody waits for the stream's uncommitted batches any more, so `close` need not. */
  abandonBatches?(streamId: number): void;
  /** Moves everything appended so far into segments. `inTurn`: a WAL's pending flushes commit first. */
  flushAll(inTurn?: boolean): Promise<void>;
  /** Appends are refused from now on. */
  fail(error: MillraceError): void;
  /** Flushes, then stops. */
  close(): Promise<void>;
  /** After `close`: the rings that no thread reads or writes again. */
  unusedRings(): LaneRing[];
}

/** A lane's ring, and how it was opened. */
export interface OpenLane extends FlushLane {
  readonly start: LaneStart;
  /** The fillings in front of `start` that recovery found. */
  readonly recovered: readonly SealedSlot[];
}

/** What only a writer with a WAL has. */
export interface WalStoreWriter extends StoreWriter {
  /** The store's coordinator, which is always the embedded one. */
  readonly manifest: Pick<LocalCoordinator, 'findRuns' | 'trimUnflushed' | 'someConfigured'>;
  /** The rings of all lanes that were in use since the opening, by lane. */
  readonly rings: ReadonlyMap<number, SharedArrayBuffer>;
  /** The same lanes, the store's own first. */
  readonly openLanes: readonly OpenLane[];
  /** A full disk has left unflushed records in lanes that are not open. */
  readonly hasStrandedLanes: boolean;
  /** Lanes of other threads. */
  readonly producers: Producers;
  readonly erasure: Pick<WalErasure, 'noteDeadline' | 'catchUp'>;
  readonly dueFlushes: Pick<DueFlushes, 'catchUp'>;
  /** How the WAL is written; `starting` until its worker has probed its files. */
  readonly mode: 'starting' | 'direct' | 'buffered';
  readonly compression: CompressionState;
  /** The store's own lane writes nothing to the WAL while the gate is shut. */
  holdBehind(gate: ChangeGate): void;
  /** As `flushAll` in turn, for the store's own lane: it waits for no other thread. */
  flushOwn(reason?: FlushReason): Promise<void>;
}
