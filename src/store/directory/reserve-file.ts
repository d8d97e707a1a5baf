/** The file `RESERVE`, which takes up the disk space that a store keeps for itself. */
import { join } from 'node:path';
import { attempt } from '../../base/any-error.ts';
import { PAGE_BYTES } from '../../base/bytes.ts';
import type { FileHandle, FileSystem } from '../../base/file-system.ts';
import { freeBytes } from '../../base/node-file-system.ts';
import { isDiskFull, writeFailure } from '../../errors/write-failure.ts';
import { MIB } from '../../limits/limits.ts';

export const RESERVE_FILE = 'RESERVE';
/** Its least size. It grows with the store. */
export const RESERVE_BYTES: number = MIB;

/** Whether the disk has too little room to spare a reserve. False where the file system does not say. */
export function isNearlyFull(root: string): boolean {
  return freeBytes(root) < 2 * RESERVE_BYTES;
}

/** Makes the reserve where it is missing and the disk has room for it. Never throws: a store is as good without it. */
export function keepReserve(fileSystem: FileSystem, root: string): void {
  const path = join(root, RESERVE_FILE);
  attempt(() => {
    const size = fileSystem.statSync(path)?.size;
    if (size !== undefined && size >= RESERVE_BYTES) return;
    attempt(() => resize(fileSystem, path, RESERVE_BYTES));
    if (size === undefined && fileSystem.statSync(path)?.size !== RESERVE_BYTES) fileSystem.removeSync(path);
  });
}

/** False when the disk is full: the file has grown as far as it could. */
export function resize(fileSystem: FileSystem, path: string, bytes: number): boolean {
  const isMissing = fileSystem.statSync(path) === undefined;
  return hasRoomFor(path, () => {
    const file = fileSystem.openSync(path, { access: isMissing ? 'create' : 'write' });
    try {
      if (file.sizeSync() > bytes) file.truncateSync(bytes);
      // A write that fails may have kept none of its bytes.
      return [bytes, PAGE_BYTES].some((stepBytes) => hasRoomFor(path, () => grow(file, bytes, stepBytes)));
    } finally {
      file.closeSync();
    }
  });
}

/** Appends the bytes off the calling thread. Never rejects: false when the disk did not take them all. */
export async function extend(fileSystem: FileSystem, path: string, bytes: Uint8Array): Promise<boolean> {
  try {
    const file = await fileSystem.open(path, { access: fileSystem.statSync(path) === undefined ? 'create' : 'write' });
    try {
      return (await file.write(bytes, 0, bytes.length, file.sizeSync())) === bytes.length;
    } finally {
      await file.close();
    }
  } catch {
    return false;
  }
}

function grow(file: FileHandle, bytes: number, stepBytes: number): boolean {
  for (let size = file.sizeSync(); size < bytes; size += stepBytes) {
    const length = Math.min(stepBytes, bytes - size);
    if (file.writeSync(new Uint8Array(length), 0, length, size) !== length) return false;
  }
  return true;
}

function hasRoomFor(path: string, write: () => boolean): boolean {
  try {
    return write();
  } catch (error) {
    if (isDiskFull(writeFailure(path, error))) return false;
    throw error;
  }
}
