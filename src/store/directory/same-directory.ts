/** Ties a reader to the directory that it has opened. No writer replaces `STORE`, and every copy has its own. */
import { join } from 'node:path';
import { bytesEqual } from '../../base/bytes.ts';
import { agree, type Facts } from '../../base/facts.ts';
import type { FileSystem } from '../../base/file-system.ts';
import { systemPlatform } from '../../base/platform.ts';
import { readFileAtSync } from '../../base/whole-file.ts';
import { replacedError } from '../../read-only/manifest/continuity.ts';
import { readFailure } from '../../coordinator/manifest/failures.ts';
import type { HeldDirectory } from '../../coordinator/manifest/place.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { STORE_FILE, STORE_ID_AT } from './identity.ts';

/** Keeps `STORE` open, because some mounts give a file another inode number once it has left their cache. */
export function holdDirectory(
  { fileSystem, identify }: { readonly fileSystem: FileSystem; readonly identify?: HeldDirectory['identify'] },
  directory: string,
  storeId: Uint8Array,
): HeldDirectory | undefined {
  if (identify === undefined) return undefined;
  const path = join(directory, STORE_FILE);
  // There, an open file would keep a restore from replacing it.
  const file = systemPlatform.pinsOpenFiles ? undefined : fileSystem.openSync(path, { access: 'read' });
  const id = new Uint8Array(storeId.length);
  let opened: Facts | undefined;
  const check = (): void => {
    try {
      const found = identify(path);
      opened ??= found;
      if (!agree(opened, found)) throw replacedError(directory);
      if ('inode' in opened && !('inode' in found)) {
        const message = `the store in ${directory} was moved or deleted: move it back, or reopen it where it is now`;
        throw new MillraceError('ERR_MILLRACE_STORE_NOT_FOUND', message, { details: { directory } });
      }
      // A file that is overwritten keeps its inode, and is empty for a moment.
      const count = file?.readSync(id, 0, id.length, STORE_ID_AT) ?? readFileAtSync(fileSystem, path, id, STORE_ID_AT);
      if (count === id.length && !bytesEqual(id, storeId)) throw replacedError(directory);
    } catch (error) {
      throw readFailure(directory, error);
    }
  };
  return { check, identify, close: () => file?.closeSync() };
}
