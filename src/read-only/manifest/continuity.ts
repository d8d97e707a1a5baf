/**
 * Checks that a directory still continues what a reader has loaded from it.
 *
 * A replaced directory is easy to miss: open files stay readable after their deletion, and a restored backup can have
 * the same store id, while its manifest's number starts again at 1. So each poll makes these checks, whose cost does
 * not grow with the store. A reader that finds a replacement fails all later polls.
 *
 * - The file `STORE`, which holds the store's id, has the same inode, birth time and id as when the reader opened the
 *   store. `holdDirectory` checks this before and after other files are opened by name. This finds a restore, a copy or
 *   another store at the path.
 * - The number in `CURRENT` has not fallen, and if the log's name still leads to a file, that has the size of the open
 *   log. This finds a manifest whose files were replaced.
 * - If the number in `CURRENT` has risen, then either `CURRENT` is a new file (by inode or birth time) or the old log
 *   is gone. This finds a later snapshot that was copied over the files. It is skipped where files have no birth time.
 * - The log still has the checksum of the last block that was applied. This finds a manifest that was overwritten.
 * - Each WAL file still has the last block that was read from it, unless the next pass finds that block's flush
 *   (`LaneFollower.isReplaced`). This finds an older WAL under the same manifest.
 */
import { dirname, join } from 'node:path';
import { viewOf } from '../../base/bytes.ts';
import type { Facts } from '../../base/facts.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { readFailure } from '../../coordinator/manifest/failures.ts';
import { BLOCK_CHECKED_FROM, BLOCK_FIELD, CURRENT_NAME } from '../../coordinator/manifest/format.ts';
import type { LoadedManifest } from '../../coordinator/manifest/manifest.ts';
import type { ManifestPlace } from '../../coordinator/manifest/place.ts';

export interface FollowedManifest extends LoadedManifest {
  /** The identity of the file `CURRENT`, such as its inode and birth time, from just before the manifest was loaded. */
  readonly current: Facts;
}

export function identifyCurrent({ held, directory }: ManifestPlace): Facts {
  try {
    return held?.identify(join(directory, CURRENT_NAME)) ?? {};
  } catch (error) {
    throw readFailure(directory, error);
  }
}

export function replacedError(directory: string): MillraceError {
  return new MillraceError(
    'ERR_MILLRACE_FOREIGN_FILE',
    `${directory} was restored or replaced after this process opened it: reopen the store`,
    { details: { directory, reason: 'replaced' } },
  );
}

export function isReplacement(error: unknown): error is MillraceError {
  return isMillraceError(error, 'ERR_MILLRACE_FOREIGN_FILE') && error.details.reason === 'replaced';
}

/**
 * Throws if the manifest's files do not continue `loaded`. `fileNumber` is the number that `CURRENT` has now, or
 * `Infinity` if that file is missing. A writer never changes the valid blocks of a log: it appends to them, or begins a
 * new log with a higher number.
 */
export function checkContinuity(place: ManifestPlace, loaded: FollowedManifest, fileNumber: number): void {
  const isNext = Number.isFinite(fileNumber) && fileNumber > loaded.fileNumber;
  const follows = isNext ? !isOverwritten(place, loaded) : fileNumber >= loaded.fileNumber;
  if (follows && hasLastBlock(loaded) && !hasNamesake(place, loaded)) return;
  throw replacedError(dirname(place.directory));
}

/**
 * Whether the number in `CURRENT` has risen because a later manifest was copied over the files, and not through a
 * writer. A writer renames a new file to `CURRENT` and then removes the old log, whereas a copy overwrites the file and
 * leaves the log. The same inode alone does not prove that `CURRENT` is the same file, because some mounts derive the
 * inode from the path. So the birth time must match too.
 */
function isOverwritten(place: ManifestPlace, { current, logHandle }: FollowedManifest): boolean {
  const { inode, birth } = identifyCurrent(place);
  const isSameFile = birth !== undefined && birth === current['birth'] && inode === current['inode'];
  return isSameFile && place.fileSystem.statSync(logHandle.path) !== undefined;
}

/**
 * Whether the log still has the last block that was applied. Each block's checksum depends on the one before, so the
 * last checksum stands for the whole log and its snapshot.
 */
function hasLastBlock({ logHandle, replay }: LoadedManifest): boolean {
  const bytes = new Uint8Array(BLOCK_CHECKED_FROM);
  logHandle.readSync(bytes, 0, bytes.length, replay.lastBlock);
  return viewOf(bytes).getBigUint64(BLOCK_FIELD.checksum, true) === replay.end.previous;
}

/** Whether the log's name leads to another file than the open one. That is noticed only once their sizes differ. */
function hasNamesake({ fileSystem }: ManifestPlace, { logHandle }: LoadedManifest): boolean {
  const size = logHandle.sizeSync();
  return (fileSystem.statSync(logHandle.path)?.size ?? size) !== size && logHandle.sizeSync() === size;
}
