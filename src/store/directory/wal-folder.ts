/**
 * Changes the folder of the WAL files as a whole, so that a crash at any step leaves either the old files or the new
 * ones. By then all that the old files held is in segments: losing them late or early makes no difference, mixing them
 * with the new ones would.
 */
import { dirname, join } from 'node:path';
import type { FileSystem } from '../../base/file-system.ts';
import { isSystemError } from '../../base/system-error.ts';
import { TEMPORARY_SUFFIX } from '../../base/whole-file.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import type { RingGeometry } from '../../ring/geometry.ts';
import { isShutdownMarkerName } from '../../wal/shutdown-marker.ts';
import { createSlotFiles, parseSlotFileName, slotFileName } from '../../wal/slot-files.ts';
import { SESSION_TOKEN, type StorePaths, storePaths } from './paths.ts';

/** Puts files of `geometry`, empty, in the place of the present ones, which must hold nothing of value. */
export async function replaceWalFolder(
  fileSystem: FileSystem,
  paths: StorePaths,
  storeId: Uint8Array,
  lane: number,
  geometry: RingGeometry,
): Promise<void> {
  if (fileSystem.statSync(paths.wal)?.kind === 'other') {
    const message = `${paths.wal} is a link, so its slots cannot be changed: leave out wal.slots and wal.slotBytes`;
    throw new MillraceError('ERR_MILLRACE_DIRECTORY_UNUSABLE', message, { details: { directory: paths.wal } });
  }
  removeFolder(fileSystem, paths.walNew);
  fileSystem.makeDirectorySync(paths.walNew);
  await createSlotFiles({ fileSystem, directory: paths.walNew, storeId, lane }, geometry);
  const copyAccess = (from: string, to: string): void => {
    try {
      fileSystem.copyAccessSync?.(join(paths.wal, from), join(paths.walNew, to));
    } catch (error) {
      if (isSystemError(error, 'EIO')) throw error;
    }
  };
  for (let slot = 0; slot < geometry.slots; slot += 1) copyAccess(slotFileName(lane, 0), slotFileName(lane, slot));
  copyAccess('', '');
  fileSystem.syncDirectorySync(paths.walNew);
  // Before the old folder goes, the name of the new one is this one's, and not that of one that an earlier crash left.
  fileSystem.syncDirectorySync(paths.root);
  fileSystem.renameSync(paths.wal, paths.walOld);
  fileSystem.syncDirectorySync(paths.root);
  fileSystem.renameSync(paths.walNew, paths.wal);
  fileSystem.syncDirectorySync(paths.root);
  removeFolder(fileSystem, paths.walOld);
}

/** Between the two renames there is no folder of the right name. The new one is complete then, and holds no record. */
export function isBeingReplaced(fileSystem: FileSystem, walDirectory: string): boolean {
  if (fileSystem.statSync(walDirectory) !== undefined) return false;
  return fileSystem.statSync(storePaths(dirname(walDirectory)).walOld) !== undefined;
}

/** At open: finishes a replacement that a crash cut short, or takes it back, and clears what else it left. */
export function settleWalFolder(fileSystem: FileSystem, paths: StorePaths): void {
  const isThere = (path: string): boolean => fileSystem.statSync(path) !== undefined;
  if (isBeingReplaced(fileSystem, paths.wal)) {
    fileSystem.renameSync(isThere(paths.walNew) ? paths.walNew : paths.walOld, paths.wal);
    fileSystem.syncDirectorySync(paths.root);
  }
  removeFolder(fileSystem, paths.walNew);
  removeFolder(fileSystem, paths.walOld);
  if (isThere(paths.wal)) removeUnfinishedFiles(fileSystem, paths.wal);
}

function removeFolder(fileSystem: FileSystem, path: string): void {
  if (fileSystem.statSync(path) === undefined) return;
  for (const name of fileSystem.listSync(path)) fileSystem.removeSync(join(path, name));
  fileSystem.removeDirectorySync(path);
}

/** Of a lane that is opened later, or of fewer slots than before, nobody else would remove what a crash cut short. */
function removeUnfinishedFiles(fileSystem: FileSystem, directory: string): void {
  for (const name of fileSystem.listSync(directory)) {
    if (!name.endsWith(TEMPORARY_SUFFIX) || name === SESSION_TOKEN) continue;
    if (isLaneFile(name.slice(0, -TEMPORARY_SUFFIX.length))) fileSystem.removeSync(join(directory, name));
  }
}

function isLaneFile(name: string): boolean {
  return parseSlotFileName(name) !== undefined || isShutdownMarkerName(name);
}
