/** Keeps the targets of backups, replicas and shared restores out of stores. */
import { dirname } from 'node:path';
import { NodeFileSystem, realPath } from '../../base/node-file-system.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { hasIdentity } from './identity.ts';

/**
 * A target in the directory of a store: its segments could be taken for the backup's, and go when an older backup does.
 * Links are followed, for the place is what matters.
 */
export function refuseInside(root: string, verb: string = 'back up'): void {
  const fileSystem = new NodeFileSystem();
  for (let path = realPath(root); ; path = dirname(path)) {
    if (hasIdentity(fileSystem, path)) {
      throw new MillraceError(
        'ERR_MILLRACE_DIRECTORY_UNUSABLE',
        `${root} is inside the store ${path}: ${verb} into a directory outside any store`,
        { details: { directory: root, store: path } },
      );
    }
    if (dirname(path) === path) return;
  }
}
