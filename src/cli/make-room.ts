/** Opening a store for a command that can free disk space. Only these commands may use the store's reserve. */
import { NodeFileSystem } from '../base/node-file-system.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import type { OpenOptions } from '../store/config/options.ts';
import { giveUpReserve, isNearlyFull, keepReserve } from '../store/directory/reserve.ts';
import type { Store } from '../store/store.ts';
import { openExisting } from './open-existing.ts';

/** Deletes without a grace period, and starts no background merge for a day: a merge would use up the room. */
const ON_FULL_DISK = { compaction: { deleteGrace: 0, interval: 86_400_000 } } as const;

/** As `openExisting`. On a full disk it releases the reserve, so that the command's own writes fit. */
export async function openToMakeRoom(options: OpenOptions & { readonly dir: string }): Promise<Store> {
  const { dir } = options;
  try {
    if (!isNearlyFull(dir)) return await openExisting(options);
  } catch (error) {
    // An exhausted quota does not show in the disk's free space.
    if (!isMillraceError(error, 'ERR_MILLRACE_DISK_FULL')) throw error;
  }
  const fileSystem = new NodeFileSystem();
  const released = giveUpReserve(fileSystem, dir);
  try {
    return await openExisting({ ...options, ...ON_FULL_DISK });
  } catch (error) {
    // Otherwise a writer that holds the lock would fill this room too.
    if (released) keepReserve(fileSystem, dir);
    throw error;
  }
}
