/** Code that the application's thread loads when it is first used. */
import { fileURLToPath } from 'node:url';
import { hasDescriptors, lackedDescriptors, shortageError, withDescriptor } from '../../base/descriptors.ts';
import { filesMissing } from '../../errors/load-failure.ts';
import { entryProblem } from '../../thread/entry-check.ts';
import { workerFiles } from '../../thread/worker-files.ts';

/** Node reads the modules of one import at the same time. */
const LOAD_DESCRIPTORS = 8;
const CANNOT_LOAD = 'a part of millrace cannot be loaded';

/**
 * Waits for file descriptors first, and refuses during an install, because Node remembers a failed import for the life
 * of the thread.
 */
export function onFirstUse<Module>(load: () => Promise<Module>): () => Promise<Module> {
  let loaded: Module | undefined;
  return async () => {
    if (loaded === undefined) await withDescriptor(requireFiles);
    try {
      return (loaded ??= await load());
    } catch (cause) {
      throw lackedDescriptors(cause) ? shortageError(CANNOT_LOAD, cause) : filesMissing(CANNOT_LOAD, cause);
    }
  };
}

function requireFiles(): void {
  if (!hasDescriptors(LOAD_DESCRIPTORS)) throw shortageError(CANNOT_LOAD);
  // By its name, this file is among the last that an install writes.
  const problem = entryProblem(fileURLToPath(workerFiles.wal), CANNOT_LOAD);
  if (problem !== undefined) throw problem;
}
