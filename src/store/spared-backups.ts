/** For a program that loads the code of backups only when it needs it. */
import type { BackupTarget } from '../backup/backup-target.ts';

/** The numbers of the spared backups in the target. */
export async function sparedBackupsOf(target: BackupTarget): Promise<number[]> {
  const { sparedBackups } = await import('../backup/backup.ts');
  return sparedBackups(target);
}
