/**
 * The operating system's files as an interface with a written contract. `NodeFileSystem` is the real one; a simulated
 * disk implements the same contract and decides what a power loss keeps.
 *
 * Blocking calls (`...Sync`) belong to worker threads and to `open`; the thread of the application uses the
 * asynchronous ones, except for short reads that the page cache is likely to answer. Paths are absolute.
 */
import type { FenceData } from './fence.ts';

/** An open file. A handle is used by one owner at a time. */
export interface FileHandle {
  readonly path: string;
  /** @internal Of a real file, for other threads. */
  readonly descriptor?: number | undefined;
  /**
   * Writes `length` bytes of `source`, from `offset`, at `position`. Returns the number of bytes written, which may be
   * short WITHOUT an error (a disk that fills up midway): every caller compares it with what it asked for.
   * Throws the system's error otherwise.
   */
  writeSync(source: Uint8Array, offset: number, length: number, position: number): number;
  /** Reads up to `length` bytes into `target` at `offset`. Returns the count; 0 at the end of the file. */
  readSync(target: Uint8Array, offset: number, length: number, position: number): number;
  /**
   * Makes all data written so far durable. Throws also where the system says that it did, and the journal of the file
   * system is lost. After an error nothing about unsynced data is known: never retry.
   */
  syncSync(): void;
  sizeSync(): number;
  truncateSync(size: number): void;
  closeSync(): void;

  /** As `writeSync`, off the calling thread. */
  write(source: Uint8Array, offset: number, length: number, position: number): Promise<number>;
  /** As `readSync`, off the calling thread. */
  read(target: Uint8Array, offset: number, length: number, position: number): Promise<number>;
  /** As `syncSync`, off the calling thread. */
  sync(): Promise<void>;
  close(): Promise<void>;
}

/** How a file is opened. */
export interface OpenMode {
  /** `read`: must exist, read only. `write`: must exist, read and write. `create`: must not exist, read and write. */
  readonly access: 'read' | 'write' | 'create';
  /**
   * Bypass the page cache. Positions, lengths and the address of the memory must then be multiples of 4,096.
   * Throws `EINVAL` where the platform or the file system does not offer it.
   */
  readonly direct?: boolean;
  /** Every write returns only when its data is durable, as if followed by `syncSync`. Throws as `direct` does. */
  readonly dataSync?: boolean;
  /** Only its owner may open a file that this call creates. */
  readonly ownerOnly?: boolean;
  /**
   * The next writer of the store continues this file. Behind a fence, `write` then blocks: in a busy thread pool, it
   * could wait until that writer has written to the same place.
   */
  readonly isHandedOver?: boolean;
}

export interface FileStat {
  readonly kind: 'file' | 'directory' | 'other';
  readonly size: number;
  /** Milliseconds since the epoch. */
  readonly modifiedAt: number;
}

/** Directory and file operations. Errors are the system's, with `code`. */
export interface FileSystem {
  /**
   * Does not follow a symbolic link in the last component, where the system can refuse it (ELOOP): whoever can plant
   * one in a store could otherwise make millrace read or overwrite files elsewhere.
   */
  openSync(path: string, mode: OpenMode): FileHandle;
  /** As `openSync`, off the calling thread. */
  open(path: string, mode: OpenMode): Promise<FileHandle>;
  /** `undefined` when nothing is there. Does not follow a symbolic link in the last component. */
  statSync(path: string): FileStat | undefined;
  /** Names in the directory, in no order. */
  listSync(path: string): string[];
  /**
   * Creates the directory; an existing one is not an error. Parents must exist. One that root creates gets the owner
   * of `like`, or else of its parent, as a file does. The umask applies to `mode`.
   */
  makeDirectorySync(path: string, like?: string, mode?: number): void;
  /** Replaces the target in one step. Durable only after `syncDirectorySync` of the parent. */
  renameSync(from: string, to: string): void;
  /** Removes a file; a missing one is not an error. */
  removeSync(path: string): void;
  /** As `removeSync`, off the calling thread. */
  remove(path: string): Promise<void>;
  /** Removes an empty directory; a missing one is not an error. */
  removeDirectorySync(path: string): void;
  /**
   * Makes creations, renames and removals in the directory durable. One that may lie `'outside'` the store gets no
   * call but the sync, so a lost journal shows only at the next sync inside.
   */
  syncDirectorySync(path: string, place?: 'outside'): void;
  /** Durably gives a file or directory the owner, group and mode of another. Absent where files have none. */
  copyAccessSync?(from: string, to: string): void;
  /** @internal Absent where no other thread can reach the files. */
  readonly delegate?: Delegate | undefined;
}

/** A change that must directly follow the check of its fence. Plain data: it crosses a thread. */
export type FileChange = { readonly path: string } & (
  | { readonly type: 'create'; readonly mode: OpenMode }
  | { readonly type: 'remove' }
  | { readonly type: 'syncDirectory' }
  | { readonly type: 'rename'; readonly to: string }
  | { readonly type: 'truncate'; readonly size: number }
  /** Writes at the start of a file, which it creates if need be. */
  | { readonly type: 'overwrite'; readonly bytes: Uint8Array; readonly syncs: boolean }
  /** Makes a small file or replaces it, whole and durably. */
  | { readonly type: 'replace'; readonly bytes: Uint8Array }
);

/** A write to an open file, and its sync. */
export interface FileCommit {
  readonly type: 'commit';
  readonly path: string;
  readonly descriptor: number;
  readonly bytes: Uint8Array;
  readonly position: number;
}

/**
 * Has another thread make a change behind `fence`, in the order of the calls. `undefined` or false: no thread
 * has begun it, and it is left to the caller.
 */
export type Delegate = (change: FileChange | FileCommit, fence?: FenceData) => Promise<boolean> | undefined;
