/** Opens the object store that the settings choose, for this thread and as a descriptor for the pool. */
import { assert } from '../../base/assert.ts';
import { type CacheCounters, CachingObjectStore } from '../../object/caching-object-store.ts';
import { describeDirectoryStore, DirectoryObjectStore } from '../../object/directory-object-store.ts';
import { MeteredObjectStore } from '../../object/metered-object-store.ts';
import type { ObjectStore, ObjectStoreDescriptor } from '../../object/object-store.ts';
import type { StoreEnvironment } from '../config/environment.ts';
import type { Settings } from '../config/options.ts';
import type { StorePaths } from '../directory/paths.ts';
import type { Fence } from '../../base/fence.ts';
import { FencedObjectStore } from '../directory/fenced-objects.ts';

export interface OpenedObjects {
  readonly objects: ObjectStore;
  /** Of a remote store. */
  readonly cache: Readonly<CacheCounters> | undefined;
  readonly descriptor: ObjectStoreDescriptor;
  /** The most of `cacheBytes` that decoded chunks may hold. */
  readonly chunkCacheBytes: number;
}

/** A directory is cached by the system; a remote store gets a block cache, which shares `cacheBytes` with chunks. */
export async function openObjects(
  { fileSystem, random, clock }: StoreEnvironment,
  settings: Settings,
  paths: StorePaths | undefined,
  fence?: Fence,
): Promise<OpenedObjects> {
  const { objects: component, cacheBytes } = settings;
  if (component !== undefined) {
    const remote = new FencedObjectStore(await component.open(), fence);
    const objects = new CachingObjectStore(remote, { maxBytes: cacheBytes });
    const { descriptor } = component;
    // Blocks never evict chunks, so a full chunk cache would otherwise disable the block cache for good.
    return { objects, cache: objects.counters, descriptor, chunkCacheBytes: cacheBytes * 0.75 };
  }
  assert(paths !== undefined, 'a store without a directory says where its objects are');
  const directory = new DirectoryObjectStore({ root: paths.objects, fileSystem, random, clock });
  // What a crash left of objects in the making; only a lone writer may judge that.
  if (!settings.readOnly && settings.coordinator === undefined) await directory.removeUnfinished(Infinity);
  const descriptor = describeDirectoryStore({ root: paths.objects });
  return { objects: new MeteredObjectStore(directory), cache: undefined, descriptor, chunkCacheBytes: cacheBytes };
}
