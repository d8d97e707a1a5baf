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
  /** Default: no block is compressed. */
  readonly compression?: CompressionState | undefined;
  /** The worker's last store had this ring, and no other. */
  readonly isSameRing?: boolean;
}

/** What the compressor is started with. Its lanes follow as messages. */
export interface CompressorWorkerData {
  readonly role: 'compressor';
  readonly doorbell: SharedArrayBuffer;
  readonly state: CompressionState;
}

/** Change a file that is not the WAL's. */
export interface ChangeRequest {
  readonly type: 'change';
  readonly change: FileChange | FileCommit;
  readonly fence: FenceData;
}

/** The oldest `change` has ended. The worker goes on after an error. */
export interface ChangeReply {
  readonly type: 'changed';
  readonly error?: ErrorData;
  readonly systemError?: Omit<NodeJS.ErrnoException, 'name'>;
}

/** To the WAL worker. It looks for messages whenever the doorbell wakes it. */
export type WalRequest =
  | ChangeRequest
  /** Serve one more lane. */
  | { readonly type: 'add-lane'; readonly lane: LaneAssignment }
  /** Erase what is flushed. One at a time. */
  | { readonly type: 'erase'; readonly lanes: readonly LaneErasure[] }
  /** Write what is closed, then end. */
  | { readonly type: 'stop' };

/** From the WAL worker. */
export type WalReply =
  | ChangeReply
  /** Slot files are open; `mode` says how writes become durable. */
  | { readonly type: 'ready'; readonly mode: 'direct' | 'buffered' }
  /** No descriptors for the lane of an `add-lane`, which may be sent again. The other lanes go on. */
  | { readonly type: 'refused'; readonly error: ErrorData }
  /** An `erase` has ended: durably, or with an `error` for lack of descriptors, after which it may be sent again. */
  | { readonly type: 'erased'; readonly error?: ErrorData }
  /** Blocks would be compressed if the compressor ran. */
  | { readonly type: 'backlog' }
  /** A write, a sync or the accounting failed: nothing more becomes durable. */
  | { readonly type: 'failed'; readonly error: ErrorData }
  /** Everything closed before `stop` is durable, and the files are closed. */
  | { readonly type: 'stopped' }
  /** Follows `stopped`: the worker waits for the `WalWorkerData` of another store. */
  | { readonly type: 'idle' };
