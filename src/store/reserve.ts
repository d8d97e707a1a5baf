/**
 * Room that a store keeps for itself: to open and to trim it takes a few blocks of the manifest, which a store that has
 * filled its disk would not have. Only commands that free room take it, so that a process that is started again and
 * again cannot use it up.
 */
import { join } from 'node:path';
import type { FileSystem } from '../base/file-system.ts';
import { MIB } from '../limits/limits.ts';

export const RESERVE_FILE = 'RESERVE';
const RESERVE_BYTES: number = MIB;

/** Makes the reserve where it is missing and the disk has room for it. Never throws: a store is as good without it. */
export function keepReserve(fileSystem: FileSystem, root: string): void {
  const path = join(root, RESERVE_FILE);
  try {
    if (fileSystem.statSync(path) !== undefined) return;
    if (isWritten(fileSystem, path)) return;
    fileSystem.removeSync(path);
  } catch {
    // A disk that cannot even remove it says so to whoever appends.
  }
}

function isWritten(fileSystem: FileSystem, path: string): boolean {
  try {
    const file = fileSystem.openSync(path, { access: 'create' });
    try {
      return file.writeSync(new Uint8Array(RESERVE_BYTES), 0, RESERVE_BYTES, 0) === RESERVE_BYTES;
    } finally {
      file.closeSync();
    }
  } catch {
    return false;
  }
}

/** Gives the reserve to whoever writes next. Returns whether there was one. */
export function giveUpReserve(fileSystem: FileSystem, root: string): boolean {
  const path = join(root, RESERVE_FILE);
  const found = fileSystem.statSync(path) !== undefined;
  fileSystem.removeSync(path);
  return found;
}
