/** Opens the object store that the settings choose, for this thread and as a descriptor for the pool. */
import { assert } from '../../base/assert.ts';
import { syncDirectory } from '../../base/node-file-system.ts';
import { CachingObjectStore } from '../../object/caching-object-store.ts';
import { describeDirectoryStore, DirectoryObjectStore } from '../../object/directory-object-store.ts';
import type { ObjectStore, ObjectStoreDescriptor } from '../../object/object-store.ts';
import { DIRECTORY_MODULE } from '../../object/own-modules.ts';
import { type StoreEnvironment, systemEnvironment } from '../config/environment.ts';
import type { Settings } from '../config/options.ts';
import { openFailure } from '../directory/creation.ts';
import type { StorePaths } from '../directory/paths.ts';
import { isBlank, refuseForeignSegments } from '../ownership/foreign-segments.ts';
import { GuardedObjectStore } from '../ownership/guarded-objects.ts';
import { InlineReads } from './inline-reads.ts';
import { refuseMisplaced, refuseMisplacedShared, refuseOutdated } from './misplaced-objects.ts';
import { type Closer, closingOnFailure } from '../closing.ts';
import { type GuardParts, type OwnerGuard, ownerGuard } from '../ownership/owner-guard.ts';

/** Most objects are read once or twice. Whole blocks pay for the request for the size only in those read more often. */
const UNSIZED_FETCHES = 3;

export interface OpenedObjects {
  readonly objects: ObjectStore;
  /** Absent where the store claims nothing. */
  readonly guard: OwnerGuard | undefined;
  /** The store's own `objects/`, if it is used. */
  readonly directory?: DirectoryObjectStore;
  /** The cache of a remote store. */
  readonly blocks?: CachingObjectStore;
  readonly descriptor: ObjectStoreDescriptor;
  /** The most of `cacheBytes` that decoded chunks may hold. */
  readonly chunkCacheBytes: number;
}

export async function openObjects(
  parts: GuardParts & { readonly opened: Closer[] },
  paths: StorePaths | undefined,
): Promise<OpenedObjects> {
  const location = await openLocation(parts, paths);
  parts.opened.push(() => location.objects.close());
  return location;
}

/** A directory is cached by the system; a remote store gets a block cache, which shares `cacheBytes` with chunks. */
async function openLocation(parts: GuardParts, paths: StorePaths | undefined): Promise<OpenedObjects> {
  const { objects: component, cacheBytes, isTemporary } = parts.settings;
  if (component !== undefined) {
    const { descriptor } = component;
    const inner = await openComponent(component);
    // Claims are fenced by the write of `OWNER` that comes before each.
    const guard = await closingOnFailure((opened) => {
      opened.push(() => inner.close());
      return ownerGuard(parts, inner, descriptor);
    });
    const remote = new GuardedObjectStore(inner, { fence: parts.directory?.lock?.fence, rights: guard });
    const objects = new CachingObjectStore(withInline(remote, parts), {
      maxBytes: cacheBytes,
      unsizedFetches: UNSIZED_FETCHES,
    });
    // Blocks never evict chunks, so a full chunk cache would otherwise disable the block cache for good.
    return { objects, guard, blocks: objects, descriptor, chunkCacheBytes: cacheBytes * 0.75 };
  }
  assert(paths !== undefined, 'a store without a directory says where its objects are');
  const { fileSystem, random, clock, fileThread } = parts.environment;
  const isSystem = fileThread !== undefined || fileSystem === systemEnvironment.fileSystem;
  const directory = new DirectoryObjectStore({
    root: paths.objects,
    fileSystem,
    random,
    clock,
    syncDirectory: isSystem ? syncDirectory : undefined,
  });
  const durable = describeDirectoryStore({ root: paths.objects });
  const descriptor = isTemporary ? { ...durable, options: { ...durable.options, isTemporary } } : durable;
  const guard = await ownerGuard(parts, directory, descriptor);
  // Its file system is fenced already.
  const objects = withInline(new GuardedObjectStore(directory, { rights: guard }), parts);
  return { objects, guard, directory, descriptor, chunkCacheBytes: cacheBytes };
}

function openComponent(component: NonNullable<Settings['objects']>): Promise<ObjectStore> {
  const { module, options } = component.descriptor;
  return Promise.try(() => component.open()).catch((error: unknown) => {
    throw module === DIRECTORY_MODULE ? openFailure(String(options['root']), error) : error;
  });
}

/** For a shared store that does not exist yet, so that a refusal leaves nothing in its database. */
export async function refuseUsedLocation(
  { fileSystem }: StoreEnvironment,
  { objects: component, signal }: Settings,
  paths: StorePaths | undefined,
): Promise<void> {
  const root = paths?.objects ?? '';
  const objects = component ? await openComponent(component) : new DirectoryObjectStore({ root, fileSystem });
  const descriptor = component?.descriptor ?? describeDirectoryStore({ root });
  await refuseForeignSegments(objects, descriptor, undefined, signal).finally(() => objects.close());
}

/** Any process of a shared store may begin to write inline objects. */
function withInline(objects: ObjectStore, { coordinator, directory }: GuardParts): ObjectStore {
  return directory === undefined ? new InlineReads(objects, coordinator) : objects;
}

/** Finds out whose the location is, and refuses one that lacks the objects, before anything there is changed. */
export async function admitWriter(parts: GuardParts, opened: OpenedObjects): Promise<void> {
  const { objects, guard, directory, descriptor } = opened;
  const { environment, settings, coordinator } = parts;
  await guard?.admit(descriptor);
  if (settings.takeOver && !settings.salvage) await refuseOutdated(coordinator, objects);
  const paths = parts.directory?.paths;
  if (paths !== undefined) await refuseMisplaced(environment.fileSystem, paths, settings, coordinator, objects);
  else if (guard?.doubt !== undefined) await refuseMisplacedShared(settings, coordinator, objects);
  // A custom coordinator without an identity has no guard.
  else if (guard === undefined && (await isBlank(coordinator, true)))
    await refuseForeignSegments(objects, descriptor, coordinator, settings.signal);
  await guard?.establish();
  // What a crash left of objects in the making; only a lone writer may judge that.
  if (paths !== undefined && guard?.doubt === undefined) await directory?.removeUnfinished(Infinity);
}
