/** Tells whether a directory still continues what a reader has loaded from it: see `docs/internals/wal-readers.md`. */
import { dirname, join } from 'node:path';
import { viewOf } from '../../base/bytes.ts';
import type { Facts } from '../../base/facts.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { readFailure } from '../../coordinator/manifest/failures.ts';
import { BLOCK_CHECKED_FROM, BLOCK_FIELD, CURRENT_NAME } from '../../coordinator/manifest/format.ts';
import type { LoadedManifest } from '../../coordinator/manifest/manifest.ts';
import type { ManifestPlace } from '../../coordinator/manifest/place.ts';

export interface FollowedManifest extends LoadedManifest {
  /** Which file CURRENT was before the manifest was loaded. */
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

/** `fileNumber`: what CURRENT names now. A writer only appends to a log, or begins one with a higher number. */
export function checkContinuity(place: ManifestPlace, loaded: FollowedManifest, fileNumber: number): void {
  const isNext = Number.isFinite(fileNumber) && fileNumber > loaded.fileNumber;
  const follows = isNext ? !isOverwritten(place, loaded) : fileNumber >= loaded.fileNumber;
  if (follows && hasLastBlock(loaded) && !hasNamesake(place, loaded)) return;
  throw replacedError(dirname(place.directory));
}

/**
 * A writer renames a new file to CURRENT, and then removes the old log. An inode alone proves nothing: some mounts
 * derive it from the path.
 */
function isOverwritten(place: ManifestPlace, { current, logHandle }: FollowedManifest): boolean {
  const { inode, birth } = identifyCurrent(place);
  const isSameFile = birth !== undefined && birth === current['birth'] && inode === current['inode'];
  return isSameFile && place.fileSystem.statSync(logHandle.path) !== undefined;
}

/** Blocks are a chain, so the last checksum stands for the whole log and its snapshot. */
function hasLastBlock({ logHandle, replay }: LoadedManifest): boolean {
  const bytes = new Uint8Array(BLOCK_CHECKED_FROM);
  logHandle.readSync(bytes, 0, bytes.length, replay.lastBlock);
  return viewOf(bytes).getBigUint64(BLOCK_FIELD.checksum, true) === replay.end.previous;
}

/** Whether the log's name leads to another file than the open one. A copy shows once the two differ in size. */
function hasNamesake({ fileSystem }: ManifestPlace, { logHandle }: LoadedManifest): boolean {
  const size = logHandle.sizeSync();
  return (fileSystem.statSync(logHandle.path)?.size ?? size) !== size && logHandle.sizeSync() === size;
}
