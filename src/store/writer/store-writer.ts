/** What a store needs of its writing side, whether a WAL or the object store makes appends durable. */
import type { MillraceError } from '../../errors/millrace-error.ts';
import type { FlushScheduler } from '../../flush/scheduler.ts';
import type { Lane } from '../../append/lane.ts';
import type { Trackers } from '../../tracking/trackers.ts';
import type { LaneRing } from '../../wal/growing-file.ts';
import type { UnflushedMemory } from '../../stream/tail-in-memory.ts';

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
  /** Called when a slot generation is committed. The store sets it. */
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
