/** Makes durable what another process has written to a file that is open here only for reading. */
import { alignUp, bytesEqual, PAGE_BYTES } from '../base/bytes.ts';
import type { FileHandle, FileSystem } from '../base/file-system.ts';
import { allocatePages } from '../base/page-memory.ts';
import { isSystemError } from '../base/system-error.ts';

export async function syncAsReader(fileSystem: FileSystem, file: FileHandle): Promise<void> {
  try {
    await file.sync();
  } catch (error) {
    // File systems that cannot be written, such as SquashFS, have no sync.
    if (isSystemError(error, 'EINVAL')) return;
    if (!isSystemError(error, 'EPERM', 'EBADF')) throw error;
    // Windows starts a sync only through a handle that may write.
    const writable = await fileSystem.open(file.path, { access: 'write' });
    await writable.sync().finally(() => writable.close());
  }
}

/** Whether a sync has failed because of the disk, and not because this process is not allowed to sync. */
export function isFailedSync(error: unknown): boolean {
  return isSystemError(error, 'EIO', 'ENOSPC', 'EDQUOT');
}

/**
 * Whether a range of the file is known to differ between the disk and the page cache, or the disk fails to read it. The
 * comparison needs direct I/O, and the answer is false where that is not available.
 */
export async function isOnlyCached(
  fileSystem: FileSystem,
  file: FileHandle,
  from: number,
  to: number,
): Promise<boolean> {
  const skipped = from % PAGE_BYTES;
  try {
    const direct = await fileSystem.open(file.path, { access: 'read', direct: true });
    try {
      const cached = new Uint8Array(to - from);
      const stored = allocatePages(alignUp(skipped + cached.length, PAGE_BYTES));
      const storedBytes = await direct.read(stored, 0, stored.length, from - skipped);
      const length = Math.min(await file.read(cached, 0, cached.length, from), storedBytes - skipped);
      return length > 0 && !bytesEqual(cached.subarray(0, length), stored.subarray(skipped, skipped + length));
    } finally {
      await direct.close();
    }
  } catch (error) {
    return isSystemError(error, 'EIO');
  }
}
