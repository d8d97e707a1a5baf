/** Where backups go: a directory, or any object store. */
import { dirname, resolve } from 'node:path';
import type { BackupPlace } from './target/catalogue.ts';
import { NodeFileSystem, syncDirectory } from '../base/node-file-system.ts';
import { unsyncedPlatform } from '../base/platform.ts';
import { rethrowDenied } from '../errors/access-denied.ts';
import { isMillraceError, MillraceError } from '../errors/millrace-error.ts';
import { describeDirectory, DirectoryObjectStore } from '../object/directory-object-store.ts';
import type { ObjectStoreComponent, ObjectStoreDescriptor } from '../object/object-store.ts';
import { makeParents, openFailure } from '../store/directory/creation.ts';
import { copyMode } from '../base/copy-mode.ts';
import { refuseInside } from '../store/directory/refuse-inside.ts';
import { lockStore, type FencedLock } from '../store/directory/lock.ts';
import { checkComponent, invalid, isDirectoryPath } from '../errors/argument-checks.ts';
import { fencedFileSystem } from '../base/fenced-file-system.ts';
import { fencedDescriptor } from '../store/ownership/guarded-objects.ts';
import type { PathInput } from '../units/values.ts';
import { toDirectory } from '../store/config/directory-option.ts';

/** A directory, or an object store such as `s3({ bucket, prefix })` whose prefix nothing else uses. */
export type BackupTarget = PathInput | ObjectStoreComponent;

/** The same, once a file URL has become a path. */
export type TargetPlace = string | ObjectStoreComponent;

const TARGET = 'backup target must be a directory path or an object store';

/** Runs `work` on the target. A write makes a directory that is missing, and keeps other writers out of it. */
export async function withTarget<T>(
  given: BackupTarget,
  access: 'read' | { readonly writtenBy: string },
  work: (place: BackupPlace) => Promise<T>,
): Promise<T> {
  const target = toDirectory('backup target', given);
  const component = componentOf(target);
  const lock =
    typeof target === 'string' && access !== 'read' ? await lockTarget(resolve(target), access.writtenBy) : undefined;
  try {
    const objects = await openTarget(target, component, lock);
    try {
      // What a backup that was killed left half written: nobody else writes here.
      if (lock !== undefined) await objects.removeUnfinished(Infinity);
      return await work({ objects, descriptor: fencedDescriptor(component.descriptor, lock?.fence) });
    } finally {
      await objects.close();
    }
  } catch (error) {
    return rethrowDenied(error);
  } finally {
    await lock?.release();
  }
}

/** What a target is, before anything in it is touched. */
export function descriptorOf(target: BackupTarget): ObjectStoreDescriptor {
  return componentOf(toDirectory('backup target', target)).descriptor;
}

function componentOf(target: TargetPlace): ObjectStoreComponent {
  if (typeof target === 'string') return describeDirectory(checkPath(target));
  checkComponent(TARGET, target);
  return target;
}

/** A directory is not made by looking into it. */
function openTarget(
  target: TargetPlace,
  component: ObjectStoreComponent,
  lock: FencedLock | undefined,
): Promise<BackupPlace['objects']> {
  if (typeof target !== 'string') return component.open();
  const fileSystem = lock ? fencedFileSystem(new NodeFileSystem(), lock.fence) : new NodeFileSystem();
  return Promise.resolve(new DirectoryObjectStore({ root: resolve(target), fileSystem, syncDirectory }));
}

async function lockTarget(root: string, store: string): Promise<FencedLock> {
  try {
    refuseInside(root);
    const made: string[] = [];
    makeParents(new NodeFileSystem(unsyncedPlatform), root, made, store, copyMode(store));
    // Side by side: a later backup must not get the lock first, and whoever gets it needs the directory synced.
    const syncs = Promise.all(made.map((path) => syncDirectory(dirname(path), 'outside')));
    const [lock, synced] = await Promise.allSettled([lockStore(root), syncs]);
    if (lock.status === 'rejected') throw lock.reason;
    if (synced.status === 'fulfilled') return lock.value;
    await lock.value.release();
    throw synced.reason;
  } catch (error) {
    if (isMillraceError(error, 'ERR_MILLRACE_LOCKED')) {
      const message = `another backup into ${root} is in progress: wait until it has finished`;
      throw new MillraceError('ERR_MILLRACE_LOCKED', message, { details: { directory: root }, cause: error });
    }
    return rethrowDenied(openFailure(root, error));
  }
}

function checkPath(path: string): string {
  if (!isDirectoryPath(path)) throw invalid(TARGET);
  return path;
}
