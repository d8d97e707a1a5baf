/** Ties a reader to the directory that it has opened. No writer replaces `STORE`, and every copy has its own. */
import { join } from 'node:path';
import { agree, type Facts } from '../../base/facts.ts';
import { replacedError } from '../../coordinator/manifest/continuity.ts';
import { readFailure } from '../../coordinator/manifest/failures.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { STORE_FILE } from './identity.ts';

/** The result throws unless `directory` leads to the same copy of the store as now. */
export function sameDirectoryCheck(identify: ((path: string) => Facts) | undefined, directory: string): () => void {
  const path = join(directory, STORE_FILE);
  const opened = identify?.(path) ?? {};
  return () => {
    try {
      const found = identify?.(path) ?? {};
      if (!agree(opened, found)) throw replacedError(directory);
      if ('inode' in found || !('inode' in opened)) return;
      const message = `the store in ${directory} was moved or deleted: move it back, or reopen it where it is now`;
      throw new MillraceError('ERR_MILLRACE_STORE_NOT_FOUND', message, { details: { directory } });
    } catch (error) {
      throw readFailure(directory, error);
    }
  };
}
