/** What takes a store's disk. The coordinator counts the segments, so only the few other files are looked at. */
import { join } from 'node:path';
import type { DirectoryParts, StoreParts } from './parts.ts';

/** The result of `store.diskUsage()`. */
export interface DiskUsage {
  /** The sum of the other fields, except `liveBytes`. */
  readonly totalBytes: number;
  /** The committed segments, in the directory or in an object store. */
  readonly segmentBytes: number;
  /** The part of `segmentBytes` that live runs take. */
  readonly liveBytes: number;
  /** Segments that await deletion. */
  readonly obsoleteBytes: number;
  /** The WAL's files as far as they have grown, with those of producer threads. Absent without a WAL. */
  readonly walBytes?: number;
  /** The files of the manifest. Absent in a shared store. */
  readonly manifestBytes?: number;
  /** The reserve and the other files at the top of the directory. Absent in a shared store. */
  readonly otherBytes?: number;
}

export async function diskUsageOf({ coordinator, local }: StoreParts): Promise<DiskUsage> {
  const { committedBytes, liveBytes, deletingBytes } = await coordinator.stats();
  const files = local === undefined ? {} : filesOf(local);
  const totalBytes = Object.values<number>(files).reduce((sum, bytes) => sum + bytes, committedBytes + deletingBytes);
  return { totalBytes, segmentBytes: committedBytes, liveBytes, obsoleteBytes: deletingBytes, ...files };
}

function filesOf({ environment: { fileSystem }, paths, log }: DirectoryParts): Partial<DiskUsage> {
  const bytesIn = (directory: string): number =>
    fileSystem.listSync(directory).reduce((sum, name) => {
      const stat = fileSystem.statSync(join(directory, name));
      return stat?.kind === 'file' ? sum + stat.size : sum;
    }, 0);
  return {
    ...(log !== undefined && { walBytes: bytesIn(paths.wal) }),
    manifestBytes: bytesIn(paths.manifest),
    otherBytes: bytesIn(paths.root),
  };
}
