/** A temporary file that loses its name before the first write, so that nothing in it outlives the process. */
import { join } from 'node:path';
import type { FileHandle, FileSystem } from './file-system.ts';
import type { Random } from './random.ts';
import { TEMPORARY_SUFFIX } from './whole-file.ts';

export interface SpillPlace {
  readonly fileSystem: FileSystem;
  readonly directory: string;
  readonly random: Random;
}

/** Without `syncs`, a power loss can bring the name back, with the content behind it. */
export function createNameless(place: SpillPlace, kind: string, { syncs }: { readonly syncs: boolean }): FileHandle {
  const { fileSystem, directory, random } = place;
  const path = join(directory, `millrace-${kind}-${Buffer.from(random.bytes(8)).toString('hex')}${TEMPORARY_SUFFIX}`);
  const file = fileSystem.openSync(path, { access: 'create', ownerOnly: true });
  try {
    fileSystem.removeSync(path);
    if (syncs) fileSystem.syncDirectorySync(directory, 'outside');
    return file;
  } catch (error) {
    // Some systems remove only closed files.
    file.closeSync();
    fileSystem.removeSync(path);
    throw error;
  }
}
