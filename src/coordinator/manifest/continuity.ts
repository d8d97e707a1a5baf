/** Tells whether a directory still continues what a reader has loaded from it: see `docs/internals/wal-readers.md`. */
import { dirname } from 'node:path';
import { viewOf } from '../../base/bytes.ts';
import { isMillraceError, MillraceError } from '../../errors/millrace-error.ts';
import { BLOCK_CHECKED_FROM, BLOCK_FIELD } from './format.ts';
import type { LoadedManifest } from './manifest.ts';
import type { ManifestPlace } from './place.ts';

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
export function checkContinuity(place: ManifestPlace, loaded: LoadedManifest, fileNumber: number): void {
  if (fileNumber >= loaded.fileNumber && hasLastBlock(loaded) && !hasNamesake(place, loaded)) return;
  throw replacedError(dirname(place.directory));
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
