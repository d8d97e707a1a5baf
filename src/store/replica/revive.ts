/** `restoreIfMissing`: brings a store back from its replica, and takes the target over. */
import { resolve } from 'node:path';
import type { BackupPlace } from '../../backup/catalogue.ts';
import type { BackupHead } from '../../backup/format.ts';
import { MillraceError } from '../../errors/millrace-error.ts';
import type { BackupTarget } from '../backup/backup-target.ts';
import { readPoint } from '../backup/read-point.ts';
import { restoreSuccessor } from '../backup/restore.ts';
import type { Settings } from '../config/options.ts';
import { CopyPool } from '../threads/pool.ts';
import { isWithin, openTarget } from './target.ts';
import type { Tenure } from './tenure.ts';

/** Returns the number of the point; `undefined` if the target has answered that it is empty. */
export async function revive(
  dir: string,
  settings: Settings,
  target: BackupTarget,
  tenure: Tenure,
): Promise<number | undefined> {
  // A parent that also holds the store cannot be what an unmounted volume has left.
  const mayCreate = typeof target === 'string' && isWithin(dir, resolve(target, '..'));
  const pool = new CopyPool({});
  try {
    return await reviveFrom(await openTarget(target, pool, { mayCreate }), dir, settings, tenure);
  } finally {
    await pool.close();
  }
}

async function reviveFrom(
  place: BackupPlace,
  dir: string,
  settings: Settings,
  tenure: Tenure,
): Promise<number | undefined> {
  try {
    const survey = await tenure.survey(place);
    const { latest } = survey;
    if (latest === undefined) return undefined;
    refuseOtherKind(latest, settings);
    const { objects } = settings;
    // The term comes after the directory's lock, and before the choice of the point.
    return await restoreSuccessor(place, latest.storeId, { dir, ...(objects && { objects }) }, async () => {
      const claimed = await tenure.claim(place, latest.storeId, survey);
      return readPoint(place, { backup: claimed.latest?.number });
    });
  } catch (error) {
    await tenure.withdraw(place);
    throw error;
  } finally {
    await place.objects.close();
  }
}

function refuseOtherKind({ wal }: BackupHead, { diskless }: Settings): void {
  if ((wal === undefined) !== (diskless === undefined)) return;
  const advice = wal ? 'with a WAL: open it without `wal: false`' : 'without a WAL: open it with `wal: false`';
  const details = { replicaHasWal: wal !== undefined };
  throw new MillraceError('ERR_MILLRACE_UNSUPPORTED', `the replica is of a store ${advice}`, { details });
}
