/** The package's functions for backups. They check their options at once, and load their code on first use. */
import { checkProgress, invalid, isPlainObject, optional } from '../errors/argument-checks.ts';
import { checkOptionNames, refuseOptions } from '../errors/option-names.ts';
import type { VerifyReport } from '../store/maintenance/verify.ts';
import { onFirstUse } from '../store/threads/first-use.ts';
import type { PathInput } from '../units/values.ts';
import { toDirectory } from '../store/config/directory-option.ts';
import type { BackupTarget } from './backup-target.ts';
import type { BackupDescription } from './backup.ts';
import { requestOf, type RestoreOptions, type RestoreReport, type SharedRestoreOptions } from './restore-options.ts';

const loadBackup = onFirstUse(() => import('./backup.ts'));
const loadRestore = onFirstUse(() => import('./restore.ts'));

const VERIFY_OPTION_NAMES = new Set(['backup', 'signal', 'progress']);

/** The complete backups in a target, or the points of a replica, oldest first. */
export async function backups(target: BackupTarget): Promise<BackupDescription[]> {
  refuseOptions('backups', arguments[1]);
  return (await loadBackup()).backups(target);
}

/**
 * Checks a backup, by default the latest: its state, and every byte of every segment. Corruption is in the report;
 * `ERR_MILLRACE_BACKUP_NOT_FOUND`.
 */
export async function verifyBackup(
  target: BackupTarget,
  options: {
    readonly backup?: number;
    readonly signal?: AbortSignal;
    readonly progress?: (doneBytes: number, totalBytes: number) => void;
  } = {},
): Promise<VerifyReport> {
  checkOptionNames(options, VERIFY_OPTION_NAMES, 'verifyBackup');
  const backup = optional('backup', options.backup, 1, Number.MAX_SAFE_INTEGER);
  checkProgress(options);
  return (await loadBackup()).verifyChecked(target, backup, options);
}

/**
 * Restores a backup into an empty directory. Every byte is checked on the way.
 * `ERR_MILLRACE_BACKUP_NOT_FOUND`; `ERR_MILLRACE_DIRECTORY_UNUSABLE` when the directory holds anything.
 *
 * With `coordinator`, restores it as a shared store, which cannot be opened until it is whole.
 * `ERR_MILLRACE_REFUSED` when the schema holds a store; `ERR_MILLRACE_OBJECT_EXISTS` when the location holds segments.
 */
export async function restore(
  target: BackupTarget,
  options: PathInput | RestoreOptions | SharedRestoreOptions,
): Promise<RestoreReport> {
  if (isPlainObject(arguments[2]))
    throw invalid('restore takes two arguments: write restore(target, { dir, ...options })');
  const request = requestOf(options);
  return (await loadRestore()).restoreChecked(toDirectory('backup target', target), request);
}

/** The numbers of the spared backups in the target. */
export async function sparedBackupsOf(target: BackupTarget): Promise<number[]> {
  return (await loadBackup()).sparedBackups(target);
}
