/** A file system that checks a fence before every change, and watches the files that it has open for writing. */
import { withDescriptor } from './descriptors.ts';
import type { Fence } from './fence.ts';
import type { FileHandle, FileSystem, OpenMode } from './file-system.ts';
import { TEMPORARY_SUFFIX } from './whole-file.ts';

/** Reads are not checked: they go on after a failure. */
export function fencedFileSystem(inner: FileSystem, fence: Fence): FileSystem {
  const checked = (): FileSystem => {
    fence.check();
    return inner;
  };
  /** The writer's own removals and renames are no loss. */
  const removing = (...paths: string[]): FileSystem => {
    fence.check();
    for (const path of paths) fence.unwatch(path);
    return inner;
  };
  const reads = (mode: OpenMode): boolean => mode.access === 'read';
  return {
    openSync: (path, mode) =>
      reads(mode) ? inner.openSync(path, mode) : fencedHandle(checked().openSync(path, mode), fence, mode),
    // Each attempt is checked: the directory may be swapped during a wait for descriptors.
    open: async (path, mode) =>
      reads(mode)
        ? inner.open(path, mode)
        : fencedHandle(await withDescriptor(() => checked().openSync(path, mode)), fence, mode),
    statSync: (path) => inner.statSync(path),
    listSync: (path) => inner.listSync(path),
    makeDirectorySync: (path) => checked().makeDirectorySync(path),
    renameSync: (from, to) => removing(from, to).renameSync(from, to),
    removeSync: (path) => removing(path).removeSync(path),
    remove: async (path) => removing(path).remove(path),
    removeDirectorySync: (path) => removing(path).removeDirectorySync(path),
    syncDirectorySync: (path) => checked().syncDirectorySync(path),
    copyAccessSync: (from, to) => checked().copyAccessSync?.(from, to),
  };
}

/** A check before a write protects the next holder; one after a write or sync holds back the acknowledgement. */
function fencedHandle(file: FileHandle, fence: Fence, { isHandedOver }: OpenMode): FileHandle {
  const { path } = file;
  try {
    // The directory may have been swapped during the open.
    fence.check();
  } catch (error) {
    file.closeSync();
    throw error;
  }
  // Anyone may remove a temporary file, which only fails its rename.
  if (!path.endsWith(TEMPORARY_SUFFIX)) fence.watch(path);
  return {
    path,
    readSync: (...range) => file.readSync(...range),
    read: (...range) => file.read(...range),
    sizeSync: () => file.sizeSync(),
    writeSync: (source, offset, length, position) => {
      fence.checkLease();
      const written = file.writeSync(source, offset, length, position);
      fence.checkLease();
      return written;
    },
    syncSync: () => {
      file.syncSync();
      fence.checkLease();
    },
    truncateSync: (size) => {
      fence.check();
      file.truncateSync(size);
    },
    write: async (...range) => {
      fence.check();
      return isHandedOver === true ? file.writeSync(...range) : file.write(...range);
    },
    sync: async () => {
      await file.sync();
      fence.check();
    },
    closeSync: () => {
      fence.unwatch(path);
      file.closeSync();
    },
    close: () => {
      fence.unwatch(path);
      return file.close();
    },
  };
}
