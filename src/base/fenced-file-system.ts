/** A file system that checks a fence before every change, and watches the files that it has open for writing. */
import { withDescriptor } from './descriptors.ts';
import type { Fence } from './fence.ts';
import type { Delegate, FileHandle, FileSystem, OpenMode } from './file-system.ts';
import { TEMPORARY_SUFFIX } from './whole-file.ts';

/** Reads are not checked: they go on after a failure. `other`: the thread that makes changes for this one. */
export function fencedFileSystem(
  inner: FileSystem,
  fence: Fence,
  other: Delegate | undefined = inner.delegate,
): FileSystem {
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
  const delegate: Delegate | undefined =
    other &&
    ((change, outer) =>
      other(change, fence.forOtherThread(outer))?.catch((error: unknown) => {
        fence.adopt(error);
        throw error;
      }));
  const openToWrite = async (path: string, wanted: OpenMode): Promise<FileHandle> => {
    // A worker's descriptors end with it, so it only creates the file.
    const create = (): ReturnType<Delegate> => delegate?.({ type: 'create', path, mode: wanted });
    const mode: OpenMode =
      wanted.access === 'create' && (await withDescriptor(create)) === true ? { ...wanted, access: 'write' } : wanted;
    // Each attempt is checked: the directory may be swapped during a wait for descriptors.
    return fencedHandle(await withDescriptor(() => checked().openSync(path, mode)), fence, mode);
  };
  return {
    delegate,
    openSync: (path, mode) =>
      reads(mode) ? inner.openSync(path, mode) : fencedHandle(checked().openSync(path, mode), fence, mode),
    open: async (path, mode) => (reads(mode) ? inner.open(path, mode) : openToWrite(path, mode)),
    statSync: (path) => inner.statSync(path),
    listSync: (path) => inner.listSync(path),
    makeDirectorySync: (...args) => checked().makeDirectorySync(...args),
    renameSync: (from, to) => removing(from, to).renameSync(from, to),
    removeSync: (path) => removing(path).removeSync(path),
    remove: async (path) => removing(path).remove(path),
    removeDirectorySync: (path) => removing(path).removeDirectorySync(path),
    syncDirectorySync: (...args) => checked().syncDirectorySync(...args),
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
    descriptor: file.descriptor,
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
