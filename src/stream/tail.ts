/**
 * Everything about a stream that depends on the store's mode. With a WAL, this process assigns offsets and holds the
 * newest records in memory. Without one, and in a read-only store, a stream is what the coordinator has committed.
 */
import type { UnflushedRecords } from '../read/cursor.ts';
import type { DurableEnds, StoredEnd, StoredRange } from '../read/stream-info.ts';
import type { StreamConfig, StreamDescription } from '../record/stream-config.ts';
import type { TrackedStream } from '../tracking/trackers.ts';

/** An open stream, as its handle and its tail know it. */
export interface StreamState extends TrackedStream {
  /** Where the stream ended when it was last looked up or read. Without truncations it ends there or later. */
  committedEnd: number;
}

/** A truncation whose turn has come. */
export interface Truncation {
  readonly nextOffset: number;
  /** Called as it joins the lane. Returns what to call as it enters the log, before any later append does. */
  readonly queued: () => () => void;
  /** The stream's settings now. */
  readonly config: () => StreamConfig;
}

export interface StreamTail extends DurableEnds {
  readonly unflushed: UnflushedRecords;
  /** Takes in what another thread has made durable of the stream. */
  look(streamId: number): void;
  /** Where this process lets the stream go on, durably or not; at offset -1 if the coordinator assigns the offsets. */
  assignedEnd(stream: StoredEnd): StoredEnd;
  /** The log start, the epoch, and the end of what is not in memory, if they are known without the coordinator. */
  knownRange?(stream: StreamState): StoredRange | undefined;
  /** Where the stream ends, for a call that names `offset`. A promise if the coordinator may have to be asked. */
  endBeyond(stream: StreamState, offset: number): number | Promise<number>;
  /** Whether this process has yet to assign `offset`, so that a call that names it must wait for earlier calls. */
  isUnassigned(stream: StreamState, offset: number): boolean;
  /** If the record at `offset` waits for room in the ring: resolves when it is there. */
  whenPlaced(stream: StreamState, offset: number): Promise<void> | undefined;
  /** Whether the stream has appends in the ring that its deletion would still refuse. */
  hasUncommitted(streamId: number): boolean;
  /** Resolves when the appends called so far have ended, and rejects if one is lost. `undefined` without any. */
  earlierAppends(stream: StreamState): Promise<unknown> | undefined;
  /** Moves the log start up to `beforeOffset` once `earlier` resolves. Rejects if the stream ends below that. */
  trim(stream: StreamState, beforeOffset: number, earlier: Promise<unknown> | undefined): Promise<void>;
  /** What truncates the stream, and resolves when that is durable. Throws in a store that cannot. */
  truncator(stream: StreamState): (truncation: Truncation) => Promise<void>;
  /** Settles with those truncations of the streams that hide records already, but that a crash would still undo. */
  whenTruncated?(streams: readonly { readonly streamId: number }[]): Promise<void> | undefined;
  /** Repeats for the stream's tracker a trim that happened while the stream was being opened. */
  catchUp(stream: StreamState): Promise<void>;
  deleted(stream: StreamDescription): void;
  /** Nothing refers to the stream any more, and its truncations are in segments. */
  released(streamId: number): void;
}
