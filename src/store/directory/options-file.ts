/** The file beside the manifest that holds the compaction options that the store remembers. */
import { join } from 'node:path';
import { changeFile, replaceFile } from '../../base/file-changes.ts';
import type { FileSystem } from '../../base/file-system.ts';
import { isSystemError } from '../../base/system-error.ts';
import { readFileAtSync, TEMPORARY_SUFFIX, writeWhole } from '../../base/whole-file.ts';
import { flat } from '../../base/write-text.ts';
import type { SharedCoordinator } from '../../coordinator/coordinator.ts';
import { OPTIONS_FILE, type StorePaths } from './paths.ts';

export type OptionsPlace = Pick<SharedCoordinator, 'storedOptions' | 'storeOptions'>;

export function optionsFile(fileSystem: FileSystem, { manifest: directory }: StorePaths): OptionsPlace {
  const path = join(directory, OPTIONS_FILE);
  return {
    async storedOptions() {
      const bytes = Buffer.alloc(sizeOf(fileSystem, path));
      return bytes.length === 0 ? '' : bytes.toString('utf8', 0, readFileAtSync(fileSystem, path, bytes));
    },
    async storeOptions(text) {
      if (text === '') await changeFile(fileSystem, { type: 'remove', path });
      else await replaceFile(fileSystem, path, (handle) => writeWhole(handle, Buffer.from(flat(text)), 0));
      await changeFile(fileSystem, { type: 'syncDirectory', path: directory });
    },
  };
}

/** Removes what a crash in a write has left. */
export function removeUnfinishedOptions(fileSystem: FileSystem, { manifest }: StorePaths): void {
  const path = join(manifest, OPTIONS_FILE + TEMPORARY_SUFFIX);
  if (fileSystem.statSync(path)?.kind === 'file') fileSystem.removeSync(path);
}

/** Opening reports a directory that cannot be used. */
function sizeOf(fileSystem: FileSystem, path: string): number {
  try {
    return fileSystem.statSync(path)?.size ?? 0;
  } catch (error) {
    if (!isSystemError(error, 'ENOTDIR', 'EACCES', 'EPERM', 'ELOOP', 'ENAMETOOLONG', 'ERR_ACCESS_DENIED')) throw error;
    return 0;
  }
}
