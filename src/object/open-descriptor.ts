/** Builds an object store from its descriptor, in whatever thread needs one. */
import type { ObjectStore, ObjectStoreDescriptor } from './object-store.ts';
import { DIRECTORY_MODULE, loadedModules, type ObjectStoreModule, S3_MODULE } from './own-modules.ts';
import { openObjectStore } from './directory-object-store.ts';

/** Imports the descriptor's module and opens the store. */
export async function openDescriptor({ module, options, shared }: ObjectStoreDescriptor): Promise<ObjectStore> {
  const found = loadedModules.get(module) ?? (await moduleOf(module));
  return module === S3_MODULE ? found.openObjectStore(options, shared) : found.openObjectStore(options);
}

function moduleOf(name: string): Promise<ObjectStoreModule> {
  if (name === DIRECTORY_MODULE) return Promise.resolve({ openObjectStore });
  // Loads the optional peer, which not everybody has.
  if (name === S3_MODULE) return import('../backends/s3/s3-object-store.ts');
  return import(/* turbopackIgnore: true */ name) as Promise<ObjectStoreModule>;
}
