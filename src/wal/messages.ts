/** Every message to and from the WAL worker. Types only: importing this runs nothing. */
import type { FenceData } from '../base/fence.ts';
import type { FileChange, FileCommit } from '../base/file-system.ts';
import type { ErrorData } from '../errors/millrace-error.ts';
import type { CompressionState } from './compression-state.ts';
import type { LaneErasure } from './eraser.ts';
import type { LaneAssignment } from './writer.ts';

/** What the WAL worker is started with. */
export interface WalWorkerData {
  readonly directory: string;
  readonly doorbell: SharedArrayBuffer;
  readonly lanes: readonly LaneAssignment[];
  /** Without this state, no block is compressed. */
  readonly compression?: CompressionState | undefined;
  /**
   * Whether this worker has served another store before, whose only ring this store now reuses. The worker then skips
   * the garbage collection with which it frees a previous store's rings.
   */
  readonly isSameRing?: boolean;
}

/** What the compressor is started with. Its lanes follow as messages. */
export interface CompressorWorkerData {
  readonly role: 'compressor';
  readonly doorbell: SharedArrayBuffer;
  readonly state: CompressionState;
}

/**
 * Asks the WAL worker to change another file of the store, so that the application's thread need not block. The worker
 * uses `fence` to check that this process still holds the store's lock.
 */
export interface ChangeRequest {
  readonly type: 'change';
  readonly change: FileChange | FileCommit;
  readonly fence: FenceData;
}

/** Answers the oldest unanswered `ChangeRequest`. The worker keeps running even if the change failed. */
export interface ChangeReply {
  readonly type: 'changed';
  readonly error?: ErrorData;
  readonly systemError?: Omit<NodeJS.ErrnoException, 'name'>;
}

/** A request to the WAL worker, which looks for messages whenever the doorbell wakes it. */
export type WalRequest =
  | ChangeRequest
  /** Serve one more lane. */
  | { readonly type: 'add-lane'; readonly lane: LaneAssignment }
  /** Erase the flushed blocks of these lanes. The sender must wait for `erased` before it asks again. */
  | { readonly type: 'erase'; readonly lanes: readonly LaneErasure[] }
  /** Write all closed blocks, and then stop. */
  | { readonly type: 'stop' };

/** A message from the WAL worker. */
export type WalReply =
  | ChangeReply
  /** A lane's slot files are open. `mode` says whether they use direct I/O, or buffered writes and a sync. */
  | { readonly type: 'ready'; readonly mode: 'direct' | 'buffered' }
  /** An `add-lane` failed for lack of file descriptors, and may be sent again. The other lanes keep working. */
  | { readonly type: 'refused'; readonly error: ErrorData }
  /**
   * An `erase` is complete and durable. With `error`, it ran out of file descriptors instead, and may be sent again.
   */
  | { readonly type: 'erased'; readonly error?: ErrorData }
  /** The worker wants blocks compressed, and asks the store to start the compressor thread. */
  | { readonly type: 'backlog' }
  /** A write, a sync or a check has failed, so no further block will become durable. */
  | { readonly type: 'failed'; readonly error: ErrorData }
  /** Everything closed before `stop` is durable, and the files are closed. */
  | { readonly type: 'stopped' }
  /**
   * This follows `stopped`, except on Deno, and says that the worker can be reused: it waits for another store's
   * `WalWorkerData`.
   */
  | { readonly type: 'idle' };
