/** Where a manifest lies, and whose it is. */
import type { FileSystem } from '../../base/file-system.ts';

export interface ManifestPlace {
  readonly fileSystem: FileSystem;
  /** Absolute path. Its parent exists. */
  readonly directory: string;
  readonly storeId: Uint8Array;
  /** For a reader: throws unless the path still leads to the directory that was opened. */
  readonly checkDirectory?: (() => void) | undefined;
  /** The size of the heap that its state is loaded into. Default that of this thread. */
  readonly heapBytes?: number | undefined;
  /** Called again and again while the state is loaded. What it throws ends the loading. */
  readonly whileLoading?: (() => void) | undefined;
}
