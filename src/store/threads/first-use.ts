/** Code that the application's thread loads when it is first used. */
import { hasDescriptors, shortageError, withDescriptor } from '../../base/descriptors.ts';

/** Node reads the modules of one import at the same time. */
const LOAD_DESCRIPTORS = 8;

/** Waits for file descriptors first, because Node remembers a failed import for the life of the thread. */
export function onFirstUse<Module>(load: () => Promise<Module>): () => Promise<Module> {
  let isLoaded = false;
  const requireRoom = (): void => {
    if (!hasDescriptors(LOAD_DESCRIPTORS)) throw shortageError('a part of millrace cannot be loaded');
  };
  return async () => {
    if (!isLoaded) await withDescriptor(requireRoom);
    isLoaded = true;
    return load();
  };
}
