/**
 * Changes to files that the next writer of a store takes over. In the thread pool, one could wait behind the check of
 * its fence until that writer has begun. So one thread checks and then blocks: another one while the store runs, and
 * the calling one while it opens or closes.
 */
import type { FileChange, FileHandle, FileSystem } from './file-system.ts';
import { replaceFileSync, TEMPORARY_SUFFIX, writeWhole, writeWholeSync } from './whole-file.ts';

export async function changeFile(fileSystem: FileSystem, change: FileChange): Promise<void> {
  const delegated = fileSystem.delegate?.(change);
  if (delegated === undefined || !(await delegated)) changeFileSync(fileSystem, change);
}

export function changeFileSync(fileSystem: FileSystem, change: FileChange): void {
  const { path } = change;
  switch (change.type) {
    case 'create':
      return fileSystem.openSync(path, change.mode).closeSync();
    case 'remove':
      return fileSystem.removeSync(path);
    case 'syncDirectory':
      return fileSystem.syncDirectorySync(path);
    case 'rename':
      return fileSystem.renameSync(path, change.to);
    case 'replace':
      return replaceFileSync(fileSystem, path, change.bytes);
    case 'truncate':
      return withFile(fileSystem.openSync(path, { access: 'write' }), (file) => file.truncateSync(change.size));
    case 'overwrite':
      return withFile(fileSystem.openSync(path, { access: fileSystem.statSync(path) ? 'write' : 'create' }), (file) => {
        writeWholeSync(file, change.bytes, 0);
        if (change.syncs) file.syncSync();
      });
  }
}

function withFile(file: FileHandle, use: (file: FileHandle) => void): void {
  try {
    use(file);
  } finally {
    file.closeSync();
  }
}

/** Writes to a file that was opened with `isHandedOver`, and syncs it. */
export async function commitTo(
  fileSystem: FileSystem,
  file: FileHandle,
  bytes: Uint8Array,
  position: number,
): Promise<void> {
  const { path, descriptor } = file;
  // A copy, because a message would carry all the memory behind a view.
  const delegated =
    descriptor === undefined
      ? undefined
      : fileSystem.delegate?.({ type: 'commit', path, descriptor, bytes: new Uint8Array(bytes), position });
  if (delegated !== undefined && (await delegated)) return;
  await writeWhole(file, bytes, position);
  await file.sync();
}

/**
 * Makes a file of what `write` writes, or replaces it; `direct` as in `OpenMode`. The name is durable once the caller
 * has synced the directory: several files share that.
 */
export async function replaceFile<Result>(
  fileSystem: FileSystem,
  path: string,
  write: (handle: FileHandle) => Promise<Result>,
  { direct = false }: { readonly direct?: boolean } = {},
): Promise<Result> {
  const temporary = path + TEMPORARY_SUFFIX;
  await changeFile(fileSystem, { type: 'remove', path: temporary });
  const handle = await fileSystem.open(temporary, { access: 'create', direct });
  let result: Result;
  try {
    result = await write(handle);
    await handle.sync();
  } finally {
    await handle.close();
  }
  await changeFile(fileSystem, { type: 'rename', path: temporary, to: path });
  return result;
}
