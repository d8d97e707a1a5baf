/** A backup that `close()` has overtaken starts again from the closed directory. */
import { join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { attempt } from '../base/any-error.ts';
import { isDirectoryPath } from '../errors/argument-checks.ts';
import { isMillraceError } from '../errors/millrace-error.ts';
import { STORE_FILE } from '../store/directory/identity.ts';
import type { BackupTarget } from './backup-target.ts';
import type { BackupSubject } from './backup.ts';
import type { BackupOptions, BackupReport } from './target/backup.ts';

/** `closing` returns `undefined` while the store is open. */
export async function outlastClose(
  backUp: () => Promise<BackupReport>,
  closing: () => Promise<void> | undefined,
  { environment, paths, reopen }: BackupSubject,
  [given, options]: readonly [BackupTarget, BackupOptions],
): Promise<BackupReport> {
  const identify = (): unknown => attempt(() => environment.identify?.(join(paths.root, STORE_FILE)));
  const [identity, target] = [identify(), isDirectoryPath(given) ? resolve(given) : given];
  try {
    return await backUp();
  } catch (error) {
    if (closing() === undefined || identity === undefined || !isMillraceError(error, 'ERR_MILLRACE_CLOSED'))
      throw error;
    await Promise.allSettled([closing()]);
    const reader = await reopen?.().catch(() => undefined);
    try {
      // The program may have put another store there, or an older copy of this one.
      if (reader === undefined || !isDeepStrictEqual(identify(), identity)) throw error;
      return await reader.backup(target, options);
    } finally {
      await reader?.close();
    }
  }
}
