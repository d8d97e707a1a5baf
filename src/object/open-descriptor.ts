/** Builds an object store from its descriptor, in whatever thread needs one. */
import type { ObjectStore, ObjectStoreDescriptor } from './object-store.ts';
import { DIRECTORY_MODULE, S3_MODULE } from './own-modules.ts';
import { openObjectStore } from './directory-object-store.ts';

interface ObjectStoreModule {
  openObjectStore(options: Readonly<Record<string, unknown>>): ObjectStore | Promise<ObjectStore>;
}

/** Imports the descriptor's module and opens the store. */
export async function openDescriptor({ module, options, shared }: ObjectStoreDescriptor): Promise<ObjectStore> {
  // Loads the optional peer, which not everybody has.
  if (module === S3_MODULE) return (await import('../backends/s3/s3-object-store.ts')).openObjectStore(options, shared);
  const loaded = await moduleOf(module);
  return loaded.openObjectStore(options);
}

function moduleOf(name: string): Promise<ObjectStoreModule> {
  if (name === DIRECTORY_MODULE) return Promise.resolve({ openObjectStore });
  return import(/* turbopackIgnore: true */ name) as Promise<ObjectStoreModule>;
}
