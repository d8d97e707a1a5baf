/**
 * Changes to files that the next writer of a store takes over. In the thread pool, one could wait behind the check of
 * its fence until that writer has begun. So one thread checks and then blocks: another one while the store runs, and
 * the calling one while it opens or closes.
 */
import { closeIdleFiles, isShortage } from './descriptors.ts';
import type { FileChange, FileHandle, FileSystem } from './file-system.ts';
import { replaceFileSync, TEMPORARY_SUFFIX, writeWhole, writeWholeSync } from './whole-file.ts';

export async function changeFile(fileSystem: FileSystem, change: FileChange): Promise<void> {
  const delegated = fileSystem.delegate?.(change)?.catch((error: unknown) => {
    if (!isShortage(error)) throw error;
    // Only this thread can close its cached files.
    closeIdleFiles();
    return fileSystem.delegate?.(change) ?? false;
  });
  if (delegated === undefined || !(await delegated)) changeFileSync(fileSystem, change);
}

export function changeFileSync(fileSystem: FileSystem, change: FileChange): void {
  const { path } = change;
  if (change.type === 'create') fileSystem.openSync(path, change.mode).closeSync();
  else if (change.type === 'remove') fileSystem.removeSync(path);
  else if (change.type === 'syncDirectory') fileSystem.syncDirectorySync(path);
  else if (change.type === 'rename') fileSystem.renameSync(path, change.to);
  else if (change.type === 'replace') replaceFileSync(fileSystem, path, change.bytes);
  else {
    const isNew = change.type === 'overwrite' && fileSystem.statSync(path) === undefined;
    const file = fileSystem.openSync(path, { access: isNew ? 'create' : 'write' });
    try {
      if (change.type === 'truncate') file.truncateSync(change.size);
      else writeWholeSync(file, change.bytes, 0);
      if (change.type === 'overwrite' && change.syncs) file.syncSync();
    } finally {
      file.closeSync();
    }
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
