/** Where the WAL is written: a worker thread in production, in place in a simulation. */
import type { Delegate } from '../../base/file-system.ts';
import type { MillraceError } from '../../errors/millrace-error.ts';
import type { Doorbell } from '../../ring/doorbell.ts';
import type { WaitDurable } from '../../append/durability.ts';
import type { CompressionState } from '../../wal/compression-state.ts';
import type { LaneErasure } from '../../wal/eraser.ts';
import type { LaneAssignment } from '../../wal/writer.ts';

export interface WalObserver {
  ready(mode: 'direct' | 'buffered'): void;
  /** Nothing more becomes durable. Called once. */
  failed(error: MillraceError): void;
  /** The compressor has failed: blocks are written uncompressed from now on. */
  compressorFailed?(error: unknown): void;
}

/** Whoever writes the rings of a store to its WAL files. */
export interface WalRunner {
  /** Rung when there is something to write. */
  readonly doorbell: Pick<Doorbell, 'ring'>;
  /** The same for other threads. */
  readonly bell: SharedArrayBuffer;
  /** How producers wait for durability. Default: on the word in shared memory. */
  readonly waitDurable?: WaitDurable;
  /** Gets ready for `start` in the background. Never throws. `stop` undoes it. */
  preload?(): void;
  /** Without `compression`, no block is compressed. */
  start(
    directory: string,
    lanes: readonly LaneAssignment[],
    observer: WalObserver,
    compression?: CompressionState,
  ): void;
  /** Serves one more lane, whose files are there. */
  addLane(lane: LaneAssignment): Promise<void>;
  /** Durably erases what is flushed of the lanes, served or not. One call at a time. Default: nothing is erased. */
  erase?(lanes: readonly LaneErasure[]): Promise<void>;
  /** @internal Changes the store's other files between `start` and `stop`. */
  readonly delegate?: Delegate;
  /** Keeps the process alive while an append waits, and lets it end otherwise. */
  keepAlive(waiting: boolean): void;
  /** Everything closed so far is durable when this resolves. */
  stop(): Promise<void>;
}
