/**
 * Room that a store keeps for itself: to open and to trim it takes a few blocks of the manifest, which a store that has
 * filled its disk would not have. Only commands that free room take it, so that a process that is started again and
 * again cannot use it up.
 */
import { join } from 'node:path';
import type { FileSystem } from '../../base/file-system.ts';
import { freeBytes } from '../../base/node-file-system.ts';
import { MIB } from '../../limits/limits.ts';
import { STORE_FILE } from './identity.ts';

export const RESERVE_FILE = 'RESERVE';
const RESERVE_BYTES: number = MIB;

/** Whether the disk has too little room to spare a reserve. False where the file system does not say. */
export function isNearlyFull(root: string): boolean {
  return freeBytes(root) < 2 * RESERVE_BYTES;
}

/** Makes the reserve where it is missing and the disk has room for it. Never throws: a store is as good without it. */
export function keepReserve(fileSystem: FileSystem, root: string): void {
  const path = join(root, RESERVE_FILE);
  try {
    if (fileSystem.statSync(path)?.size === RESERVE_BYTES) return;
    fileSystem.removeSync(path);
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
  try {
    if (fileSystem.statSync(path) === undefined || fileSystem.statSync(join(root, STORE_FILE)) === undefined)
      return false;
    fileSystem.removeSync(path);
    return true;
  } catch {
    // Opening the store reports what is wrong with its directory.
    return false;
  }
}
