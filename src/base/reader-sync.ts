/** Makes durable what another process has written to a file that is open here only for reading. */
import type { FileHandle, FileSystem } from './file-system.ts';
import { isSystemError } from './system-error.ts';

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
