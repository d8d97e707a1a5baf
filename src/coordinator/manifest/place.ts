/** Where a manifest lies, and whose it is. */
import type { Facts } from '../../base/facts.ts';
import type { FileSystem } from '../../base/file-system.ts';

/** The store's directory, as a reader has opened it. */
export interface HeldDirectory {
  /** Throws unless the path leads to the same copy of the store as at the first call. */
  readonly check: () => void;
  readonly identify: (path: string) => Facts;
  readonly close: () => void;
}

export interface ManifestPlace {
  readonly fileSystem: FileSystem;
  /** Absolute path. Its parent exists. */
  readonly directory: string;
  readonly storeId: Uint8Array;
  /** For a reader, which closes it. */
  readonly held?: HeldDirectory | undefined;
  /** The size of the heap that its state is loaded into. Default that of this thread. */
  readonly heapBytes?: number | undefined;
  /** Called again and again while the state is loaded. What it throws ends the loading. */
  readonly whileLoading?: (() => void) | undefined;
}
