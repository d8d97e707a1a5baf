/** Opens the target of a replica. Terms keep other writers out, so a directory is not locked. */
import { dirname, resolve, sep } from 'node:path';
import type { BackupPlace } from '../../backup/catalogue.ts';
import { NodeFileSystem, realPath, syncDirectory } from '../../base/node-file-system.ts';
import { invalid } from '../../errors/argument-checks.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import { DirectoryObjectStore } from '../../object/directory-object-store.ts';
import type { ObjectStoreComponent } from '../../object/object-store.ts';
import { refuseSamePlace } from '../backup/backup.ts';
import { type BackupTarget, descriptorOf, refuseInside } from '../backup/backup-target.ts';
import { makeParents, openFailure } from '../directory/birth.ts';

/** Refuses the mistakes that show without a request. */
export function checkTarget(target: BackupTarget, dir: string, objects: ObjectStoreComponent | undefined): void {
  if (objects !== undefined) refuseSamePlace(objects.descriptor, descriptorOf(target));
  if (typeof target === 'string' && (resolve(target) + sep).startsWith(resolve(dir) + sep))
    throw invalid("option replica.target must be outside the store's directory");
}

/** `isNew`: the store is known never to have had a replica, so missing parents are no sign of a missing volume. */
export async function openTarget(target: BackupTarget, isNew: boolean): Promise<BackupPlace> {
  if (typeof target !== 'string') return { objects: await target.open(), descriptor: target.descriptor };
  const [fileSystem, path] = [new NodeFileSystem(), resolve(target)];
  try {
    if (!isNew && fileSystem.statSync(dirname(path)) === undefined) {
      const message = `the replica ${path} cannot be reached: mount or create its parent directory`;
      throw new MillraceError('ERR_MILLRACE_DIRECTORY_UNUSABLE', message, { details: { directory: path } });
    }
    refuseInside(path);
    makeParents(fileSystem, path, []);
    const root = realPath(path);
    return {
      objects: new DirectoryObjectStore({ root, direct: false, syncDirectory }),
      descriptor: descriptorOf(root),
    };
  } catch (error) {
    throw openFailure(path, error);
  }
}
